/**
 * Measures every operation through every interface, at four sizes, in turns with its peer.
 *
 * `cells.ts` has the axes, `builds.ts` and `servers.ts` provide the programs, and `system.ts` has
 * the processes in `drivers/` run one batch. This file sizes the batches and takes the medians.
 *
 * @module
 */
import { withVersions } from "../against.ts";
import { runOffline } from "../offline.ts";
import { programPath } from "../peers.ts";
import { medianSample } from "../statistics.ts";
import { type Build, build, buildPeerDriver, type Program } from "./builds.ts";
import {
  hasOperation,
  hasTarget,
  type Interface,
  type Operation,
  type Peer,
  PEERS,
  type Selection,
  type Size,
  SIZES,
  whyNotAtSize,
} from "./cells.ts";
import { type Order, orderOf } from "./order.ts";
import { type Cell, type Figures, matrixTable, type Outcome, type Row } from "./report.ts";
import { PEER_PROGRAMS, startMuster, startPeer } from "./servers.ts";
import { type Cost, IN_FLIGHT, System } from "./system.ts";

/** A round ends with the batch that takes it past this part of `--seconds`. */
const ENOUGH = 0.6;
/** How much larger than the last one a batch may be. */
const GROWTH = 8;
/**
 * The most bytes in a batch, where a receiver may fall behind. A subscriber loses events beyond
 * 16 MiB, and a watch fails beyond 64 MiB or 10,000 revisions.
 */
const BATCH_BYTES: Readonly<Partial<Record<Operation, number>>> = { events: 12e6, watch: 48e6 };
/** What is allowed for the envelope of each value in such a batch. */
const ENVELOPE_BYTES: Readonly<Partial<Record<Operation, number>>> = { events: 100, watch: 5_000 };

/** What to measure, and for how long. */
export interface MatrixWish {
  readonly matrix: Selection;
  readonly seconds: number;
  readonly rounds: number;
  /** A revision whose node and libraries take turns too. */
  readonly against?: string | undefined;
}

/** A wish, with the programs that have been built for it. */
interface Plan extends MatrixWish {
  readonly builds: Readonly<Record<string, Build>>;
  readonly peerDriver: readonly string[];
}

/** One cell while it is measured. */
interface Turn {
  readonly cell: Cell;
  readonly run: (count: number) => Promise<Cost>;
  readonly samples: Figures[];
  /** The size of its next batch. */
  count: number;
  /** Set once it is skipped, or has failed. */
  outcome: Outcome | undefined;
}

/** Builds the programs, and measures the selected cells. */
export function measureMatrix({ matrix, seconds, rounds, against }: MatrixWish): Promise<Row[]> {
  return withVersions(against, async (trees) => {
    const builds: Record<string, Build> = {};
    for (const tree of trees) builds[tree.label] = await build(tree, matrix.interfaces);
    const peerDriver = matrix.hasPeers ? await buildPeerDriver() : [];
    const plan: Plan = { matrix, seconds, rounds, builds, peerDriver };
    return matrix.hasPeers ? runOffline<Row[]>(import.meta.url, plan) : measurePlan(plan);
  });
}

async function measurePlan(plan: Plan): Promise<Row[]> {
  const rows: Row[] = [];
  for (const nodes of plan.matrix.nodes) {
    await using stack = new AsyncDisposableStack();
    const systemOf = lazySystems(stack, plan, nodes);
    for (const operation of plan.matrix.operations) {
      for (const size of plan.matrix.sizes) {
        const turns = turnsOf(plan, operation, size, systemOf);
        if (turns.length === 0) continue;
        const row = {
          nodes,
          operation,
          size,
          cells: await measureRow(turns, plan, operation, size),
        };
        console.error(matrixTable([row]).split("\n").slice(1).join("\n"));
        rows.push(row);
      }
    }
  }
  return rows;
}

/** Starts each version of Muster and each peer on first use. */
function lazySystems(
  stack: AsyncDisposableStack,
  { builds, peerDriver }: Plan,
  nodes: number,
): (name: string) => Promise<System> {
  const started = new Map<string, Promise<System>>();
  const start = async (name: string): Promise<System> => {
    const own = builds[name];
    if (own === undefined) {
      return stack.use(new System(await startPeer(stack, name as Peer, nodes), () => peerDriver));
    }
    const driverOf = (client: string) => own.drivers[client as Interface] as string[];
    return stack.use(new System(await startMuster(stack, own.command, nodes), driverOf));
  };
  return (name) => {
    if (!started.has(name)) started.set(name, start(name));
    return started.get(name) as Promise<System>;
  };
}

function turnsOf(
  { matrix, builds }: Plan,
  operation: Operation,
  size: Size,
  systemOf: (name: string) => Promise<System>,
): Turn[] {
  const order: Order = orderOf(SIZES[size]);
  const turnOf = (system: string, client: Interface, why: string | undefined): Turn => {
    const skipped = whyNotAtSize(operation, size) ?? why;
    return {
      cell: { system, client },
      run: async (count) => (await systemOf(system)).run(client, operation, order, count),
      samples: [],
      count: IN_FLIGHT,
      outcome: skipped === undefined ? undefined : { skipped },
    };
  };
  const ours = matrix.interfaces
    .filter((client) => !matrix.onlyTargets || hasTarget(client, operation, size))
    .flatMap((client) =>
      Object.entries(builds).map(([version, { drivers }]) => {
        const why = hasOperation(client, operation)
          ? whyMissing(drivers.nodejs) ?? whyMissing(drivers[client])
          : "not in this interface";
        return turnOf(version, client, why);
      })
    );
  const peer = PEERS[operation];
  if (peer === undefined || !matrix.hasPeers || ours.length === 0) return ours;
  const program = PEER_PROGRAMS[peer];
  const why = programPath(program) === undefined ? whyMissing({ missing: program }) : undefined;
  return [turnOf(peer, "nodejs", why), ...ours];
}

function whyMissing(program: Program | undefined): string | undefined {
  return program && "missing" in program ? `${program.missing} is not installed` : undefined;
}

/** Measures the cells of a row in turns. The first round warms up, and finds the batch sizes. */
async function measureRow(
  turns: readonly Turn[],
  { seconds, rounds }: Plan,
  operation: Operation,
  size: Size,
): Promise<Row["cells"]> {
  const valueBytes = SIZES[size] + (ENVELOPE_BYTES[operation] ?? 0);
  const maxCount = Math.floor((BATCH_BYTES[operation] ?? Infinity) / valueBytes);
  for (let round = 0; round <= rounds; round++) {
    for (const turn of round % 2 === 0 ? turns : turns.toReversed()) {
      if (turn.outcome !== undefined) continue;
      try {
        const figures = await measureRound(turn, seconds * 1_000, maxCount);
        if (round > 0) turn.samples.push(figures);
      } catch (error) {
        turn.outcome = { failed: error instanceof Error ? error.message : String(error) };
      }
    }
  }
  return turns.map(({ cell, outcome, samples }) => ({
    ...cell,
    ...outcome ?? medianSample(samples),
  }));
}

async function measureRound(turn: Turn, durationMs: number, maxCount: number): Promise<Figures> {
  const total = { count: 0, ms: 0, serverMs: 0, clientMs: 0 };
  while (total.ms < ENOUGH * durationMs) {
    const { count } = turn;
    const { ms, serverMs, clientMs } = await turn.run(count);
    total.count += count;
    total.ms += ms;
    total.serverMs += serverMs;
    total.clientMs += clientMs;
    const fitting = Math.round(count * Math.min(GROWTH, durationMs / ms));
    turn.count = Math.max(2 * IN_FLIGHT, Math.min(maxCount, fitting));
  }
  return {
    perSecond: total.count / total.ms * 1_000,
    serverUs: total.serverMs / total.count * 1_000,
    clientUs: total.clientMs / total.count * 1_000,
  };
}

if (import.meta.main) {
  console.log(JSON.stringify(await measurePlan(JSON.parse(Deno.args[0] ?? ""))));
}
