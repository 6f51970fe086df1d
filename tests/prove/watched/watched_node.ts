/**
 * A node for `watched.ts`. It serves the console, and calls that cost it more CPU than its callers.
 *
 *     deno run --allow-net tests/prove/watched/watched_node.ts [ADDRESS of a member to join]
 *
 * It prints `ready ADDRESS URL`.
 *
 * @module
 */
import { join } from "../../../lib/mod.ts";

/** Steps of a call's work: some 5 µs, as much as taking and answering the call costs by itself. */
const STEPS = 5_000;

const clusterip = Deno.args.slice(0, 1);
let page = "";
const node = await join({
  ...{ port: 0, clusterip, makeMasterOnError: clusterip.length === 0, http: 0 },
  onEvent: (event) => {
    if (event.event === "page") page = event.url;
  },
});
node.handle("work", () => {
  let sum = 0;
  for (let step = 0; step < STEPS; step++) sum = Math.imul(sum ^ step, 16_777_619);
  return sum;
});
console.log(`ready ${node.address} ${page}`);
