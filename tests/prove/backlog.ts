/**
 * Three durable members with a backlog of 1 kB jobs: a restart, a new voter under load, backup and
 * restore, a purge, and reuse of disk space. Exits with 1 if a job is lost or changed, the load
 * causes an election, or the space is not reused. Throughput, memory and latency are only reported.
 * It needs Linux, and about 8 kB of disk per job.
 *
 *     deno run -A tests/prove/backlog.ts [--jobs 1000000] [--cycles 200000]
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { SNAPSHOT_BYTES } from "../../lib/cluster/consensus/limits.ts";
import type { Job, Queue } from "../../lib/mod.ts";
import {
  DurableCluster,
  type Launcher,
  observe,
  type Place,
  processLauncher,
  stepLine,
  type StepReport,
} from "../support/durable_cluster.ts";
import { flagNumber } from "./support/table.ts";

const PATIENT = { timeoutMs: 60_000 };

/** The size of a run. */
export interface BacklogPlan {
  readonly jobs: number;
  /** Jobs that are worked, and replaced by new ones, to measure the throughput. */
  readonly cycles: number;
  /** How far a database may grow when it is filled again: space is freed by the next snapshot. */
  readonly slackBytes: number;
  readonly print: (line: string) => void;
}

/** Puts and works numbered jobs, and knows which must still be in the queue. */
class Ledger {
  readonly waiting = new Set<number>();
  #next = 0;

  async fill(queue: Queue<string>, depth: number): Promise<void> {
    await Promise.all(Array.from({ length: 4 }, async () => {
      while (this.waiting.size < depth) {
        const length = Math.min(100, depth - this.waiting.size);
        await queue.putMany(Array.from({ length }, () => ({ body: this.#newBody() })), PATIENT);
      }
    }));
  }

  /** Works jobs and replaces each, so that the depth stays the same. Returns how many. */
  cycle(queue: Queue<string>, isEnough: (count: number) => boolean): Promise<number> {
    return this.#work(queue, 64, isEnough, () => queue.put(this.#newBody(), PATIENT));
  }

  /** Works every job. */
  async drain(queue: Queue<string>): Promise<void> {
    const { size } = this.waiting;
    await this.#work(queue, 500, (count) => count >= size, () => {});
    assertEquals(this.waiting.size, 0);
  }

  async #work(
    queue: Queue<string>,
    concurrency: number,
    isEnough: (count: number) => boolean,
    each: () => unknown,
  ): Promise<number> {
    const end = Promise.withResolvers<void>();
    let count = 0;
    const handle = async ({ body }: Job<string>): Promise<void> => {
      const number = parseInt(body);
      assert(body === bodyOf(number), `The body of job ${number} has changed`);
      assert(this.waiting.delete(number), `Job ${number} ran twice`);
      await each();
      if (isEnough(++count)) end.resolve();
    };
    const worker = queue.work((job) => handle(job).catch(end.reject), { concurrency });
    await Promise.race([end.promise, worker.closed]).finally(() => worker.close());
    return count;
  }

  #newBody(): string {
    this.waiting.add(this.#next);
    return bodyOf(this.#next++);
  }
}

function bodyOf(number: number): string {
  return "".padEnd(1_000, `${number} `);
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}

function statusBytes(pid: number, field: "VmRSS" | "VmHWM"): number {
  const status = Deno.readTextFileSync(`/proc/${pid}/status`);
  return 1_024 * parseInt(status.split(`${field}:`)[1] ?? "");
}

/** Each node's resident size, now and at its peak. */
export function memoryOf(cluster: DurableCluster): string {
  return Array.from(cluster.running, ([{ name }, { pid }]) => {
    const [now, peak] = [statusBytes(pid, "VmRSS"), statusBytes(pid, "VmHWM")];
    return `${name} ${megabytes(now)} (peak ${megabytes(peak)})`;
  }).join(", ");
}

/** Runs the scenario, and throws when data is wrong. Returns how its steps affected key writes. */
export async function proveBacklog(
  launcher: Launcher,
  { jobs, cycles, slackBytes, print }: BacklogPlan,
): Promise<StepReport[]> {
  await using cluster = new DurableCluster(launcher);
  await cluster.startThree();
  const ledger = new Ledger();
  const reports: StepReport[] = [];
  let peakBytes = 0;
  const step = async (
    name: string,
    action: (queue: Queue<string>) => Promise<unknown>,
  ): Promise<number> => {
    print(`${name} ...`);
    const master = await cluster.allVote();
    await using client = await cluster.connect([master]);
    const report = await observe(cluster, name, () => action(client.queue("backlog")));
    reports.push(report);
    for (const { pid } of cluster.running.values()) {
      peakBytes = Math.max(peakBytes, statusBytes(pid, "VmHWM"));
    }
    print(`${stepLine(report)}\n  master ${master.name}; ${memoryOf(cluster)}`);
    return report.seconds;
  };
  const timed = async (name: string, action: () => Promise<unknown>): Promise<void> => {
    print(`${name} ...`);
    const startedAt = performance.now();
    await action();
    print(`${name}: ${((performance.now() - startedAt) / 1_000).toFixed(1)} s`);
  };
  const checkDepth = async (queue: Queue<string>): Promise<void> => {
    const { ready, running } = (await queue.show()).counts;
    assertEquals(ready + running, jobs);
  };
  const rateAt = async (depth: number): Promise<number> => {
    await step(`Fill to ${depth} jobs`, async (queue) => {
      // A lease that expired on a slow machine would rightly run jobs again.
      await queue.create({ leaseMs: 120_000 });
      await ledger.fill(queue, depth);
    });
    return cycles /
      await step(
        `Cycle ${cycles} jobs`,
        (queue) => ledger.cycle(queue, (count) => count >= cycles),
      );
  };

  const [shallow, deep] = [await rateAt(Math.ceil(jobs / 10)), await rateAt(jobs)];
  print(
    `Throughput: ${deep.toFixed(0)} cycles/s, ${
      (100 * deep / shallow).toFixed(0)
    } % of that at a tenth`,
  );

  const peakBeforeRestart = peakBytes;
  peakBytes = 0;
  await timed("Kill and restart all", async () => {
    const { places } = cluster;
    await cluster.kill(...places);
    await Promise.all(places.map((place) => cluster.start(place)));
    await cluster.allVote();
  });
  await step("Count the jobs", checkDepth);

  const master = await cluster.allVote();
  const newcomer = cluster.place("n4");
  await cluster.kill(cluster.places.find((place) => place !== master) as Place);
  await step("Replace a voter under load", async (queue) => {
    let hasEnded = false;
    const joining = cluster.start(newcomer).then(() => cluster.allVote()).finally(() =>
      hasEnded = true
    );
    await Promise.all([joining, ledger.cycle(queue, () => hasEnded)]);
  });

  // Taken from the new voter, so that draining the restored queue checks its copy too.
  const backup = `${cluster.directory}/backup`;
  await step("Back up", () => launcher.run("backup", backup, "--clusterip", newcomer.address));
  assertEquals((Deno.statSync(backup).mode ?? 0) & 0o777, 0o600);
  for await (const start of Deno.openSync(backup).readable) {
    assert(new TextDecoder().decode(start).startsWith('{"type":"muster-backup","format":2,'));
    break;
  }

  const size = (): number => Deno.statSync(`${master.directory}/muster.db`).size;
  const before = size();
  await step("Purge", async (queue) => {
    await checkDepth(queue);
    const purged = await queue.purge({ state: "ready" });
    assertEquals((await queue.show()).counts.ready, 0);
    assertEquals(purged, jobs, "The purge emptied the queue, but miscounted");
  });
  await step("Fill again", (queue) => new Ledger().fill(queue, jobs));
  print(`Database: ${megabytes(before)} before the purge, ${megabytes(size())} when full again`);
  assert(size() <= before + slackBytes, "Disk space was not reused");

  await cluster.kill(...cluster.places);
  const restored = cluster.place("restored");
  await timed("Restore", () => launcher.run("restore", backup, "--data", restored.directory));
  await timed("Start the restored node", () => cluster.start(restored));
  await step("Check every restored job", async (queue) => {
    await checkDepth(queue);
    await queue.resume();
    await ledger.drain(queue);
  });
  print(
    `Peak memory of a voter: ${megabytes(peakBeforeRestart)} before the restart, ` +
      `${megabytes(peakBytes)} from then on`,
  );
  return reports;
}

if (import.meta.main) {
  const jobs = flagNumber("jobs", 1_000_000);
  const cycles = flagNumber("cycles", Math.ceil(jobs / 5));
  await using launcher = processLauncher();
  const reports = await proveBacklog(launcher, {
    jobs,
    cycles,
    slackBytes: 2 * SNAPSHOT_BYTES,
    print: console.log,
  });
  console.log("Targets: throughput ≥ 80 %, memory ≤ 300 MB, slowest key write ≤ 250 ms");
  assert(reports.every(({ elections }) => elections === 0), "The load caused an election");
}
