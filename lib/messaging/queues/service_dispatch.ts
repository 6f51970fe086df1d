import {
  ClusterError,
  isNonEmptyString,
  type Millis,
  type NodeId,
  onAbort,
  SERVICE_NAME_CHARACTERS,
  type Timer,
} from "../../base/core/mod.ts";
import { array, expect, reply, singleService } from "../../base/core/shapes/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { Rpc, SystemServices } from "../../base/rpc/mod.ts";
import { RateLimitedWarnings } from "../../base/transport/mod.ts";
import { failedAttempt, type JobWorker, logFailure, type QueueClient } from "./client/mod.ts";
import { MAX_QUEUES, type QueueInfo } from "./protocol/mod.ts";
import type { ServiceRunner } from "./service_runner.ts";

/** Milliseconds between two announcements, which also reach members that have just come. */
const ANNOUNCE_MS = 500;

/** A queue and the service that it calls. */
type Binding = [queue: string, service: string];

const binding = expect<Binding>(
  "an array of [queue, service] pairs",
  (item) =>
    Array.isArray(item) && item.length === 2 &&
    item.every((name) => isNonEmptyString(name, SERVICE_NAME_CHARACTERS)),
);

/** The system service by which the master tells a member which queues feed its services. */
const BINDINGS = singleService("muster.queue-bindings", { from: "voter" }, {
  request: array(binding, MAX_QUEUES),
  reply: reply<void>(),
});

/**
 * Connects queues that have a `to` with their services. The master announces each such queue to the
 * members that offer its service, and each runs an ordinary consumer that calls it locally.
 */
export class ServiceDispatch {
  /** What the master calls. */
  readonly services: SystemServices = BINDINGS.offer((all) => this.#follow(new Map(all)));
  readonly #newRunner: (service: string) => ServiceRunner;
  readonly #node: NodeContext;
  readonly #membership: MembershipService;
  readonly #rpc: Rpc;
  readonly #client: QueueClient;
  readonly #warnings: RateLimitedWarnings;
  /** By queue. */
  readonly #workers = new Map<string, { worker: JobWorker; runner: ServiceRunner }>();

  /** Runs nothing until the master announces a queue. */
  constructor(
    node: NodeContext,
    membership: MembershipService,
    rpc: Rpc,
    client: QueueClient,
    newRunner: (service: string) => ServiceRunner,
  ) {
    this.#newRunner = newRunner;
    this.#node = node;
    this.#membership = membership;
    this.#rpc = rpc;
    this.#client = client;
    this.#warnings = new RateLimitedWarnings(node.ports.clock, node.events);
    rpc.registry.onChange((offered) => this.#retain((_, service) => offered.includes(service)));
  }

  /** On the master: announces the queues periodically, until `signal` is aborted. */
  announce(queues: () => Iterable<Pick<QueueInfo, "name" | "options">>, signal: AbortSignal): void {
    let told: NodeId[] = [];
    let timer: Timer;
    const repeat = (delayMs: Millis): void => {
      timer = this.#node.ports.clock.setTimer(delayMs, () => {
        const byMember = new Map<NodeId, Binding[]>(told.map((member) => [member, []]));
        for (const { name, options: { to } } of queues()) {
          if (to === null) continue;
          for (const member of this.#membership.directory.offering(to)) {
            if (!byMember.has(member)) byMember.set(member, []);
            byMember.get(member)?.push([name, to]);
          }
        }
        told = [...byMember].filter(([, bindings]) => bindings.length > 0).map(([member]) =>
          member
        );
        for (const [member, bindings] of byMember) {
          // A member that misses its last announcement keeps a consumer, which gets no jobs.
          BINDINGS.call(
            bindings,
            (service, body) => this.#rpc.client.call(member, { service, body }),
          ).catch(() => {});
        }
        repeat(ANNOUNCE_MS);
      });
    };
    repeat(0);
    onAbort(signal, () => timer.cancel());
  }

  #follow(bindings: Map<string, string>): void {
    const { registry } = this.#rpc;
    this.#retain((queue, service) => bindings.get(queue) === service);
    if (this.#node.phase !== "member") return;
    for (const [queue, service] of bindings) {
      if (this.#workers.has(queue) || !registry.has(service)) continue;
      const runner = [...this.#workers.values()].find(({ runner }) =>
        runner.service === service
      )?.runner ?? this.#newRunner(service);
      const worker = this.#client.startWorker({
        queue,
        service,
        handler: (job) => runner.run(job),
        concurrency: () => runner.slots(),
        // The next announcement starts another worker if the queue still exists.
        onError: () => {},
        // Workers print their own stacks. Watchers get warnings, and may not read a job's error.
        onFailure: (error, job) =>
          error instanceof ClusterError
            ? this.#warnings.warn("JOB_FAILED", `${failedAttempt(job)}: ${error.code}`)
            : logFailure(error, job),
      });
      this.#workers.set(queue, { worker, runner });
      void worker.stopped.then(() =>
        this.#workers.get(queue)?.worker === worker && this.#workers.delete(queue)
      );
    }
    // The services may have gained workers.
    for (const { worker } of this.#workers.values()) worker.refresh();
  }

  #retain(isWanted: (queue: string, service: string) => boolean): void {
    for (const [queue, { worker, runner }] of this.#workers) {
      if (isWanted(queue, runner.service)) continue;
      this.#workers.delete(queue);
      void worker.close({ timeoutMs: Infinity });
    }
  }
}
