import { assert } from "@std/assert";
import { INJECTED_BUGS } from "./injected_bugs.ts";
import { type Create, playStory, STORIES } from "./stories.ts";
import { Violation } from "../../support/violation.ts";

const SEEDS = 40;
const BUG_SEEDS = 200;
/** Where the search starts for bugs that few seeds show. An outdated number only costs time. */
const FIRST_SEEDS: Record<string, number> = {
  "it counts one observer twice": 3,
  "it lets death override a newer life": 22,
};

for (const name of Object.keys(STORIES)) {
  Deno.test(`in ${SEEDS} small clusters: ${name}`, () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      try {
        playStory(name, seed);
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
    }
  });
}

for (const [bug, create] of Object.entries(INJECTED_BUGS)) {
  Deno.test(`a machine with a bug is found out: ${bug}`, () => {
    assert(isFound(create, FIRST_SEEDS[bug] ?? 1), `not found in ${BUG_SEEDS} seeds`);
  });
}

function isFound(create: Create, firstSeed: number): boolean {
  for (let seed = firstSeed; seed < firstSeed + BUG_SEEDS; seed++) {
    for (const name of Object.keys(STORIES)) {
      try {
        playStory(name, seed, create);
      } catch (error) {
        if (!(error instanceof Violation)) throw error;
        return true;
      }
    }
  }
  return false;
}
