/** Random trees, changes and interruptions. `ROUND_SEEDS=1-50` runs other seeds. */
import { fileURLToPath } from "node:url";
import { assertEquals } from "@std/assert";
import { isJsonObject, type Json, SeededRandom } from "../../../../../lib/base/core/mod.ts";
import { outputOf } from "../../../../support/output_of.ts";
import { contentsOf, NEEDS_RSYNC, Pair } from "./pair.ts";

const TREE = fileURLToPath(import.meta.resolve("../../../../support/round_trip/tree.py"));
const CHANGE = fileURLToPath(import.meta.resolve("./change.py"));
const [FIRST = 1, LAST = FIRST] = (Deno.env.get("ROUND_SEEDS") ?? "1").split("-").map(Number);
const ROUNDS = 10;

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
        if (below(6) === 0) await pair.overflow(change);
        if (below(3) === 0) {
          // The volumes change again at one chunk, and the stream breaks at the same or a later one.
          const changeAt = below(3);
          const breakAt = changeAt + below(6);
          let chunks = 0;
          const onChunk = async (chunk: Json) => {
            if (chunks === changeAt) await change();
            const isCommit = isJsonObject(chunk) && chunk["op"] === "commit";
            if (chunks++ === breakAt || isCommit) throw new Error("cut off");
          };
          await pair.send({ onChunk }).catch(() => {});
          await pair.assertCopy(before);
        }
        if (below(8) === 0) await pair.restartHolder();
        if (below(4) === 0) await pair.restartStandby({ crashes: below(2) === 0 });
        // Passes then read the files while they change.
        const changing = below(2) === 0 ? change() : undefined;
        let isChanging = changing !== undefined;
        changing?.finally(() => isChanging = false);
        while (isChanging) await pair.send({ fence: undefined });
        await pair.send();
        assertEquals((await pair.store.read())?.number, pair.number);
      }
      await pair.assertCopy();
    },
  );
}
