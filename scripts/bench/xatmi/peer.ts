/**
 * The TypeScript processes of the XATMI benchmark.
 *
 *     peer.ts node THREADS NAME=PROGRAM…   serves the programs, and prints `ready ADDRESS`
 *     peer.ts client ADDRESS NAME BYTES    runs the measurements on stdin, one JSON object per line
 *
 * A program whose name ends in `-ahead` has `sendAhead`.
 *
 * @module
 */
import { connect, join } from "../../../lib/mod.ts";
import { measureRequests } from "../measure.ts";

async function serve([threads, ...programs]: string[]): Promise<void> {
  const node = await join({ port: 0, clusterip: [], makeMasterOnError: true });
  for (const each of programs) {
    const [, name = "", program = ""] = /^(.*?)=(.*)$/.exec(each) ?? [];
    const sendAhead = name.endsWith("-ahead");
    await node.serve(name, { command: [program, name], concurrency: Number(threads), sendAhead });
  }
  console.log(`ready ${node.address}`);
}

async function call([address = "", name = "", bytes]: string[]): Promise<void> {
  await using cluster = await connect(address);
  const body = "x".repeat(Number(bytes));
  let totalCalls = 0;
  await measureRequests(() => {
    totalCalls++;
    return cluster.call(name, body);
  }, () => ({ totalCalls }));
}

if (import.meta.main) {
  const [role, ...given] = Deno.args;
  await (role === "node" ? serve(given) : call(given));
}
