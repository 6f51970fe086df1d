import { type ClusterClient, connectTo } from "../../messaging/client/mod.ts";
import { type Handler, HandlerHost } from "../../messaging/client/serving/mod.ts";
import {
  checkCallback,
  checkOptions,
  ClusterError,
  copyToSend,
  isInteger,
  isJsonObject,
  type Json,
  type Message,
  type Millis,
  onAbort,
  plainJson,
  type Ports,
} from "../../base/core/mod.ts";
import { clientPorts } from "../../base/io/mod.ts";
import { type Job, QueueClient } from "../../messaging/queues/client/mod.ts";
import type { QueueEngine } from "../../messaging/queues/protocol/mod.ts";
import type { FakeCluster, HandlerRun, JobRun, JobScenario, Supplied } from "./api.ts";
import { FakeJob } from "./fake_job.ts";
import { checkSize, FAKE_ADDRESS, FakeMember } from "./fake_member.ts";
import { RUN_TIMEOUT_MS } from "./limits.ts";
import { RealClock } from "./real_clock.ts";

/**
 * Makes a stand-in for a cluster, which runs handlers and workflows in this process. It opens no
 * socket and needs no permissions.
 *
 * @param replies what calls get, by service.
 * @returns the fake; close it with `await fake.close()` or `await using`.
 */
export async function fakeCluster(replies: Supplied = {}): Promise<FakeCluster> {
  if (!isJsonObject(replies)) {
    throw new TypeError('Invalid replies: pass them by service name, like { greet: "Hello" }');
  }
  const system = clientPorts(new RealClock());
  const member = new FakeMember(replies, system.ids.next());
  const ports = { ...system, network: member.network() };
  return new InMemoryCluster(ports, member, await connectTo(ports, [FAKE_ADDRESS], RUN_TIMEOUT_MS));
}

class InMemoryCluster implements FakeCluster {
  readonly client: ClusterClient;
  readonly calls: FakeCluster["calls"];
  readonly events: FakeCluster["events"];
  readonly jobs: FakeCluster["jobs"];
  readonly #ports: Ports;
  readonly #member: FakeMember;

  constructor(ports: Ports, member: FakeMember, client: ClusterClient) {
    ({ calls: this.calls, events: this.events, jobs: this.jobs } = member);
    this.client = client;
    this.#ports = ports;
    this.#member = member;
  }

  async runHandler(
    handler: Handler,
    body: unknown = null,
    options: { timeoutMs?: Millis } = {},
  ): Promise<HandlerRun> {
    checkOptions("runHandler", options, { timeoutMs: true });
    const { timeoutMs = RUN_TIMEOUT_MS } = options;
    checkCallback("handler", handler);
    const call = { type: "call", id: 1, service: "test", body: copyToSend(body) };
    const answered = Promise.withResolvers<Message>();
    const host = new HandlerHost(this.#ports.clock, { test: handler }, {
      send: (message) => {
        checkSize(message);
        answered.resolve(copyToSend(message));
      },
      call: ({ service, body, ...options }) => this.client.call(service, body, options),
      lane: () => ({ send() {} }),
    });
    const answer = async (): Promise<HandlerRun> => {
      // The handler's own deadline is later, so that a hang is always reported as one.
      host.receive({ ...call, timeoutMs: timeoutMs + 1_000 });
      const message = await answered.promise;
      const { type, forward, body: result } = message as Message & { body: Json };
      if (type === "error") return { error: ClusterError.from(message) };
      if (typeof forward !== "string") return { result };
      return await this.client.call(forward, result, { timeoutMs })
        .then((result) => ({ result }), (error) => ({ error }));
    };
    return await this.#checked(async () => {
      try {
        return await this.#within(timeoutMs, "handler", answer());
      } finally {
        host.end();
      }
    });
  }

  async runJob<Body>(
    handler: (job: Job<Body>) => unknown,
    body: Body,
    scenario: JobScenario = {},
  ): Promise<JobRun> {
    checkOptions("runJob", scenario, {
      signals: true,
      children: true,
      cancelAt: true,
      attempts: true,
      queue: true,
      key: true,
      group: true,
      timeoutMs: true,
    });
    const { queue = "test", timeoutMs = RUN_TIMEOUT_MS, signals = [] } = scenario;
    if (!Array.isArray(signals) || !signals.every(isSignal)) {
      throw new TypeError('Invalid signals: expected an array like [{ name: "go", afterMs: 10 }]');
    }
    const copy = { ...scenario, signals: copyToSend(signals) };
    const job = new FakeJob(copyToSend(body ?? null) as Json, copy, this.jobs);
    const queues = new QueueClient(this.#ports, engineOf(job));
    return await this.#checked(async () => {
      const worker = queues.queue<Body>(queue).work(handler, { onFailure() {} });
      const ended = Promise.race([job.ended, worker.closed]);
      try {
        const reason = await this.#within(timeoutMs, "job", ended);
        // It may be the child of another job, which must fail too.
        if (reason !== undefined) this.#member.missing.push(reason);
        // A handler may go on after it has settled its job.
        await worker.close({ timeoutMs });
        return job.run;
      } finally {
        queues.stop();
      }
    });
  }

  close(): Promise<void> {
    return this.client.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** What the test has not supplied is the cause of whatever else went wrong. */
  async #checked<T>(run: () => Promise<T>): Promise<T> {
    const before = this.#member.missing.length;
    const outcome = run();
    await Promise.allSettled([outcome]);
    await this.client.flush();
    const missing = this.#member.missing[before];
    if (missing !== undefined) throw new Error(missing);
    return await outcome;
  }

  #within<T>(ms: Millis, what: string, outcome: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const late = `The ${what} has not ended after ${ms} ms; if it is only slow, raise timeoutMs`;
      const timer = this.#ports.clock.setTimer(ms, () => reject(new Error(late)));
      outcome.then(resolve, reject).finally(() => timer.cancel());
    });
  }
}

function isSignal(signal: unknown): boolean {
  return isJsonObject(signal) && typeof signal["name"] === "string" &&
    isInteger(signal["afterMs"] ?? 0, 0);
}

function engineOf(job: FakeJob): QueueEngine {
  return {
    async execute(request, { signal }): Promise<never> {
      const reply = await job.execute(structuredClone(plainJson(request)));
      if (reply !== undefined) return structuredClone(reply) as never;
      return await new Promise((_, reject) => {
        const cancel = () => reject(new ClusterError("CANCELLED", "The request was cancelled"));
        if (signal?.aborted === true) cancel();
        else onAbort(signal, cancel);
      });
    },
  };
}
