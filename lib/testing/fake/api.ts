import type { ClusterClient } from "../../messaging/client/mod.ts";
import type { Handler } from "../../messaging/client/serving/mod.ts";
import type { ClusterError, Json, Millis } from "../../base/core/mod.ts";
import type { ChildJob, Job } from "../../messaging/queues/client/mod.ts";
import type { JobEffects } from "../../messaging/queues/protocol/mod.ts";

/** Outcomes by name. Each is a value, an `Error` to fail with, or a function of the body. */
export type Supplied = Readonly<Record<string, ((body: Json) => unknown) | Json | object>>;

/** What happens to a job while it runs. */
export interface JobScenario {
  /** Signals, which arrive at the start or `afterMs` of simulated time later. */
  signals?: readonly { name: string; value?: unknown; afterMs?: Millis }[];
  /** The results of children, by queue. A child that fails is dead. */
  children?: Supplied;
  /** Cancels the job when it parks on the sleep, wait, children or retrying step of this name. */
  cancelAt?: string;
  /** Failures after which the job is dead. Default 5. */
  attempts?: number;
  /** The job's queue. Default `test`. */
  queue?: string;
  /** The job's ordering key. */
  key?: string;
  /** The job's group. */
  group?: string;
  /** The real time that all its runs may take. Default 10 s. */
  timeoutMs?: Millis;
}

/** What a job did. */
export interface JobRun {
  /** How it ended. */
  state: "done" | "dead" | "cancelled";
  /** Its result; `null` unless it is done. */
  result: Json;
  /** The error of each failed attempt, with its stack. */
  errors: string[];
  /** How often its handler was called. */
  runs: number;
  /** The steps that have saved a value or an error. `attempts` counts a step's own retries. */
  steps: { name: string; value?: Json; error?: string; attempts?: number }[];
  /** The sleeps that it began. */
  sleeps: { name: string; ms: Millis }[];
  /** The names of the waits that timed out. */
  timeouts: string[];
  /** The children that it enqueued. */
  children: ChildJob[];
  /** The key writes of `job.done(result, { then })`, whose conditions are assumed to hold. */
  keys: NonNullable<JobEffects["keys"]>;
  /** Its log. */
  log: string[];
  /** The simulated time that sleeps, waits and backoffs took. */
  elapsedMs: Millis;
}

/** What the caller of a handler gets. */
export interface HandlerRun {
  /** The reply, unless the call failed. */
  result?: Json;
  /** Why it failed. */
  error?: ClusterError;
}

/** Stands in for a cluster, in memory. */
export interface FakeCluster extends AsyncDisposable {
  /** A client that can call, publish and enqueue. Pass it to the code under test. */
  readonly client: ClusterClient;
  /** The calls and forwards so far. */
  readonly calls: { service: string; body: Json }[];
  /** The events published so far. */
  readonly events: { topic: string; body: Json }[];
  /** The jobs enqueued so far, apart from children. They do not run. */
  readonly jobs: ChildJob[];
  /**
   * Calls a service's handler once.
   *
   * @throws {Error} if it needs something that was not supplied, or outlasts `timeoutMs` (10 s).
   */
  runHandler(
    handler: Handler,
    body?: unknown,
    options?: { timeoutMs?: Millis },
  ): Promise<HandlerRun>;
  /**
   * Runs a job to its end. Its handler runs again after each wait and failure, as in a cluster.
   *
   * @throws {Error} if it needs something that was not supplied, or does not end.
   */
  runJob<Body = Json>(
    handler: (job: Job<Body>) => unknown,
    body: NoInfer<Body>,
    scenario?: JobScenario,
  ): Promise<JobRun>;
  /** Closes the client. */
  close(): Promise<void>;
}
