import { assert, assertEquals } from "@std/assert";
import { ConnDuplex, type RawConnection } from "../../../../lib/base/io/tls/conn_duplex.ts";

/** A stream over a connection whose reads the test answers. */
function stream() {
  const reads: { size: number; answer: (bytes: number | null) => void }[] = [];
  const conn = {
    read: ({ length: size }: Uint8Array) => new Promise((answer) => reads.push({ size, answer })),
    close: () => {},
  };
  const duplex = new ConnDuplex(conn as unknown as RawConnection);
  const got: number[] = [];
  duplex.on("data", ({ length }: Uint8Array) => got.push(length));
  /** What the stream does of itself it does by then. */
  const settle = () => new Promise((resolve) => setTimeout(resolve, 0));
  return { duplex, reads, got, settle };
}

Deno.test("a secured connection is read once at a time, and not while it is held", async () => {
  const { duplex, reads, got, settle } = stream();
  await settle();
  duplex.release();
  duplex.release();
  assertEquals(reads.length, 1);
  duplex.hold();
  reads[0]?.answer(3);
  await settle();
  assertEquals([reads.length, got], [1, [3]]);
  duplex.release();
  await settle();
  assertEquals(reads.length, 2);
  duplex.destroy();
});

Deno.test("a peer that has much to say is read in larger pieces, until it says little", async () => {
  const { duplex, reads, got, settle } = stream();
  const drained = [];
  for (const most of [Infinity, Infinity, 2_000, 1]) {
    await settle();
    const { size, answer } = reads.at(-1)!;
    answer(Math.min(size, most));
    await settle();
    drained.push(duplex.isDrained);
  }
  const [first = 0, second = 0, ...further] = reads.map(({ size }) => size);
  assert(second > first);
  assertEquals(further, [second, second, first]);
  assertEquals([got.length, drained], [4, [false, false, true, true]]);
  duplex.destroy();
});

Deno.test("a stream that breaks says why, and that it is over, also when its connection is gone", async () => {
  const closes: string[] = [];
  const conn = {
    read: () => new Promise(() => {}),
    close: () => {
      closes.push("close");
      throw new Deno.errors.BadResource("it is closed already");
    },
  };
  const duplex = new ConnDuplex(conn as unknown as RawConnection);
  const told: string[] = [];
  duplex.on("error", ({ message }: Error) => told.push(message));
  const over = new Promise<void>((resolve) => duplex.on("close", resolve));
  duplex.destroy(new Error("bad record"));
  await over;
  assertEquals([told, closes], [["bad record"], ["close"]]);
});

Deno.test("what was read and nobody has taken yet is not written over", async () => {
  const said = [[1, 2], [3], [4, 5, 6]];
  const conn = {
    read: (into: Uint8Array) => {
      const next = said.shift();
      if (next === undefined) return new Promise(() => {});
      into.set(next);
      return Promise.resolve(next.length);
    },
    close: () => {},
  };
  const duplex = new ConnDuplex(conn as unknown as RawConnection);
  const ready = Promise.withResolvers<void>();
  duplex.on("readable", () => duplex.readableLength === 6 && ready.resolve());
  await ready.promise;
  const got: number[] = [];
  for (let part = duplex.read(); part !== null; part = duplex.read()) got.push(...part);
  assertEquals(got, [1, 2, 3, 4, 5, 6]);
  duplex.destroy();
});
