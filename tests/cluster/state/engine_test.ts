import {
  ClusterError,
  type JsonObject,
  MachineRunner,
  type NodeId,
  parseAddress,
  sleep,
} from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import type { Node } from "../../../lib/mod.ts";
import { ClientEngine, FailoverClient } from "../../../lib/messaging/client/mod.ts";
import {
  type AnswerTo,
  type Attempt,
  EmbeddedEngine,
  noQuorum,
  type StateRequest,
  type StateRoute,
  type WatchOutcome,
  type WatchRequest,
} from "../../../lib/cluster/state/mod.ts";
import {
  type Command,
  Lessor,
  type LessorInput,
  type Outcome,
  type ProposeExpire,
  PROTOCOL_1_TABLES,
  State,
  Watches,
} from "../../../lib/cluster/state/store/mod.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { engineConformance } from "./engine_conformance.ts";
import { EMBEDDED_LIMITS, type EnginesUnderTest } from "./engines_under_test.ts";
import { LeapingClock } from "../../messaging/etcd/engine/leaping_clock.ts";

/**
 * A way to a copy in this process, which loses the answer to every third command that it has done.
 */
class LossyRoute implements StateRoute {
  readonly isStopped = false;
  readonly isMajorityDead = false;
  readonly leader = "n1";
  readonly clock = new LeapingClock();
  readonly #state = new State();
  readonly #watches = new Watches(this.#state);
  readonly #wakers = new Map<string, () => void>();
  readonly #lessor = new MachineRunner<LessorInput, ProposeExpire>(
    this.clock,
    new Lessor(),
    { type: "tick" },
    ({ command }) => void this.#apply(command),
  );
  #index = 0;
  #lastWatch = 0;

  constructor() {
    this.#lessor.input({ type: "elected", alive: [] });
  }

  replicas(): readonly NodeId[] {
    return ["n1"];
  }

  ask<Request extends StateRequest>(
    _node: NodeId,
    request: Request,
  ): Attempt<AnswerTo<Request>> {
    const { promise, resolve, reject } = Promise.withResolvers<AnswerTo<Request>>();
    const ending = new AbortController();
    const giveUp = () => {
      ending.abort();
      reject(new ClusterError("CANCELLED", "given up"));
    };
    (this.#answer(request, ending) as Promise<AnswerTo<Request>>).then(resolve, reject);
    return { answer: promise, giveUp };
  }

  reportFailure(): void {}

  noLeaderError(cause: unknown): ClusterError {
    return noQuorum({ silent: [], left: [] }, cause);
  }

  status(): JsonObject {
    return { ...this.#state.status() };
  }

  stop(): void {
    this.#lessor.stop();
  }

  async #answer(request: StateRequest, ending: AbortController): Promise<unknown> {
    switch (request.op) {
      case "get":
        return this.#state.get(request.key, request);
      case "list":
        return this.#state.list(request.prefix, request);
      case "watch":
        return await this.#watch(request, ending);
    }
    if (request.op === "apply-all") {
      return { ok: true, outcomes: request.commands.map((command) => this.#execute(command)) };
    }
    return this.#execute(request.command);
  }

  #execute(command: Command): Outcome {
    if (PROTOCOL_1_TABLES.find(command.type)?.rule.proposedBy !== "clients") {
      throw new ClusterError("BAD_REQUEST", "That is the leader's alone");
    }
    const outcome = this.#apply(command);
    const isLost = command.sequence !== undefined && this.#index % 3 === 0;
    if (isLost) throw new ClusterError("UNREACHABLE", "The answer was lost");
    return outcome;
  }

  #apply(command: Command): Outcome {
    const { outcome, events, expiry } = this.#state.apply(++this.#index, command);
    for (const id of this.#watches.feed(events)) this.#wakers.get(id)?.();
    for (const change of expiry) this.#lessor.input(change);
    return outcome;
  }

  async #watch(question: WatchRequest, ending: AbortController): Promise<WatchOutcome> {
    const id = `${++this.#lastWatch}`;
    const added = this.#watches.add(id, question);
    const { revision } = this.#state;
    if (!added.ok) return { ok: false, revision, error: added.error };
    if (!added.isReady) {
      this.#wakers.set(id, () => ending.abort());
      await sleep(this.clock, Math.min(question.waitMs ?? 100, 100), ending.signal);
    }
    const news = this.#watches.take(id);
    this.#watches.remove(id);
    if (news === undefined || !news.ok) throw new ClusterError("SHUTTING_DOWN", "Ask again");
    return { ...news, revision: this.#state.revision };
  }
}

engineConformance("embedded, over a way that loses answers", () => {
  const route = new LossyRoute();
  const engine = new EmbeddedEngine(route.clock, route);
  return Promise.resolve({
    first: engine,
    second: engine,
    limits: EMBEDDED_LIMITS,
    [Symbol.asyncDispose]() {
      route.stop();
      return Promise.resolve(engine.stop());
    },
  });
});

/** Each through a member: what that has is its own embedded engine. */
async function throughMembers(
  cluster: LocalCluster,
  first: Node,
  second: Node,
): Promise<EnginesUnderTest> {
  const ports = systemPorts();
  const connect = (to: Node) => FailoverClient.connect(ports, [parseAddress(to.address)]);
  const clients = [await connect(first), await connect(second)] as const;
  // The checks pass no timeout, which leaves 1 s, and do not number their commands for a retry.
  const timeouts = () => ({ timeoutMs: 60_000, tryMs: 60_000 });
  const [one, other] = clients.map((client) => new ClientEngine(ports.clock, client, timeouts)) as [
    ClientEngine,
    ClientEngine,
  ];
  return {
    first: one,
    second: other,
    limits: EMBEDDED_LIMITS,
    async [Symbol.asyncDispose]() {
      for (const client of clients) await client[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

engineConformance("embedded, of one node", async () => {
  const cluster = new LocalCluster();
  const node = await cluster.found();
  return await throughMembers(cluster, node, node);
});

engineConformance("embedded, of three nodes, at the leader and elsewhere", async () => {
  const cluster = new LocalCluster();
  const [leader, , other] = await cluster.start("a", "b", "c") as [Node, Node, Node];
  return await throughMembers(cluster, leader, other);
});
