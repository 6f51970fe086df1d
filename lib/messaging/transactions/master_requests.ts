import { ClusterError } from "../../base/core/mod.ts";
import { withoutHint } from "../queues/mod.ts";
import { errorOf } from "../../cluster/state/access/mod.ts";
import { decisionOf, type Enlistment, transition, type TxRecord } from "./coordinator/mod.ts";
import { type Enlisted, type HostRequest, JOB_ID_PREFIX, type TxCaller } from "./envelopes.ts";
import type { Master } from "./master.ts";
import { CONFIRMED, type EarlyEnlistment } from "./members.ts";
import {
  isAttempt,
  KEPT_TRANSACTIONS,
  OPEN_TRANSACTIONS,
  originOf,
  parseGid,
  tailOf,
  TX_TIMEOUT_MS,
  txAborted,
  type TxOutcome,
  type TxReply,
  type TxRequest,
} from "./protocol/mod.ts";
import { judge, recoverStore } from "./recovery.ts";
import {
  describe,
  describeLingering,
  evidenceOf,
  listTransactions,
  noteLingering,
} from "./reports.ts";

type Request<Op> = Extract<TxRequest | HostRequest, { op: Op }>;

/** Executes a validated request on the master. */
export async function executeOnMaster(
  master: Master,
  request: TxRequest | HostRequest,
  caller: TxCaller,
): Promise<unknown> {
  const { ledger } = master.store;
  switch (request.op) {
    case "begin":
      return await begin(master, request, caller);
    case "enlist":
      return await enlist(master, request);
    case "commit": {
      checkOwner(master.recordOf(request.id), caller);
      const { traceparent } = caller;
      const effects = traceparent === undefined
        ? request.effects
        : { ...request.effects, traceparent };
      master.input({ type: "commit", id: request.id, effects });
      return await master.outcome(request.id);
    }
    case "abort": {
      const { id, reason: message = "it was cancelled" } = request;
      if (caller.isOperator !== true) checkOwner(master.recordOf(id), caller);
      master.input({ type: "refused", id, reason: { code: "CANCELLED", message } });
      return await master.outcome(id);
    }
    case "stage":
      throw new ClusterError("BAD_REQUEST", "A member keeps staged operations until its vote");
    case "list":
      await master.confirm();
      return listTransactions(master, request);
    case "show":
      return describeLingering(master, request.id) ??
        await describe(master, await read(master, request.id));
    case "resolve":
      return await resolve(master, request);
    case "forget": {
      const record = await read(master, request.id);
      if (decisionOf(record) === undefined) throw wrongState(record, "abort or resolve it first");
      await master.apply({ op: "finish", id: record.id });
      return await master.outcome(record.id);
    }
    case "judge":
      await master.confirm();
      return await Promise.all(
        request.branches.map((branch) => judge(master, branch, request.isPrepared)),
      );
    case "confirm": {
      const { gid, services } = request;
      const { id = "", participant = 0, branch } = parseGid(gid) ?? {};
      const [service] = ledger.records.get(id)?.participants[participant]?.services ?? [];
      if (gid === branch && (service === undefined || services.includes(service))) {
        master.input({ type: "tried", id, gid, result: CONFIRMED });
      }
      return null;
    }
    case "recover":
      return await recoverStore(master, request.program, request);
    case "lingering":
      noteLingering(master, request.resource, request.sessions);
      return null;
    case "jobs-committed":
    case "jobs-fingerprint":
      return await master.context.members.askFinisher(request);
    case "obsolete":
      await master.confirm();
      return request.gids.filter((gid) => {
        const id = parseGid(gid)?.id ?? "";
        if (isAttempt(id)) return true;
        const { cluster, epoch } = originOf(id);
        // After a restore, a marker may be the only evidence for a branch that is yet to be found.
        return !ledger.open.has(id) && cluster === master.context.cluster &&
          epoch === master.store.epoch;
      });
  }
}

async function begin(
  master: Master,
  request: Request<"begin">,
  { principal: owner }: TxCaller,
): Promise<TxReply<Request<"begin">>> {
  const { store, context: { cluster, node: { ports: { clock, ids } } } } = master;
  const { timeoutMs = TX_TIMEOUT_MS, idempotencyId, acknowledged = [] } = request;
  for (const id of acknowledged) {
    const record = store.ledger.records.get(id);
    if (record === undefined || record.owner !== owner) continue;
    const isJob = record.key?.startsWith(` ${JOB_ID_PREFIX}`);
    if (isJob || store.ledger.holderOf(record.key) !== record) {
      master.input({ type: "acknowledged", id });
    }
  }
  const key = idempotencyId && `${owner ?? ""} ${idempotencyId}`;
  if (store.ledger.holderOf(key) === undefined) await checkRoom(master, key);
  const id = `${cluster}-${await store.beginEpoch()}-${tailOf(ids.next(), 12)}`;
  const secret = tailOf(ids.next(), 16);
  const startedAt = Math.round(clock.wallTime());
  const fields = { secret, startedAt, timeoutMs, ...owner && { owner }, ...key && { key } };
  const begun = { id, tx: `${id}.${secret}`, finished: false };
  // Only the log can tell whether an idempotency id is free.
  if (request.deferLog && !key) {
    const empty = { id, participants: [], branches: [] };
    const deferred = master.defer({ ...empty, ...fields, state: "active", isDeferred: true });
    if (deferred) return { ...begun, deferred };
  }
  const record = await master.apply({ op: "begin", id, fields });
  if (record.id === id) return begun;
  if (decisionOf(record) === "commit") {
    return { id: record.id, tx: null, finished: master.isComplete(record) };
  }
  if (record.state === "in-doubt") {
    throw new ClusterError(
      "TX_UNKNOWN",
      `An earlier attempt is in doubt: muster tx show ${record.id}`,
    );
  }
  const reason = { code: "CANCELLED", message: "a later attempt has the same idempotency id" };
  await master.apply({ op: "abort", id: record.id, reason });
  return await begin(master, request, { principal: owner });
}

/**
 * Keeps room for the branches that recovery finds. The ledger has one limit for both, and that
 * cannot change: every version must apply a log entry in the same way.
 */
async function checkRoom(master: Master, key: string | undefined): Promise<void> {
  const { store: { ledger }, context: { node: { ports: { clock } } } } = master;
  const hasRoom = ledger.records.size < KEPT_TRANSACTIONS - OPEN_TRANSACTIONS;
  if (hasRoom && clock.now() >= master.reservedUntil) return;
  // The refusal says that nothing with this id has committed, which a deposed master cannot know.
  await master.confirm();
  if (ledger.holderOf(key) === undefined) throw errorOf(ledger.refusal().error);
}

async function enlist(master: Master, request: Request<"enlist">): Promise<Enlisted | null> {
  const { id, secret, service, participant: wanted } = request;
  const indexIn = ({ participants }: TxRecord): number =>
    participants.findIndex(({ services }) => services.includes(service));
  let record = master.recordOf(id) ?? await read(master, id);
  if (record.secret !== secret) {
    throw new ClusterError("FORBIDDEN", 'The call\'s "tx" is not valid');
  }
  if (record.state === "active" && indexIn(record) < 0) {
    if (wanted === undefined) return null;
    record = await master.apply({ op: "enlist", id, participant: wanted });
  }
  if (record.state !== "active") {
    const { reason } = record;
    if (reason === undefined) throw wrongState(record, "it takes no calls");
    throw txAborted(id, { ...reason, message: withoutHint(reason) });
  }
  const participant = indexIn(record);
  const { node, nonce } = record.participants[participant] as Enlistment;
  return { node, nonce, participant, leftMs: record.timeoutMs - master.ageOf(record) };
}

/**
 * Starts to enlist a participant on the master's own node, and predicts the result, so that its
 * call can run while the entry is logged. Such a participant dies with the master anyway; one on
 * another member would outlive the entry, and could lose its number to a parallel call.
 */
export function enlistEarly(
  master: Master,
  request: Request<"enlist">,
): EarlyEnlistment | undefined {
  const { id, secret, participant } = request;
  const before = master.recordOf(id);
  if (before?.secret !== secret || participant === undefined) return undefined;
  const after = transition(before, { op: "enlist", id, participant });
  if (after === before || after.state !== "active" || !master.isPredictable(id)) return undefined;
  const { node, nonce } = participant;
  const leftMs = before.timeoutMs - master.ageOf(before);
  const expected = { node, nonce, participant: before.participants.length, leftMs };
  return { expected, stored: enlist(master, request) };
}

async function resolve(master: Master, { id, decision }: Request<"resolve">): Promise<TxOutcome> {
  let record = await read(master, id);
  if (record.state === "in-doubt") {
    if (decision === "abort") await checkUncommitted(master, record);
    record = await master.apply({ op: "resolve", id, decision });
  }
  if (decisionOf(record) !== decision) throw wrongState(record, "it is not in doubt");
  return await master.outcome(id);
}

async function checkUncommitted(master: Master, record: TxRecord): Promise<void> {
  const { committed: [branch], unread: [resource] } = await evidenceOf(master, record.id);
  if (branch !== undefined) {
    throw wrongState(record, `its branch in "${branch.resource}" has committed, so it must commit`);
  }
  if (resource !== undefined) {
    const fix =
      "start it and a node that has it; if it is gone for good, point its name at an empty database";
    throw wrongState(record, `it may have committed in "${resource}", which is down: ${fix}`);
  }
}

async function read(master: Master, id: string): Promise<TxRecord> {
  await master.confirm();
  const record = master.recordOf(id);
  if (record !== undefined) return record;
  throw new ClusterError(
    "TX_UNKNOWN",
    `Transaction ${id} is not known: an outcome is kept until its initiator has acknowledged it, ` +
      "or for 10 minutes",
  );
}

function checkOwner(record: TxRecord | undefined, { principal }: TxCaller): void {
  if (record === undefined || record.owner === principal) return;
  throw new ClusterError("FORBIDDEN", `Transaction ${record.id} has another owner`);
}

function wrongState({ id, state }: TxRecord, consequence: string): ClusterError {
  return new ClusterError("BAD_REQUEST", `Transaction ${id} is ${state}: ${consequence}`);
}
