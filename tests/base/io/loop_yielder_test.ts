import { assert, assertEquals } from "@std/assert";
import { LoopYielder, SelfPipe } from "../../../lib/base/io/loop_yielder.ts";

const TURN_MS = 1;
/** Turns of that length within which a message of others is read: half of the runtime's own. */
const MOST_TURNS = 30;

Deno.test("repeated yielding does not delay other sockets' messages for long", async (test) => {
  await test.step("with a timer", () => holdsUpNobody(new LoopYielder()));
  const pipe = new SelfPipe();
  await pipe.open();
  await test.step("with a pipe", () => holdsUpNobody(new LoopYielder(pipe)));
  pipe.close();
});

/** Takes one turn of the event loop after the other, while another sends messages. */
async function holdsUpNobody(turns: LoopYielder): Promise<void> {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  using other = await Deno.connect({ hostname: "127.0.0.1", port: listener.addr.port });
  using conn = await listener.accept();
  let taken = 0;
  let end: (() => void) | undefined;
  const take = () => {
    taken++;
    const until = performance.now() + TURN_MS;
    while (performance.now() < until);
    end = turns.next(take);
  };
  take();
  for (let message = 0; message < 20; message++) {
    const heard = conn.read(new Uint8Array(1));
    const before = taken;
    await other.write(Uint8Array.of(message));
    await heard;
    assert(taken - before <= MOST_TURNS, `message ${message} was read after ${taken - before}`);
  }
  end?.();
}

Deno.test("a pipe to oneself passes bytes one after the other, and can be opened again", async () => {
  const pipe = new SelfPipe();
  for (let time = 0; time < 2; time++) {
    assertEquals(pipe.isOpen, false);
    await pipe.open();
    assertEquals(pipe.isOpen, true);
    for (let byte = 0; byte < 3; byte++) await pipe.pass();
    pipe.close();
  }
});

Deno.test("closed while it opens, or while a byte is under way, it leaves nothing behind", async () => {
  const pipe = new SelfPipe();
  const opening = pipe.open();
  pipe.close();
  await opening;
  assertEquals(pipe.isOpen, false);
  await pipe.open();
  const passing = pipe.pass();
  pipe.close();
  await passing;
});

for (const address of ["127.0.0.1:8001", "127.0.0.1:0"]) {
  Deno.test({
    name: `where only ${address} is permitted, the pipe stays closed without a prompt`,
    permissions: { net: [address] },
    fn: async () => {
      const pipe = new SelfPipe();
      await pipe.open();
      assertEquals(pipe.isOpen, false);
      await pipe.pass();
      pipe.close();
    },
  });
}
