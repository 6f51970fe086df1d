/**
 * `tpcall` with three buffer types to one XATMI server, with and without the direct path, beside a
 * bare C echo over Unix sockets. A mixed load then counts the calls that slow calls delay. Linux
 * only.
 *
 * @module
 */
import type { Process } from "../../../tests/support/line_process.ts";
import { median } from "../statistics.ts";
import { layOut, whole } from "../table.ts";
import {
  BUFFER_TYPES,
  buildTree,
  type Contender,
  type Load,
  startBareEcho,
  startMuster,
  type Tree,
} from "./direct_contenders.ts";
import { ROOT } from "./mod.ts";

/** How long one measurement lasts, and how often it is made. */
export interface Schedule {
  readonly seconds: number;
  readonly rounds: number;
}

/** Calls per second of all clients together: the median and the range of the rounds. */
export interface Rate {
  readonly contender: string;
  readonly buffer: Load;
  readonly clients: number;
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** The fast calls of the mixed load in all rounds, and how many of them took over 4 ms. */
export interface Delays {
  readonly contender: string;
  readonly fast: number;
  readonly delayed: number;
}

/** The results of one run. The first rate is the bare echo's. */
export interface DirectResult {
  readonly rates: readonly Rate[];
  readonly delays: readonly Delays[];
}

/** A contender's clients with one of its loads. */
interface Turn {
  readonly contender: string;
  readonly load: Load;
  readonly clients: readonly Process[];
}

/** The numbers of client processes whose rates are measured. */
export const CLIENT_COUNTS: readonly number[] = [1, 4];
/**
 * Two for each worker. They pause for 5 ms on average, so each worker is busy for about 15% of the
 * time, and a call that finds one worker busy usually has an idle one.
 */
const MIXED_CLIENTS = 4;
/** The mixed load makes only about 700 calls per second, so its measurements last longer. */
const MIXED_DURATION_FACTOR = 3;

/** Measures this tree. */
export async function measureDirect(schedule: Schedule): Promise<DirectResult> {
  await using stack = new AsyncDisposableStack();
  const contenders = await startContenders(stack, await buildTree(stack, ROOT));
  return await measureContenders(contenders, schedule);
}

/** Starts the baseline and both of a tree's paths. */
export async function startContenders(
  stack: AsyncDisposableStack,
  tree: Tree,
): Promise<Contender[]> {
  return [
    await startBareEcho(stack, tree),
    await startMuster(stack, tree, "direct"),
    await startMuster(stack, tree, "through the node", { MUSTER_DIRECT: "off" }),
  ];
}

/** Measures the rates at each number of clients, and then the delays. */
export async function measureContenders(
  contenders: readonly Contender[],
  schedule: Schedule,
  clientCounts: readonly number[] = CLIENT_COUNTS,
): Promise<DirectResult> {
  const rates: Rate[] = [];
  for (const count of clientCounts) rates.push(...await measureRates(contenders, count, schedule));
  return { rates, delays: await measureDelays(contenders, schedule) };
}

async function measureRates(
  contenders: readonly Contender[],
  count: number,
  { seconds, rounds }: Schedule,
): Promise<Rate[]> {
  await using stack = new AsyncDisposableStack();
  const turns = startTurns(stack, contenders, count, BUFFER_TYPES);
  const samples = await inRounds(
    `${count} clients`,
    turns,
    rounds,
    (turn) => rateOf(turn, seconds),
  );
  return [...samples].map(([{ contender, load }, rates]) => ({
    contender,
    buffer: load,
    clients: count,
    median: median(rates),
    min: Math.min(...rates),
    max: Math.max(...rates),
  }));
}

async function measureDelays(
  contenders: readonly Contender[],
  { seconds, rounds }: Schedule,
): Promise<Delays[]> {
  await using stack = new AsyncDisposableStack();
  const turns = startTurns(stack, contenders, MIXED_CLIENTS, ["MIXED"]);
  const take = (turn: Turn) =>
    ask<Omit<Delays, "contender">>(turn, seconds * MIXED_DURATION_FACTOR);
  const samples = await inRounds("slow calls", turns, rounds, take);
  return [...samples].map(([{ contender }, counts]) => ({
    contender,
    fast: sum(counts.flat().map(({ fast }) => fast)),
    delayed: sum(counts.flat().map(({ delayed }) => delayed)),
  }));
}

/** Starts `count` clients of each contender. The turns of one load are adjacent. */
function startTurns(
  stack: AsyncDisposableStack,
  contenders: readonly Contender[],
  count: number,
  wanted: readonly Load[],
): Turn[] {
  const turns = contenders.flatMap((contender) => {
    const loads = contender.loads.filter((load) => wanted.includes(load));
    if (loads.length === 0) return [];
    const clients = Array.from({ length: count }, () => stack.use(contender.startClient()));
    return loads.map((load) => ({ contender: contender.name, load, clients }));
  });
  return turns.sort((a, b) => wanted.indexOf(a.load) - wanted.indexOf(b.load));
}

/** Takes the turns in alternating order. Round 0 warms up the nodes, and is not counted. */
async function inRounds<Sample>(
  title: string,
  turns: readonly Turn[],
  rounds: number,
  take: (turn: Turn) => Promise<Sample>,
): Promise<Map<Turn, Sample[]>> {
  const samples = new Map(turns.map((turn) => [turn, [] as Sample[]]));
  for (let round = 0; round <= rounds; round++) {
    console.error(`direct: ${title}, round ${round} of ${rounds}`);
    for (const turn of round % 2 === 0 ? turns : turns.toReversed()) {
      const sample = await take(turn);
      if (round > 0) samples.get(turn)?.push(sample);
    }
  }
  return samples;
}

function ask<Reply>({ clients, load }: Turn, seconds: number): Promise<Reply[]> {
  const request = { load, durationMs: seconds * 1_000 };
  return Promise.all(clients.map((client) => client.ask<Reply>(request)));
}

async function rateOf(turn: Turn, seconds: number): Promise<number> {
  const replies = await ask<{ callsPerSecond: number }>(turn, seconds);
  return sum(replies.map(({ callsPerSecond }) => callsPerSecond));
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** The direct path alone, with the node and the libraries of the tree at `root`. */
export async function openDirect(
  root: URL,
  { seconds }: { readonly seconds: number },
): Promise<AsyncDisposable & { measure(): AsyncIterable<readonly [what: string, rate: number]> }> {
  await using stack = new AsyncDisposableStack();
  const muster = await startMuster(stack, await buildTree(stack, root), "direct");
  const turns = CLIENT_COUNTS.flatMap((count) => startTurns(stack, [muster], count, BUFFER_TYPES));
  // Not counted: a new node is slow to grant the first tickets.
  for (const turn of turns) await rateOf(turn, seconds);
  const opened = stack.move();
  return {
    async *measure() {
      for (const turn of turns) {
        const what = `tpcall/s, ${turn.load}, ${turn.clients.length} clients`;
        yield [what, await rateOf(turn, seconds)];
      }
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}

/** The rates, with their ratios to the bare echo and to the contender `peer`, and the delays. */
export function directTables({ rates, delays }: DirectResult, peer?: string): string {
  return `${rateTable(rates, peer)}\n\n${delayTable(delays)}`;
}

function rateTable(rates: readonly Rate[], peer: string | undefined): string {
  const rows = rates.map((rate) => {
    const comparable = rates.filter(({ clients }) => clients === rate.clients);
    const [bare] = comparable;
    const peers = comparable.find((each) => each.contender === peer && each.buffer === rate.buffer);
    return [
      whole(rate.clients),
      rate.buffer,
      rate.contender,
      whole(rate.median),
      `${whole(rate.min)}-${whole(rate.max)}`,
      `${whole(100 * rate.median / (bare?.median ?? NaN))} %`,
      peers === undefined ? "" : `${(rate.median / peers.median).toFixed(2)}x`,
    ];
  });
  const ofPeer = peer === undefined ? "" : `of ${peer}`;
  return layOut([["clients", "buffer", "", "calls/s", "range", "of bare", ofPeer], ...rows]);
}

function delayTable(delays: readonly Delays[]): string {
  const rows = delays.map(({ contender, fast, delayed }) => [
    contender,
    whole(fast),
    whole(delayed),
    `${(100 * delayed / fast).toFixed(2)} %`,
  ]);
  return [
    `${MIXED_CLIENTS} clients and 2 workers. One call in 20 takes 8 ms; the others are fast.`,
    layOut([["", "fast calls", "over 4 ms", "share"], ...rows]),
  ].join("\n");
}
