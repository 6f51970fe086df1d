import { assert } from "@std/assert";
import { ClusterError, type ErrorCode, plainJson } from "../../../../lib/base/core/mod.ts";
import {
  type Job,
  QueueClient,
  type QueueWorker,
  type WorkOptions,
} from "../../../../lib/messaging/queues/client/mod.ts";
import type { QueueCaller } from "../../../../lib/messaging/queues/protocol/mod.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { settle } from "../../../support/settle.ts";

/** A request that the engine has received. */
export interface Call {
  readonly request: Record<string, unknown>;
  readonly caller: QueueCaller;
  reply(value?: object): Promise<void>;
  fail(code: ErrorCode, details?: Record<string, unknown>): Promise<void>;
}

/** The value of a promise, the code of its error, or "pending". It never hangs. */
export async function outcomeOf(promise: Promise<unknown>): Promise<unknown> {
  let outcome: unknown = "pending";
  promise.then((value) => outcome = value, (error) => outcome = error.code ?? error.name);
  await settle();
  return outcome;
}

/** For a promise whose outcome is checked only after it has been rejected. */
export function later<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}

/** A queue client on virtual time, whose requests the test answers one by one. */
export class ScriptedEngine {
  readonly clock = new ManualClock();
  /** The requests that the test has not picked up, and the client has not given up. */
  readonly calls = new Set<Call>();
  readonly client = new QueueClient({ clock: this.clock, ids: { next: () => "id" } }, {
    execute: (request, caller) => this.#receive(plainJson({ ...request }), caller),
  });
  readonly queue = this.client.queue("q");
  /** The codes that workers passed to `onError`. */
  readonly errors: string[] = [];
  /** What workers passed to `onFailure`. */
  readonly failures: unknown[] = [];
  /** Whether it tells new consumers that they may append to checkpoints. */
  appends = false;
  #cursor = 0;

  /** The operations of `calls`. */
  get ops(): unknown[] {
    return Array.from(this.calls, ({ request }) => request["op"]);
  }

  /** Picks up the oldest request of an operation. */
  async next(op: string): Promise<Call> {
    await settle();
    const call = [...this.calls].find(({ request }) => request["op"] === op);
    assert(call, `Expected ${op}, but got [${this.ops}]`);
    this.calls.delete(call);
    return call;
  }

  /** Answers the oldest request of an operation, and returns it. */
  async answer(op: string, reply: object = {}): Promise<Call["request"]> {
    const call = await this.next(op);
    await call.reply({ refused: {}, ...reply });
    return call.request;
  }

  /** Answers a take with jobs, whose tokens are "1", "2" and so on. */
  deliver(count: number, fields: object = {}, runTimeoutMs = 60_000): Promise<Call["request"]> {
    const jobs = Array.from({ length: count }, () => {
      const token = `${++this.#cursor}`;
      return { id: `job-${token}`, token, attempt: 1, body: null, ...fields };
    });
    return this.answer("take", { jobs, cursor: this.#cursor, runTimeoutMs });
  }

  /** Starts a worker and opens its consumer. */
  async work(
    handler: (job: Job) => unknown,
    options: WorkOptions = {},
    leaseMs = 100_000,
  ): Promise<QueueWorker> {
    const worker = this.queue.work(handler, {
      onError: ({ code }) => this.errors.push(code),
      onFailure: (error) => this.failures.push(error),
      ...options,
    });
    await this.answer("open", { consumer: "c", leaseMs, ...this.appends && { appends: true } });
    return worker;
  }

  /** Lets time pass, and fires each timer at its time. */
  async pass(ms: number): Promise<void> {
    const end = this.clock.time + ms;
    do {
      this.clock.advance(Math.max(this.clock.time, Math.min(end, ...this.clock.due)));
      await settle();
    } while (this.clock.time < end);
  }

  #receive(request: Call["request"], caller: QueueCaller): Promise<never> {
    const { promise, resolve, reject } = Promise.withResolvers<never>();
    const call: Call = {
      request,
      caller,
      reply: (value = {}) => (resolve(value as never), settle()),
      fail: (code, details = {}) => (reject(new ClusterError(code, code, { details })), settle()),
    };
    this.calls.add(call);
    caller.signal?.addEventListener("abort", () => {
      this.calls.delete(call);
      void call.fail("CANCELLED");
    });
    return promise;
  }
}
