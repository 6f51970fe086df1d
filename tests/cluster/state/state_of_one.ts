import type { ConsensusService, MissingVoters } from "../../../lib/cluster/consensus/mod.ts";
import {
  type Clock,
  ClusterError,
  type Json,
  type JsonObject,
  type NodeId,
  type Ports,
  type Rights,
  SeededRandom,
  Signal,
} from "../../../lib/base/core/mod.ts";
import { type CallTracer, type OutgoingRequest, ServedCall } from "../../../lib/base/rpc/mod.ts";
import { EmbeddedState } from "../../../lib/cluster/state/embedded_state.ts";
import type {
  AskOptions,
  Command,
  OutcomeOf,
  StateEngine,
  StateRequest,
  TableKind,
} from "../../../lib/cluster/state/mod.ts";
import type { StateReplica } from "../../../lib/cluster/state/state_replica.ts";
import { ManualClock } from "../../support/manual_clock.ts";

/** Who leads, as a change of it tells. */
interface View {
  readonly leader: NodeId | undefined;
}

/** A program that asks the node: what it may do, where the cluster is a secured one. */
export interface Asking extends AskOptions {
  readonly principal?: string;
  readonly rights?: Pick<Rights, "allows">;
}

/**
 * The shared state of the node `n1`, whole but for what is below it: who leads is what a test says,
 * and what `n1` proposes while it leads is agreed on at once.
 */
export class StateOfOne<Time extends Clock = ManualClock> {
  readonly state: EmbeddedState;
  readonly clock: Time;
  /** All commands that were agreed on. */
  readonly log: JsonObject[] = [];
  /** Whom the state said to have failed, and whether that does not lead. */
  readonly failures: [node: NodeId, isDenied: boolean][] = [];
  /** What other members are called for. */
  readonly calls: [node: NodeId, request: OutgoingRequest][] = [];
  /** Answers those calls. */
  answer: (node: NodeId, request: OutgoingRequest) => Promise<Json> = () => new Promise(() => {});
  /** Set to turn tracing on. */
  tracer: CallTracer | undefined;
  /** Whether the node has a copy of the state. */
  hasCopy = true;
  /** Whether that copy may be read without asking anybody. */
  isReady = true;
  /** Whether a majority has answered it lately, so that it may read as the master. */
  hasMajority = true;
  leader: NodeId | undefined = "n1";
  readonly #onChange: Signal<[view: View, previous: View]> = new Signal();
  readonly #onLeading: Signal<[isLeading: boolean]> = new Signal();
  readonly #onApplied: Signal = new Signal();
  #copy: StateReplica | undefined;

  constructor(clock: Time, tables: readonly TableKind[] = []) {
    this.clock = clock;
    const ports = { clock, random: new SeededRandom(1) } as unknown as Ports;
    const rpc = { call: (node: NodeId, request: OutgoingRequest) => this.#call(node, request) };
    this.state = new EmbeddedState(
      "n1",
      ports,
      this.#consensus(),
      rpc,
      tables,
      undefined,
      () => this.tracer,
    );
    this.#onLeading.emit(true);
  }

  /** Another leads, or nobody does. */
  lead(leader: NodeId | undefined): void {
    const previous = { leader: this.leader };
    this.leader = leader;
    this.#onLeading.emit(leader === "n1");
    this.#onChange.emit({ leader }, previous);
  }

  /** Has a command agreed on as it is; others may have proposed it. */
  async commit(command: object): Promise<void> {
    await this.#propose(command as Json);
  }

  /** Calls a service of the node as a program does, or as another member. */
  async ask(service: string, body: unknown, by: Asking = {}, from?: NodeId): Promise<Json> {
    const { timeoutMs = 30_000, signal, traceparent, principal, rights } = by;
    const context = new ServedCall(service, from, this.clock.now() + timeoutMs, body);
    Object.assign(context, { traceparent, principal, rights });
    const giveUp = () => context.abandon(new ClusterError("CANCELLED", "The caller gave up"));
    if (signal?.aborted === true) giveUp();
    signal?.addEventListener("abort", giveUp, { once: true });
    const sent = JSON.parse(JSON.stringify(body)) as Json;
    const answer = await this.state.services[service]?.serve(sent, context);
    return JSON.parse(JSON.stringify(answer ?? null)) as Json;
  }

  /** The state as a program has it that asks this node. */
  get engine(): StateEngine {
    const ask = (request: StateRequest, options?: AskOptions): Promise<never> =>
      this.ask("muster.kv", request, options) as Promise<never>;
    return {
      clock: this.clock,
      apply: <C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>> =>
        ask({ op: "apply", command }, options),
      get: ask,
      list: ask,
      watch: ask,
      status: () => ({}),
    };
  }

  async #call(node: NodeId, request: OutgoingRequest): Promise<Json> {
    const { service, body, timeoutMs, signal } = request;
    if (node === "n1") return await this.ask(service, body, { timeoutMs, signal }, "n1");
    this.calls.push([node, request]);
    const { promise: given, reject: giveUp } = Promise.withResolvers<Json>();
    signal?.addEventListener("abort", () => giveUp(new ClusterError("CANCELLED", "given up")));
    return await Promise.race([given, this.answer(node, request)]);
  }

  #checkLeads(): void {
    if (this.leader !== "n1") throw new ClusterError("NOT_MASTER", "another leads");
  }

  #propose(command: Json, table?: string): Promise<unknown> {
    return Promise.try(() => {
      this.#checkLeads();
      const outcome = this.#copy?.apply(this.log.push(command as JsonObject), command, table);
      this.#onApplied.emit();
      return outcome;
    });
  }

  #consensus(): ConsensusService {
    const check = () => {
      if (!this.isReady) throw new ClusterError("NOT_READY", "it has just restarted");
    };
    const read = () =>
      Promise.try(() => {
        this.#checkLeads();
        if (!this.hasMajority) throw new ClusterError("NO_QUORUM", "alone");
      });
    const raft = {
      readiness: Object.defineProperty({ check }, "isReady", { get: () => this.isReady }),
      status: () => ({ term: 3 }),
      read,
      pinBlobs: () => () => {},
      propose: (command: Json, table?: string) => this.#propose(command, table),
    };
    Object.defineProperties(raft, {
      isLeader: { get: () => this.leader === "n1" },
      hasState: { get: () => this.hasCopy },
    });
    const consensus = {
      raft,
      onChange: this.#onChange,
      onLeading: this.#onLeading,
      onApplied: this.#onApplied,
      attach: (copy: StateReplica) => void (this.#copy = copy),
      replicas: () => this.hasCopy ? ["n1"] : ["n2"],
      reportFailure: (node: NodeId, isDenied: boolean) => this.failures.push([node, isDenied]),
      nameOf: (node: NodeId) => `name of ${node}`,
      isMajorityDead: () => false,
      missingVoters: (): MissingVoters => ({ silent: [], left: [] }),
      silentSince: () => [],
      secondCopy: () => undefined,
      paceAdvice: () => undefined,
    };
    Object.defineProperties(consensus, {
      leader: { get: () => this.leader },
      hasCopyHere: { get: () => this.hasCopy },
    });
    return consensus as unknown as ConsensusService;
  }
}

/** A node's state, with what tests use most of it. */
export interface StateAtHand {
  readonly one: StateOfOne;
  readonly clock: ManualClock;
  readonly state: EmbeddedState;
  readonly ask: StateOfOne["ask"];
}

/** The state of a node that leads. A clock that shows 0 would hide what has a wrong sign. */
export function stateOfOne(tables: readonly TableKind[] = []): StateAtHand {
  const clock = new ManualClock();
  clock.time = 10_000;
  const one = new StateOfOne(clock, tables);
  return { one, clock, state: one.state, ask: one.ask.bind(one) };
}
