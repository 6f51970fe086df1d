/** Runs the fuzzers of the quick tests for longer. */
import { randomInt } from "node:crypto";
import { fuzzHttp2 } from "../../support/web/http2/fuzzer.ts";
import { checkConversations } from "../../support/web/wire/conversations.ts";
import { fuzzRequests } from "../../support/web/wire/request_fuzzer.ts";
import { fuzzResponses } from "../../support/web/wire/response_fuzzer.ts";
import { flagNumber } from "../support/table.ts";
import type { Check } from "./site.ts";

type Fuzzer = (seed: number, rounds: number) => unknown;

const FUZZERS: readonly Fuzzer[] = [checkConversations, fuzzRequests, fuzzResponses, fuzzHttp2];
/** Rounds of one call, which keeps all their bytes in memory. */
const ROUNDS = 256;

export function fuzz(isShort: boolean): Check[] {
  return FUZZERS.map((fuzzer) => ({
    name: fuzzer.name,
    run: () => repeat(fuzzer, isShort ? 2_000 : 60_000),
  }));
}

async function repeat(fuzzer: Fuzzer, durationMs: number): Promise<string> {
  const first = flagNumber("seed", randomInt(1, 2 ** 30));
  const endsAt = performance.now() + durationMs;
  let seed = first;
  try {
    for (; performance.now() < endsAt; seed += ROUNDS) await fuzzer(seed, ROUNDS);
  } catch (cause) {
    throw new Error(`Replay with: fuzz --only ${fuzzer.name} --seed ${seed}`, { cause });
  }
  return `${seed - first} rounds from seed ${first}`;
}
