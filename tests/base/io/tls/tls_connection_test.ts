import { EventEmitter } from "node:events";
import type { TLSSocket } from "node:tls";
import { assertEquals, assertRejects } from "@std/assert";
import { STRANGER_BYTES } from "../../../../lib/base/io/limits.ts";
import type { ConnDuplex } from "../../../../lib/base/io/tls/conn_duplex.ts";
import { StreamConnection } from "../../../../lib/base/io/stream_connection.ts";

/** A connection over a socket that the test plays; what it writes is never taken. */
function connection() {
  const socket = new EventEmitter();
  const below: string[] = [];
  const note = (what: string) => () => void below.push(what);
  const duplex = {
    ...{ hold: note("hold"), release: note("release"), destroy: note("destroy") },
    isDrained: true,
  };
  // What the socket was given to write, and whom it tells when that is done.
  const written: [bytes: number, done: (error?: Error) => void][] = [];
  Object.assign(socket, {
    write: ({ length }: Uint8Array, done: () => void) => void written.push([length, done]),
    end: (done: () => void) => void written.push([0, done]),
    destroy: note("destroy socket"),
  });
  const conn = {
    remoteAddr: "far",
    localAddr: "near",
    setNoDelay: (isOn: boolean) => below.push(`noDelay ${isOn}`),
    setKeepAlive: (isOn: boolean) => below.push(`keepAlive ${isOn}`),
  };
  const made = new StreamConnection(
    conn as unknown as Deno.TcpConn,
    socket as unknown as TLSSocket,
    duplex as unknown as ConnDuplex,
  );
  const come = (bytes: number) => void socket.emit("data", new Uint8Array(bytes).fill(7));
  return { made, socket, come, written, below: () => below.splice(0) };
}

Deno.test("a peer that reads or writes when a secured connection breaks is told why", async () => {
  const { made, socket } = connection();
  const waiting = [made.read(new Uint8Array(9)), made.write(new Uint8Array(9)), made.closeWrite()];
  const told = Promise.all(waiting.map((each) => assertRejects(() => each, Error, "bad record")));
  socket.emit("error", new Error("bad record"));
  socket.emit("close");
  await told;
  for (const late of [made.read(new Uint8Array(9)), made.write(new Uint8Array(9))]) {
    await assertRejects(() => late, Error, "bad record");
  }
});

Deno.test("writes and the half-close settle as the socket reports", async () => {
  const { made, written } = connection();
  const writes = [made.write(new Uint8Array(9)), made.write(new Uint8Array(5)), made.closeWrite()];
  assertEquals(written.map(([bytes]) => bytes), [9, 5, 0]);
  written[1]?.[1](new Error("no room"));
  written[0]?.[1]();
  written[2]?.[1]();
  await assertRejects(() => writes[1] as Promise<number>, Error, "no room");
  assertEquals([await writes[0], await writes[2]], [9, undefined]);
});

Deno.test("a secured connection that is closed here is over below it, and for all who wait", async () => {
  const { made, below } = connection();
  const waiting = [made.read(new Uint8Array(9)), made.write(new Uint8Array(9))];
  const told = Promise.all(
    waiting.map((each) => assertRejects(() => each, Error, "the connection was closed here")),
  );
  made.close();
  await told;
  assertEquals(below(), ["release", "destroy socket", "destroy"]);
  await assertRejects(() => made.closeWrite(), Error, "closed here");
});

Deno.test("socket options are passed to the underlying connection", () => {
  const { made, below } = connection();
  made.setNoDelay(true);
  made.setKeepAlive(false);
  assertEquals([below(), made.isDrained], [["noDelay true", "keepAlive false"], true]);
  assertEquals([made.remoteAddr, made.localAddr] as unknown[], ["far", "near"]);
});

Deno.test("a read takes what there is, of several pieces, and leaves the rest for the next", async () => {
  const { made, socket } = connection();
  for (const piece of [[1, 2], [3, 4, 5], [6]]) socket.emit("data", Uint8Array.from(piece));
  const reads: unknown[] = [];
  for (const length of [4, 1, 9]) {
    const into = new Uint8Array(length);
    const bytes = await made.read(into);
    reads.push([bytes, ...into]);
  }
  assertEquals(reads, [[4, 1, 2, 3, 4], [1, 5], [1, 6, 0, 0, 0, 0, 0, 0, 0, 0]]);
  const into = new Uint8Array(2);
  const next = made.read(into);
  socket.emit("data", Uint8Array.of(7, 8, 9));
  assertEquals([await next, ...into, await made.read(into), ...into], [2, 7, 8, 1, 9, 8]);
});

Deno.test("what came before the end is read in order, and then that it is the end", async () => {
  const { made, socket, come } = connection();
  const into = new Uint8Array(4);
  const first = made.read(into);
  come(3);
  assertEquals([await first, ...into], [3, 7, 7, 7, 0]);
  come(5);
  come(2);
  socket.emit("end");
  const reads = [await made.read(into), await made.read(into), await made.read(into)];
  assertEquals(reads, [4, 3, null]);
});

Deno.test("nothing is read without a pending read, and little from an unauthenticated peer", async () => {
  const member = connection();
  member.made.trust();
  member.come(3);
  assertEquals(member.below(), ["hold"]);
  const into = new Uint8Array(9);
  assertEquals([await member.made.read(into), member.below()], [3, []]);
  const next = member.made.read(into);
  assertEquals(member.below(), ["release"]);
  member.come(1);
  assertEquals([await next, member.below()], [1, ["hold"]]);

  const stranger = connection();
  stranger.come(STRANGER_BYTES - 1);
  await stranger.made.read(new Uint8Array(STRANGER_BYTES));
  const last = stranger.made.read(into);
  assertEquals(stranger.below(), ["hold", "release"]);
  stranger.come(1);
  assertEquals(await last, 1);
  const waiting = stranger.made.read(into);
  assertEquals(stranger.below(), ["hold"]);
  stranger.made.trust();
  assertEquals(stranger.below(), ["release"]);
  stranger.come(2);
  assertEquals(await waiting, 2);
});
