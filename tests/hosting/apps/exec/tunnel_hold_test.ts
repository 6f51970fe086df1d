import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { ServedCall } from "../../../../lib/base/rpc/mod.ts";
import { ChunkReader, Pipe } from "../../../../lib/base/streams/mod.ts";
import { TUNNELS_PER_MEMBER } from "../../../../lib/hosting/apps/exec/limits.ts";
import { Tunnels } from "../../../../lib/hosting/apps/exec/tunnels.ts";

const RELAY = { host: "127.0.0.1", port: 0 };

Deno.test("a held relay stays open until its caller or the node ends, and counts as a tunnel", async () => {
  let held = 0;
  const node = new AbortController();
  const tunnels = new Tunnels({
    command: () => Promise.reject(new Error("A tunnel runs no command")),
    log: () => {},
    relayOf() {
      held++;
      const hold = { [Symbol.dispose]: () => void held-- };
      return Promise.resolve({ relay: RELAY, port: 5432, release: 1, hold });
    },
  }, node.signal);
  const start = () => {
    const pipe = new Pipe(0);
    const caller = new AbortController();
    const chunks = new ChunkReader(pipe, pipe.output);
    const call = { pipe, signal: caller.signal } as ServedCall;
    const ended = tunnels.serve(
      { app: "shop-db", program: "db", command: [], tunnel: "hold" },
      call,
    );
    return { caller, chunks, ended };
  };

  const holders = Array.from({ length: TUNNELS_PER_MEMBER }, start);
  for (const { chunks } of holders) assertEquals((await chunks.next()).value, RELAY);
  assertEquals((await assertRejects(() => start().ended, ClusterError)).code, "OVERLOADED");
  assertEquals(held, TUNNELS_PER_MEMBER);

  const first = holders.shift()!;
  first.caller.abort();
  await assertRejects(() => first.ended, ClusterError);
  holders.push(start());
  assertEquals((await holders.at(-1)!.chunks.next()).value, RELAY);
  assertEquals(held, TUNNELS_PER_MEMBER);

  node.abort();
  await Promise.all(holders.map(({ ended }) => assertRejects(() => ended, ClusterError)));
  assertEquals(held, 0);
});
