/**
 * Background loads that saturate this machine's disk or CPU, and a probe that times requests
 * meanwhile. The `busy-host` benchmark and proof share them.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";

/**
 * The shell loop of each load, and how many instances run at once. `$i` is an instance's number.
 */
const LOOPS = {
  disk: {
    count: 3,
    script: "while dd if=/dev/zero of=$i bs=1M count=1500 conv=fsync status=none; do :; done",
  },
  cpu: { count: 32, script: "while :; do :; done" },
} as const;

/** The resources that can be saturated. */
export const HOST_LOADS = ["disk", "cpu"] as const;

/** The resource that a load saturates. */
export type HostLoad = typeof HOST_LOADS[number];

/** How long a load runs. */
export const LOAD_MS = 30_000;
/**
 * How long to leave a new cluster idle before a load. After 20 s without a late heartbeat reply,
 * the master lowers the election timeout to its minimum, where a stall most easily causes an
 * election.
 */
export const SETTLE_MS = 22_000;

const PROBE_INTERVAL_MS = 50;
/** The exit code of `timeout` when it has stopped its command. */
const TIMED_OUT = 124;

/** Runs a load, which ends even if this process dies. `disk` needs 4.7 GB in `directory`. */
export async function loadHost(load: HostLoad, directory: string, ms: number): Promise<void> {
  const { count, script } = LOOPS[load];
  const cwd = Deno.makeTempDirSync({ dir: directory });
  // One shell forks the loops: spawning each from here would block the probes for seconds.
  const loops = `for i in $(seq ${count}); do ${script} & done; wait`;
  const args = [String(ms / 1_000), "sh", "-c", loops];
  const { code, stderr } = await new Deno.Command("timeout", { args, cwd }).output();
  await Deno.remove(cwd, { recursive: true });
  const errors = new TextDecoder().decode(stderr);
  if (code !== TIMED_OUT || errors.includes("dd:")) {
    throw new Error(`The ${load} load ended early: ${errors}`);
  }
}

/** What a probe measured. */
export interface ProbeResult {
  /** The latency of every request, even a failed one, in ascending order. */
  readonly latenciesMs: readonly number[];
  readonly slowestMs: number;
  readonly errors: readonly unknown[];
}

/**
 * Sends a request every 50 ms for `ms`. It does not wait for earlier replies, because a stall would
 * then delay only one request and barely show in the percentiles (coordinated omission).
 */
export async function probe(ms: number, request: () => Promise<unknown>): Promise<ProbeResult> {
  const errors: unknown[] = [];
  const timed = async (): Promise<number> => {
    const sentAt = performance.now();
    await request().catch((error) => errors.push(error));
    return performance.now() - sentAt;
  };
  const requests = [timed()];
  const timer = setInterval(() => requests.push(timed()), PROBE_INTERVAL_MS);
  await delay(ms);
  clearInterval(timer);
  const latenciesMs = (await Promise.all(requests)).sort((a, b) => a - b);
  return { latenciesMs, slowestMs: Math.max(...latenciesMs), errors };
}
