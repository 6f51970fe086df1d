import { Contender } from "./contender.ts";
import type { Sample } from "./measure.ts";
import { medianSample } from "./statistics.ts";

/** The calls of one kind, of both contenders: the medians of all rounds. */
export interface CallResult {
  outstanding: number;
  bodyBytes: number;
  muster: Sample;
  /** Of the faster of the bare framers. */
  bare: Sample;
  /** Muster's calls a second by that framer's. */
  rateRatio: number;
  /** Muster's p50 by that framer's. */
  p50Ratio: number;
}

/** How many calls are under way at once, one measurement after the other. */
export const OUTSTANDING: readonly number[] = [1, 64, 1_024];
/** Bytes of the bodies. */
export const BODY_BYTES: readonly number[] = [100, 10_000];

/** The program of both ends. */
export const MUSTER_NODE = "scripts/bench/muster_node.ts";

/**
 * Calls between two node processes beside two bare framers, in turns: the medians of all rounds.
 * What counts is the one that was the faster.
 */
export async function measureCalls(seconds: number, rounds: number): Promise<CallResult[]> {
  const framer = (how: string) => Contender.start(how, "scripts/bench/bare_framer.ts", how);
  await using single = await framer("single");
  await using packed = await framer("packed");
  await using muster = await Contender.start("muster", MUSTER_NODE);
  return await besideEachOther("calls", muster, [single, packed], seconds, rounds);
}

/** Calls between two members of a secured cluster beside those of a plain one, likewise. */
export async function measureSecured(seconds: number, rounds: number): Promise<CallResult[]> {
  await using plain = await Contender.start("plain", MUSTER_NODE);
  await using secured = await Contender.start("secured", MUSTER_NODE, "secured-server");
  return await besideEachOther("secured", secured, [plain], seconds, rounds);
}

async function besideEachOther(
  section: string,
  muster: Contender,
  others: readonly Contender[],
  seconds: number,
  rounds: number,
): Promise<CallResult[]> {
  const samples = new Map<string, Sample[]>();
  for (let round = 1; round <= rounds; round++) {
    console.error(`${section}: round ${round} of ${rounds}`);
    // Whoever goes first finds the processor cooler: they take turns at that too.
    const order = round % 2 === 1 ? [...others, muster] : [muster, ...others];
    for (const bodyBytes of BODY_BYTES) {
      for (const outstanding of OUTSTANDING) {
        for (const contender of order) {
          const sample = await contender.measure({
            outstanding,
            bodyBytes,
            durationMs: seconds * 1_000,
          });
          const key = `${contender.name} ${outstanding} ${bodyBytes}`;
          samples.set(key, [...samples.get(key) ?? [], sample]);
        }
      }
    }
  }
  return BODY_BYTES.flatMap((bodyBytes) =>
    OUTSTANDING.map((outstanding) => {
      const of = (contender: Contender): Sample =>
        medianSample(samples.get(`${contender.name} ${outstanding} ${bodyBytes}`) ?? []);
      const ours = of(muster);
      const [theirs = ours] = others.map(of).toSorted((a, b) =>
        b.callsPerSecond - a.callsPerSecond
      );
      return {
        outstanding,
        bodyBytes,
        muster: ours,
        bare: theirs,
        rateRatio: ours.callsPerSecond / theirs.callsPerSecond,
        p50Ratio: ours.p50Us / theirs.p50Us,
      };
    })
  );
}
