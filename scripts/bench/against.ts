import { AgreeingCluster } from "../../tests/support/chaos/agreeing_cluster.ts";
import { Process } from "../../tests/support/line_process.ts";
import { BODY_BYTES, MUSTER_NODE, OUTSTANDING } from "./calls.ts";
import { Contender } from "./contender.ts";
import type { ComparedSection } from "./flags.ts";
import { measureRest, measureStart, MUSTER } from "./idle.ts";
import { openWorkers } from "./library_workers.ts";
import type { QueueRates } from "./queue_load.mjs";
import { median } from "./statistics.ts";
import { layOut, whole } from "./table.ts";
import { WRITE_MEMBERS, WRITERS, writersOf } from "./writes.ts";
import type { WriteSample } from "./write_load.ts";
import { openDirect } from "./xatmi/direct.ts";

/** One figure of two versions, measured in pairs. */
export interface ComparedFigure {
  /** What was measured, with its unit. */
  readonly what: string;
  /** The medians of all rounds. */
  readonly before: number;
  readonly now: number;
  /** The median of the pairs' ratios, now by before, and the least and the greatest of them. */
  readonly ratio: number;
  readonly least: number;
  readonly greatest: number;
}

/** What the comparison can measure of a version: a round of it, figure by figure. */
interface Version extends AsyncDisposable {
  measure(): AsyncIterable<readonly [what: string, value: number]>;
}

/** Opens one version for one section. */
type Opening = (root: URL, wish: ComparedWish) => Promise<Version>;

/** How long one measurement counts, how often, and whether writes go to memory alone. */
export interface ComparedWish {
  readonly seconds: number;
  readonly rounds: number;
  readonly memory: boolean;
}

const HERE = new URL("../../", import.meta.url);

/** The sections that say something about a version, each with what it measures. */
const COMPARED: Readonly<Record<ComparedSection, Opening>> = {
  calls: openCalls,
  workers: openWorkers,
  start: openStarts,
  idle: openIdle,
  writes: openWrites,
  queues: openQueues,
  direct: openDirect,
};

/**
 * Measures this tree beside another revision of it, in turns: each with its own programs, so that
 * what both sides of a call cost is in the figure.
 *
 * @param revision as git understands it: a commit, a branch, a tag.
 * @throws {Error} when git does not know the revision.
 */
export async function compareWith(
  revision: string,
  section: ComparedSection,
  wish: ComparedWish,
): Promise<ComparedFigure[]> {
  await using checkout = await Checkout.of(revision);
  await using before = await COMPARED[section](checkout.root, wish);
  await using now = await COMPARED[section](HERE, wish);
  const pairs = new Map<string, { before: number; now: number }[]>();
  for (let round = 1; round <= wish.rounds; round++) {
    console.error(`${section}: round ${round} of ${wish.rounds}`);
    for await (const [what, pair] of measurePair(before, now, round % 2 === 0)) {
      pairs.set(what, [...pairs.get(what) ?? [], pair]);
    }
  }
  return [...pairs].map(([what, measured]) => compare(what, measured));
}

/** Both versions' figures in turns: whoever goes first finds the processor cooler. */
async function* measurePair(before: Version, now: Version, nowIsFirst: boolean) {
  const [first, second] = (nowIsFirst ? [now, before] : [before, now]).map((version) =>
    version.measure()[Symbol.asyncIterator]()
  );
  while (true) {
    const [one, other] = [await first?.next(), await second?.next()];
    if (one === undefined || one.done || other === undefined || other.done) return;
    const [what, value] = one.value;
    const pair = nowIsFirst
      ? { now: value, before: other.value[1] }
      : { before: value, now: other.value[1] };
    yield [what, pair] as const;
  }
}

/** The medians of pairs, and of their ratios. */
export function compare(
  what: string,
  pairs: readonly { readonly before: number; readonly now: number }[],
): ComparedFigure {
  const ratios = pairs.map(({ before, now }) => now / before);
  return {
    what,
    before: median(pairs.map(({ before }) => before)),
    now: median(pairs.map(({ now }) => now)),
    ratio: median(ratios),
    least: Math.min(...ratios),
    greatest: Math.max(...ratios),
  };
}

/** What two versions make, and the ratio with its spread over the pairs. */
export function comparedTable(figures: readonly ComparedFigure[]): string {
  const rows = figures.map(({ what, before, now, ratio, least, greatest }) => [
    what,
    whole(before),
    whole(now),
    ratio.toFixed(2),
    `${least.toFixed(2)}-${greatest.toFixed(2)}`,
  ]);
  return layOut([["", "before", "now", "now/before", "spread"], ...rows]);
}

/** Runs `use` with this tree, labelled `muster`, and with a revision of it, labelled `before`. */
export async function withVersions<Result>(
  revision: string | undefined,
  use: (trees: readonly { root: URL; label: string }[]) => Promise<Result>,
): Promise<Result> {
  await using checkout = revision === undefined ? undefined : await Checkout.of(revision);
  const before = checkout === undefined ? [] : [{ root: checkout.root, label: "before" }];
  return await use([{ root: HERE, label: "muster" }, ...before]);
}

/** Another revision of this tree, in a folder that is deleted afterwards. */
class Checkout implements AsyncDisposable {
  readonly root: URL;
  readonly #folder: string;

  private constructor(folder: string) {
    this.#folder = folder;
    this.root = new URL(`file://${folder}/`);
  }

  static async of(revision: string): Promise<Checkout> {
    const folder = await Deno.makeTempDir({ prefix: "muster-against-" });
    const checkout = new Checkout(folder);
    try {
      const archive = `${folder}/tree.tar`;
      await runTool("git", "archive", `--output=${archive}`, revision);
      await runTool("tar", "-x", "-f", archive, "-C", folder);
      return checkout;
    } catch (error) {
      await checkout[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.#folder, { recursive: true });
  }
}

async function runTool(program: string, ...args: string[]): Promise<void> {
  const command = new Deno.Command(program, { args, cwd: HERE, stderr: "piped" });
  const { success, stderr } = await command.output();
  if (!success) {
    const why = new TextDecoder().decode(stderr).trim();
    throw new Error(`${program} ${args.join(" ")} failed: ${why}`);
  }
}

async function openCalls(root: URL, { seconds }: ComparedWish): Promise<Version> {
  const nodes = await Contender.start("muster", MUSTER_NODE, "server", root);
  return {
    async *measure() {
      for (const bodyBytes of BODY_BYTES) {
        for (const outstanding of OUTSTANDING) {
          const request = { outstanding, bodyBytes, durationMs: seconds * 1_000 };
          const { callsPerSecond } = await nodes.measure(request);
          yield [`calls/s, ${bodyBytes} bytes, ${outstanding} outstanding`, callsPerSecond];
        }
      }
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

async function openStarts(root: URL): Promise<Version> {
  // The first start of a program compiles it: what counts is every later one.
  await measureStart(MUSTER, root);
  return {
    async *measure() {
      yield ["start ms", await measureStart(MUSTER, root)];
    },
    async [Symbol.asyncDispose]() {},
  };
}

async function openIdle(root: URL, { seconds }: ComparedWish): Promise<Version> {
  // Discard the first start: it compiles the program, which takes extra memory.
  await measureStart(MUSTER, root);
  const folder = await Deno.makeTempDir({ prefix: "muster-bench-" });
  return {
    async *measure() {
      const data = await Deno.makeTempDir({ dir: folder });
      const command = [
        Deno.execPath(),
        "run",
        "-A",
        ...MUSTER,
        "--secure",
        "--deploys",
        "--data",
        data,
      ];
      const secured = { command, env: { NO_COLOR: "1", XDG_CONFIG_HOME: `${data}.config` } };
      const programs = { plain: MUSTER, "secured with deploys": secured };
      for (const [kind, program] of Object.entries(programs)) {
        const { bytes, cpuMs } = await measureRest(program, seconds, root);
        yield [`idle MB, ${kind}`, bytes / 1e6];
        yield [`idle CPU ms/min, ${kind}`, cpuMs * 60 / seconds];
      }
    },
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}

async function openWrites(root: URL, { seconds, memory }: ComparedWish): Promise<Version> {
  const folder = await Deno.makeTempDir({ prefix: "muster-bench-" });
  const main = new URL("main.ts", root).pathname;
  const data = memory ? undefined : folder;
  const cluster = await AgreeingCluster.of(WRITE_MEMBERS, WRITE_MEMBERS, data, { main });
  const client = new Process(await writersOf(cluster), root);
  return {
    async *measure() {
      for (const clients of WRITERS) {
        const request = { clients, durationMs: seconds * 1_000, warmUpMs: seconds * 500 };
        const sample = await client.ask<WriteSample>(request);
        yield [`writes/s, ${clients} clients`, sample.writesPerSecond];
      }
    },
    async [Symbol.asyncDispose]() {
      await client[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
      await Deno.remove(folder, { recursive: true });
    },
  };
}

async function openQueues(root: URL, { seconds }: ComparedWish): Promise<Version> {
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  const main = new URL("main.ts", root).pathname;
  const cluster = stack.use(await AgreeingCluster.of(1, 1, folder, { main }));
  const client = stack.use(
    new Process([
      `--allow-read=${root.pathname}`,
      "--config=deno.json",
      new URL("queue_client.ts", import.meta.url).href,
      new URL("lib/mod.ts", root).href,
      (await cluster.master()).address,
    ], root),
  );
  const rates = async (): Promise<QueueRates> => {
    await client.write(String(seconds));
    return JSON.parse(await client.lineLike(/^\{/));
  };
  // The first round warms both processes up.
  await rates();
  const opened = stack.move();
  return {
    async *measure() {
      for (const [what, rate] of Object.entries(await rates())) yield [`${what}/s`, rate];
    },
    [Symbol.asyncDispose]: () => opened.disposeAsync(),
  };
}
