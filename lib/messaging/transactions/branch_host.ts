import {
  ClusterError,
  type Json,
  messageOf,
  type NodeId,
  SERVICES_IN_RECORD,
  type Timer,
  utf8Bytes,
} from "../../base/core/mod.ts";
import { BATCH_JOBS } from "../queues/protocol/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import {
  type CallFate,
  initiatorName,
  notTransactional,
  type ParticipantChannel,
  type ParticipantPool,
  type Rpc,
  type ServedCall,
  streamInTransaction,
  type TransactionHost,
} from "../../base/rpc/mod.ts";
import { type AskMaster, type MemberRequest, parseStoreReport } from "./envelopes.ts";
import { control, controlCall, HostedBranch } from "./hosted_branch.ts";
import { type EarlyEnlistment, type EnlistEarly, lossIn } from "./members.ts";
import {
  ALL_STAGED_BYTES,
  branchId,
  type Decision,
  isAttempt,
  nonceOf,
  OPEN_TRANSACTIONS,
  parseGid,
  parseTxToken,
  type PreparedBranch,
  RECOVERY_MS,
  STAGE_PREFIX,
  type StagedEffects,
  TX_BATCH,
  TX_STEP_MS,
  txAborted,
} from "./protocol/mod.ts";

/** Who may finish the branch of a lost participant. */
type StandIn = Pick<Extract<MemberRequest, { op: "tell" }>, "service" | "program">;

/** A branch that a participant's own hooks hold prepared, outside any slot. */
interface Parked {
  readonly channel: ParticipantChannel;
  readonly services: readonly string[];
  /**
   * The participant's error, if it reported the branch as lost. It is kept because another worker
   * that was asked instead would find no branch, and take it for finished.
   */
  loss?: unknown;
}

/** The branches of the participants on one node. */
export class BranchHost implements TransactionHost {
  readonly #node: NodeContext;
  readonly #rpc: Rpc;
  readonly #askMaster: AskMaster;
  readonly #enlistEarly: EnlistEarly;
  /** Where the calls of a transaction to a service go: to a branch here, or to another member. */
  readonly #routes = new Map<string, Promise<HostedBranch | NodeId>>();
  readonly #branches = new Map<string, { branch: HostedBranch; unroute: () => void }>();
  /** By transaction, its first branch here. */
  readonly #firsts = new Map<string, HostedBranch>();
  readonly #parked = new Map<string, Parked>();
  /** The branches that are being ended, so that hooks get one request at a time. */
  readonly #ending = new Set<string>();
  /** The latest branches that hooks have finished, for a new master that asks again. */
  readonly #confirmed = new Set<string>();
  #onIdle: (() => void) | undefined;
  #timer: Timer | undefined;
  #isStopped = false;
  #stagedBytes = 0;

  constructor(node: NodeContext, rpc: Rpc, askMaster: AskMaster, enlistEarly: EnlistEarly) {
    this.#node = node;
    this.#rpc = rpc;
    this.#askMaster = askMaster;
    this.#enlistEarly = enlistEarly;
  }

  async serve(body: Json, context: ServedCall, fate: CallFate): Promise<Json> {
    const { service, tx = "" } = context;
    const { id, secret, callers } = readToken(tx);
    if (isAttempt(id) && context.pipe !== undefined) throw streamInTransaction(service);
    if (isAttempt(id) && (callers.length > 0 || !this.#routes.has(`${id}.${secret} ${service}`))) {
      throw new ClusterError(
        "BAD_REQUEST",
        `A one-phase job cannot call "${service}" in its transaction: pass { tx: null }, or ` +
          "alter the queue with --one-phase none",
      );
    }
    const known = this.#routes.get(`${id}.${secret} ${service}`);
    const pool = known === undefined ? this.#poolOf(service) : undefined;
    // Once enlisted, the transaction cannot turn to the program that replaces this one.
    const stopExpecting = pool?.expect?.(context);
    let route: HostedBranch | NodeId;
    try {
      route = await (known ?? this.#route(id, secret, service, pool));
      if (route instanceof HostedBranch) return await route.call(body, context, fate, callers);
    } finally {
      stopExpecting?.();
    }
    const { deadline, signal, principal, trace, traceparent, tracestate, meta } = context;
    const timeoutMs = Math.max(1, Math.ceil(deadline - this.#node.ports.clock.now()));
    const origin = { principal, trace, traceparent, tracestate, meta };
    return await this.#rpc.client.call(route, {
      service,
      body,
      tx,
      timeoutMs,
      signal,
      fate,
      pipe: context.pipe,
      ...origin,
    });
  }

  async join(tx: string, program: string, worker: ParticipantChannel): Promise<Json> {
    const branch = await this.#branchWithoutCalls(tx, initiatorName(program), program);
    if (branch.slot !== undefined) {
      throw new ClusterError("BAD_REQUEST", `${program} has already joined this transaction`);
    }
    // Its work runs in a call that it already serves, or on a thread of its own.
    branch.slot = { ...worker, concurrency: 1, hasOnePhase: false, release() {} };
    return { branch: branch.id, branchTimeoutMs: Math.ceil(branch.giveUpAt - branch.startedAt) };
  }

  /** Keeps job operations for the vote. They are enlisted, so their loss aborts the transaction. */
  async stage(tx: string, effects: StagedEffects): Promise<null> {
    const branch = await this.#branchWithoutCalls(tx, STAGE_PREFIX + this.#node.id);
    const bytes = utf8Bytes(JSON.stringify(effects));
    if (this.#stagedBytes + bytes > ALL_STAGED_BYTES) {
      throw new ClusterError("OVERLOADED", "Too many jobs wait for their transactions here");
    }
    branch.stage(effects, bytes);
    this.#stagedBytes += bytes;
    return null;
  }

  recover(channel: ParticipantChannel, services: readonly string[], prepared: unknown): void {
    for (const gid of Array.isArray(prepared) ? prepared : []) {
      const isBranch = typeof gid === "string" && parseGid(gid)?.branch === gid;
      if (isBranch) this.#park(gid, { channel, services });
    }
  }

  async recoverStore(program: string, report: Json): Promise<Json> {
    return await this.#askMaster({ op: "recover", program, ...parseStoreReport(report) });
  }

  /** Hosts the branch of a one-phase job, which no master knows, while `work` runs. */
  async during<T>(
    tx: string,
    service: string,
    branch: HostedBranch,
    work: () => Promise<T>,
  ): Promise<T> {
    const key = `${tx} ${service}`;
    this.#routes.set(key, Promise.resolve(branch));
    this.#branches.set(branch.id, { branch, unroute: () => this.#unroute([key]) });
    this.#scheduleReview();
    try {
      return await work();
    } finally {
      await this.#end(branch.id, "abort").catch(() => {});
    }
  }

  /** A branch's vote. */
  prepare(gid: string): Promise<PreparedBranch[]> {
    return this.#voter(gid).prepare();
  }

  /** The vote of a branch of job operations. */
  async staged(gid: string): Promise<StagedEffects[]> {
    const branch = this.#voter(gid);
    await branch.prepare();
    return branch.staged;
  }

  #voter(gid: string): HostedBranch {
    const hosted = this.#branches.get(gid);
    if (hosted !== undefined) return hosted.branch;
    throw new ClusterError("TX_ABORTED", "it has timed out or restarted");
  }

  /** Resolves when the branch's participant, or else a stand-in, has confirmed a decision. */
  async tell(gid: string, decision: Decision, { service, program }: StandIn = {}): Promise<void> {
    if (this.#branches.has(gid)) return await this.#end(gid, decision);
    if (this.#confirmed.has(gid)) return;
    const loss = this.#parked.get(gid)?.loss;
    if (loss !== undefined) throw loss;
    await this.#exclusively(gid, async () => {
      const { clock } = this.#node.ports;
      const { registry } = this.#rpc;
      const pool = program === undefined
        ? registry.participantsOf(service ?? "")
        : registry.programPools.get(program);
      if (pool?.isLocal !== true) {
        throw new ClusterError("UNAVAILABLE", "its participant has not confirmed it");
      }
      const slot = await pool.reserve(controlCall(clock), clock.now() + 3 * TX_STEP_MS);
      try {
        await control(clock, slot, { op: decision, branch: gid });
      } catch (error) {
        const services = this.#parked.get(gid)?.services ?? pool.services;
        if (lossIn(error)) this.#park(gid, { channel: slot, services, loss: error });
        throw error;
      } finally {
        slot.release();
      }
      this.#confirm(gid);
    });
  }

  /** Resolves when no branch is open here; `undefined` if none is. */
  drain(): Promise<void> | undefined {
    return this.#routes.size === 0 ? undefined : new Promise((resolve) => this.#onIdle = resolve);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    for (const { branch } of this.#branches.values()) this.#giveUp(branch);
  }

  #poolOf(service: string): ParticipantPool | undefined {
    return this.#node.phase === "member" ? this.#rpc.registry.participantsOf(service) : undefined;
  }

  async #branchWithoutCalls(tx: string, name: string, program?: string): Promise<HostedBranch> {
    const { id, secret } = readToken(tx);
    if (isAttempt(id)) {
      const reason = "A one-phase job cannot use queues: alter its queue with --one-phase none";
      throw new ClusterError("NOT_SUPPORTED", reason, { details: { capability: "transactions" } });
    }
    const reserve = () => Promise.reject(notTransactional(name));
    const pool = { services: [name], isLocal: false, reserve, ...program && { program } };
    const route = await (this.#routes.get(`${id}.${secret} ${name}`) ??
      this.#route(id, secret, name, pool));
    if (!(route instanceof HostedBranch)) {
      throw new ClusterError("BAD_REQUEST", `"${name}" is on another member`);
    }
    await route.enlistment;
    return route;
  }

  #route(
    id: string,
    secret: string,
    service: string,
    pool: ParticipantPool | undefined,
  ): Promise<HostedBranch | NodeId> {
    const services = [...new Set([service, ...pool?.services ?? []])]
      .filter((name) => !this.#routes.has(`${id}.${secret} ${name}`));
    const keys = services.map((name) => `${id}.${secret} ${name}`);
    const unroute = (): void => this.#unroute(keys);
    const route = this.#enlist({ id, secret }, services, pool, unroute);
    for (const key of keys) this.#routes.set(key, route);
    route.then((found) => found instanceof HostedBranch || unroute(), unroute);
    return route;
  }

  #unroute(keys: readonly string[]): void {
    for (const key of keys) this.#routes.delete(key);
    if (this.#routes.size === 0) this.#onIdle?.();
  }

  async #enlist(
    token: { id: string; secret: string },
    services: string[],
    pool: ParticipantPool | undefined,
    unroute: () => void,
  ): Promise<HostedBranch | NodeId> {
    const { id: node, ports: { clock, ids } } = this.#node;
    const [service = ""] = services;
    const nonce = nonceOf(ids.next(), pool?.program);
    // The log would grow by every name. Calls of the others stick to it if they reach this node.
    const listed = services.slice(0, SERVICES_IN_RECORD);
    // Another program with the service would confirm a branch that it has never seen.
    const isLocal = pool?.isLocal === true && pool.program === undefined;
    const participant = pool && { node, services: listed, nonce, isLocal };
    const request = { op: "enlist", ...token, service, participant } as const;
    // A call may start before its enlistment is logged only if the transaction has an earlier open
    // branch here, which votes to abort if that log entry is lost.
    const first = this.#firsts.get(token.id);
    const early = first?.isOpen ? this.#enlistEarly(request) : undefined;
    const enlistment = early && first?.vouchFor(service, checkStored(token.id, early));
    const found = early?.expected ?? await this.#askMaster(request);
    if (found === null) throw this.#refusal(service);
    if (found.node !== node) return found.node;
    const gid = branchId(token.id, found.participant);
    if (found.nonce !== nonce || pool === undefined || this.#branches.has(gid)) {
      throw txAborted(token.id, {
        code: "VOTED_NO",
        message: `"${service}" lost its earlier work`,
      });
    }
    const branch = new HostedBranch(
      clock,
      gid,
      pool,
      found.leftMs,
      () => this.#askMaster({ op: "enlist", ...token, service, participant: undefined }),
    );
    this.#branches.set(gid, { branch, unroute });
    if (!this.#firsts.has(token.id)) this.#firsts.set(token.id, branch);
    branch.enlistment = enlistment;
    enlistment?.catch(() => this.#giveUp(branch));
    this.#scheduleReview();
    return branch;
  }

  #refusal(service: string): ClusterError {
    const { phase, self: { name } } = this.#node;
    if (phase !== "member") {
      return new ClusterError("SHUTTING_DOWN", `${name} is leaving the cluster`);
    }
    return this.#rpc.registry.has(service)
      ? notTransactional(service)
      : new ClusterError("UNKNOWN_SERVICE", `${name} offers no service "${service}"`);
  }

  /** Work that has not voted may be rolled back alone; prepared work must wait for the decision. */
  #giveUp({ id, prepared }: HostedBranch): void {
    this.#end(id, prepared === undefined ? "abort" : "release").catch(() => {});
  }

  async #end(gid: string, op: Decision | "release"): Promise<void> {
    const hosted = this.#branches.get(gid);
    if (hosted === undefined) return;
    const { branch, unroute } = hosted;
    this.#branches.delete(gid);
    if (this.#firsts.get(branch.transaction) === branch) this.#firsts.delete(branch.transaction);
    this.#stagedBytes -= branch.stagedBytes;
    const { prepared, slot, pool: { services } } = branch;
    const hasHooks = prepared?.some(({ resource }) => resource === null) === true;
    const park = (): void => {
      if (slot && !this.#parked.has(gid)) this.#park(gid, { channel: slot, services });
    };
    if (hasHooks) park();
    await this.#exclusively(gid, async () => {
      await branch.end(op).finally(unroute).catch((error) => {
        if (op === "abort") park();
        const parked = this.#parked.get(gid);
        if (parked !== undefined && lossIn(error)) parked.loss = error;
        throw error;
      });
      if (hasHooks && op !== "release") this.#confirm(gid);
    });
  }

  async #exclusively(gid: string, request: () => Promise<void>): Promise<void> {
    if (this.#ending.has(gid)) throw new ClusterError("UNAVAILABLE", "its participant is at work");
    this.#ending.add(gid);
    await request().finally(() => this.#ending.delete(gid));
  }

  #park(gid: string, parked: Parked): void {
    if (this.#parked.size < OPEN_TRANSACTIONS) this.#parked.set(gid, parked);
    this.#scheduleReview();
  }

  #confirm(gid: string): void {
    this.#parked.delete(gid);
    this.#confirmed.add(gid);
    const [oldest = ""] = this.#confirmed;
    if (this.#confirmed.size > OPEN_TRANSACTIONS) this.#confirmed.delete(oldest);
  }

  #scheduleReview(): void {
    if (this.#isStopped || this.#branches.size + this.#parked.size === 0) return;
    this.#timer ??= this.#node.ports.clock.setTimer(RECOVERY_MS, () => {
      this.#timer = undefined;
      this.#review();
      this.#scheduleReview();
    });
  }

  /** Asks for decisions that the master could not deliver. */
  #review(): void {
    const now = this.#node.ports.clock.now();
    const waiting: string[] = [];
    for (const { branch } of this.#branches.values()) {
      if (now >= branch.giveUpAt) this.#giveUp(branch);
      else if (now >= branch.startedAt + RECOVERY_MS) waiting.push(branch.id);
    }
    this.#judge(waiting, false, (gid, decision) => this.#end(gid, decision));
    this.#judge([...this.#parked.keys()], true, (gid, decision) => this.#unpark(gid, decision));
  }

  #judge(
    gids: string[],
    isPrepared: boolean,
    act: (gid: string, decision: Decision) => Promise<void>,
  ): void {
    while (gids.length > 0) {
      const branches = gids.splice(0, TX_BATCH).map((gid) => ({ gid, resource: null }));
      this.#askMaster({ op: "judge", branches, isPrepared }).then((verdicts) => {
        for (const [index, { gid }] of branches.entries()) {
          const verdict = verdicts[index];
          if (verdict === "commit" || verdict === "abort") act(gid, verdict).catch(() => {});
          else if (verdict === "foreign") this.#parked.delete(gid);
        }
      }, () => {});
    }
  }

  async #unpark(gid: string, op: Decision): Promise<void> {
    const parked = this.#parked.get(gid);
    if (parked === undefined || this.#branches.has(gid)) return;
    await this.#exclusively(gid, async () => {
      try {
        await control(this.#node.ports.clock, parked.channel, { op, branch: gid });
        for (let at = 0; at < parked.services.length; at += BATCH_JOBS) {
          const services = parked.services.slice(at, at + BATCH_JOBS);
          await this.#askMaster({ op: "confirm", gid, services });
        }
      } catch (error) {
        if (lossIn(error)) parked.loss = error;
        // A lost participant lists the branch again when it restarts.
        if (ClusterError.from(error).code !== "WORKER_LOST") return;
      }
      if (this.#parked.get(gid) === parked) this.#parked.delete(gid);
    });
  }
}

/** Rejects unless the log gets a participant under its predicted number. */
async function checkStored(id: string, { expected, stored }: EarlyEnlistment): Promise<void> {
  const failure = (reason: string): ClusterError =>
    txAborted(id, { code: "VOTED_NO", message: `a participant was not enlisted: ${reason}` });
  const found = await stored.catch((error) => Promise.reject(failure(messageOf(error))));
  if (found?.nonce === expected.nonce && found.participant === expected.participant) return;
  throw failure("the master changed");
}

function readToken(tx: string): NonNullable<ReturnType<typeof parseTxToken>> {
  const token = parseTxToken(tx);
  if (token === undefined) throw new ClusterError("BAD_REQUEST", 'The call\'s "tx" is malformed');
  return token;
}
