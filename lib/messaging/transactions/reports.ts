import { fitPage, formatAge, type Metric } from "../../base/core/mod.ts";
import { finished, type TxRecord } from "./coordinator/mod.ts";
import { type Master, needsOperator } from "./master.ts";
import type { Lingering } from "./envelopes.ts";
import {
  branchId,
  LINGERING_MS,
  parseGid,
  type PreparedBranch,
  TX_BATCH,
  type TxDetails,
  type TxOperations,
  type TxSummary,
} from "./protocol/mod.ts";

/** What the markers in the databases say of a transaction. */
interface Evidence {
  readonly committed: PreparedBranch[];
  /** The resources that could not be read. */
  readonly unread: string[];
}

/** The oldest unfinished transactions. */
export function listTransactions(
  master: Master,
  { inDoubt = false, resource }: TxOperations["list"][0],
): TxOperations["list"][1] {
  const all = unfinished(master).filter((summary) => !inDoubt || needsOperator(summary))
    .filter(({ resources }) => resource === undefined || resources.includes(resource))
    .sort((a, b) => b.ageMs - a.ageMs);
  return { transactions: fitPage(all.slice(0, TX_BATCH)), total: all.length };
}

/** A transaction with what it waits for, and what to do about it. */
export async function describe(master: Master, stored: TxRecord): Promise<TxDetails> {
  const record = master.isComplete(stored) ? finished(stored) : stored;
  const { id, state, reason = null } = record;
  const evidence = state === "in-doubt" ? await evidenceOf(master, id) : undefined;
  const participants = record.participants.map(({ node, services: [service = ""] }) => ({
    service,
    member: master.context.members.nameOf(node),
  }));
  const branches = [
    ...await Promise.all(record.branches.map(async (branch) => ({
      gid: branch.gid,
      resource: branch.resource,
      status: evidence === undefined
        ? master.coordinator.obstacle(id, branch.gid) ?? "finished"
        : !record.wasCommitting || await master.context.members.isPrepared(branch)
        ? "prepared"
        : "not seen prepared",
    }))),
    ...evidence?.committed.map((branch) => ({ ...branch, status: "committed" })) ?? [],
  ];
  const [waitingFor, advice] = evidence
    ? [
      "an operator: a restore or forced cluster may have lost its decision",
      verdictFrom(record, evidence),
    ]
    : guidance(master, record);
  return { ...summarize(master, record), participants, branches, reason, waitingFor, advice };
}

/** Keeps a node's report of the sessions that it could not end in a resource. */
export function noteLingering(master: Master, resource: string, reported: Lingering[]): void {
  const now = master.context.node.ports.clock.now();
  const known = new Map(master.lingering.get(resource)?.sessions.map((each) => [each.gid, each]));
  for (const [name, { until }] of master.lingering) if (until < now) master.lingering.delete(name);
  const sessions = reported.slice(0, TX_BATCH)
    .map((each) => ({ ...each, since: known.get(each.gid)?.since ?? now }));
  master.lingering.set(resource, { until: now + LINGERING_MS, sessions });
}

/** An aborted transaction that still has database sessions; `undefined` for any other. */
export function describeLingering(master: Master, id: string): TxDetails | undefined {
  const found = lingeringOf(master).get(id);
  return found && {
    ...found.summary,
    participants: [],
    branches: found.branches,
    reason: master.store.ledger.records.get(id)?.reason ?? null,
    waitingFor: found.summary.resources.map((name) => `"${name}"`).join(", "),
    advice:
      "It is aborted, but may still hold locks. Muster keeps trying: see the status of each branch",
  };
}

/** Looks for a transaction's markers in every resource. */
export async function evidenceOf(
  { store, context: { members } }: Master,
  id: string,
): Promise<Evidence> {
  const evidence: Evidence = { committed: [], unread: [] };
  const resources = new Set([...members.finishers.keys(), ...store.ledger.resources]);
  await Promise.all(Array.from(resources, async (resource) => {
    try {
      const request = { op: "committed", gid: branchId(id, 0), resource } as const;
      const gids = await members.askFinisher(request);
      evidence.committed.push(...gids.map((gid) => ({ gid, resource })));
    } catch {
      evidence.unread.push(resource);
    }
  }));
  return evidence;
}

/** The number of unfinished transactions in each state, and the age of the oldest. */
export function* transactionGauges(master: Master): Iterable<Metric> {
  const all = unfinished(master);
  for (const state of ["active", "committing", "aborting", "in-doubt", "hazard"]) {
    const ages = all.filter((each) => each.state === state).map(({ ageMs }) => ageMs);
    yield ["muster_transactions", ages.length, { state }];
    yield ["muster_transaction_oldest_age_seconds", Math.max(0, ...ages) / 1_000, { state }];
  }
}

/** The transactions that the ledger has finished, but a database has not. */
function lingeringOf(
  master: Master,
): Map<string, { summary: TxSummary } & Pick<TxDetails, "branches">> {
  const { store: { ledger }, context: { node: { ports: { clock } } } } = master;
  const found: ReturnType<typeof lingeringOf> = new Map();
  for (const [resource, { until, sessions }] of master.lingering) {
    for (const { gid, detail, since } of until < clock.now() ? [] : sessions) {
      const id = parseGid(gid)?.id as string;
      const record = ledger.records.get(id);
      if (record !== undefined && record.state !== "aborted") continue;
      const ageMs = record ? master.ageOf(record) : Math.round(clock.now() - since);
      const { summary, branches } = found.get(id) ?? {
        summary: {
          id,
          state: "aborting",
          ageMs,
          owner: record?.owner ?? null,
          resources: [],
        } as TxSummary,
        branches: [] as TxDetails["branches"],
      };
      if (!summary.resources.includes(resource)) summary.resources.push(resource);
      branches.push({ gid, resource, status: detail });
      found.set(id, { summary, branches });
    }
  }
  return found;
}

function unfinished(master: Master): TxSummary[] {
  return [
    ...Array.from(master.open, (id) => master.recordOf(id) as TxRecord)
      .filter((record) => !master.isComplete(record)).map((record) => summarize(master, record)),
    ...Array.from(lingeringOf(master).values(), ({ summary }) => summary),
  ];
}

function summarize(master: Master, record: TxRecord): TxSummary {
  const { id, state, owner = null, branches } = record;
  const resources = [...new Set(branches.flatMap(({ resource }) => resource ?? []))];
  return { id, state, ageMs: master.ageOf(record), owner, resources };
}

function guidance(master: Master, record: TxRecord): [waitingFor: string, advice: string] {
  const { id, state, participants, branches, timeoutMs } = record;
  if (state === "committed" || state === "aborted") return ["nothing", "Nothing: it is finished"];
  if (state === "active") {
    const voters = Array.from(
      master.coordinator.awaitedVotes(id) ?? [],
      (index) => participants[index]?.services[0],
    );
    const left = formatAge(Math.max(0, timeoutMs - master.ageOf(record)));
    return [
      voters.length > 0 ? `the vote of ${voters.join(", ")}` : "its initiator to commit or abort",
      `It times out in ${left}. To end it now: muster tx abort ${id}`,
    ];
  }
  const names = branches.filter(({ gid }) => master.coordinator.obstacle(id, gid) !== undefined)
    .map(({ gid, resource }) => resource === null ? `the participant of ${gid}` : `"${resource}"`);
  return [
    names.join(", ") || "its participants",
    state === "hazard"
      ? "A database lost a prepared branch. Muster commits it if it reappears: check the resource's " +
        `URL, and restart MariaDB. Otherwise repair the data, then: muster tx forget ${id}`
      : "Bring back what it waits for; Muster keeps trying. If that is gone for good: " +
        `muster tx forget ${id}`,
  ];
}

function verdictFrom({ id, wasCommitting }: TxRecord, { committed, unread }: Evidence): string {
  const resolve = `muster tx resolve ${id}`;
  if (committed.length > 0) return `A branch has committed, so the rest must: ${resolve} commit`;
  if (unread.length > 0) {
    return `Bring back ${unread.join(", ")} first: it may have committed there`;
  }
  if (wasCommitting) {
    return "Its commit was logged, but may have been overruled. Check the data of each branch that " +
      `is not seen prepared. If one was rolled back: ${resolve} rollback, and undo its key writes ` +
      `and job operations. Otherwise: ${resolve} commit`;
  }
  return "No running resource has a committed branch. If the application saw it commit: " +
    `${resolve} commit. Otherwise: ${resolve} rollback`;
}
