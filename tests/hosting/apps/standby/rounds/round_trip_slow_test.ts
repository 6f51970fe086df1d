/** Random trees, changes and interruptions. `ROUND_SEEDS=1-50` runs other seeds. */
import { fileURLToPath } from "node:url";
import { assertEquals } from "@std/assert";
import { isJsonObject, type Json, SeededRandom } from "../../../../../lib/base/core/mod.ts";
import { RoundSender, RoundStore } from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { outputOf } from "../../../../support/output_of.ts";
import { contentsOf, fakeFence, NEEDS_RSYNC, Pair } from "./pair.ts";

const TREE = fileURLToPath(import.meta.resolve("../../../../support/round_trip/tree.py"));
const CHANGE = fileURLToPath(import.meta.resolve("./change.py"));
const [FIRST = 1, LAST = FIRST] = (Deno.env.get("ROUND_SEEDS") ?? "1").split("-").map(Number);
const ROUNDS = 6;

for (let seed = FIRST; seed <= LAST; seed++) {
  Deno.test(
    `awkward trees and changes arrive equal (ROUND_SEEDS=${seed})`,
    NEEDS_RSYNC,
    async () => {
      await using pair = await Pair.create();
      const random = new SeededRandom(seed);
      const below = (limit: number) => Math.floor(random.next() * limit);
      const python = (...args: string[]) => outputOf(["python3", ...args], `${pair.live}/files`);
      const change = () => python(CHANGE, String(below(1e9)));
      await python(TREE, "build", String(seed));
      await pair.send();

      for (let round = 0; round < ROUNDS; round++) {
        const before = await contentsOf(pair.live);
        await pair.assertCopy(before);
        await change();
        const fence = fakeFence({ isEmpty: below(2) === 0 });
        if (below(2) === 0) {
          // The volumes change again at one message, and the stream breaks at the same or a later
          // one.
          const changeAt = below(5);
          const breakAt = changeAt + below(6);
          let messages = 0;
          const onChunk = async (chunk: Json) => {
            if (!isJsonObject(chunk)) return;
            if (messages === changeAt) await change();
            if (messages++ === breakAt || chunk["op"] === "commit") throw new Error("cut off");
          };
          await pair.send({ fence, onChunk }).catch(() => {});
          await pair.assertCopy(before);
        }
        if (below(5) === 0) pair.sender = new RoundSender(pair.holder);
        if (below(5) === 0) pair.store = new RoundStore(pair.standby);
        await pair.send({ fence });
        assertEquals((await pair.store.read())?.number, pair.number);
      }
      await pair.assertCopy();
    },
  );
}
