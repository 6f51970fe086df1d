import { RenewedMap } from "../../../base/core/mod.ts";
import type { CallerDeadline } from "../../../cluster/state/access/mod.ts";
import {
  type Command,
  type CommandError,
  type KeepAlive,
  leaseNotFound,
  leasesOf,
  LOCK_PREFIX,
  lockOf,
  type Outcome,
  type OwnedLease,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames } from "./key_names.ts";
import { KNOWN_SESSIONS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import { sessionExpired } from "./stamped_requests.ts";

const ENCODER = new TextEncoder();
const DECODER = new TextDecoder();

/**
 * Enforces ownership in a secured cluster: a client's leases and sessions are invisible to others.
 *
 * etcd does not know our clients, so the owner is stored in a key attached to the lease. That key
 * is written before the client learns the lease's id, and never changes.
 */
export class LeaseOwners {
  readonly #names: KeyNames;
  readonly #requests: EtcdRequests;
  /** A cache of owners by lease. */
  readonly #known = new RenewedMap<number, string>();

  constructor(names: KeyNames, requests: EtcdRequests) {
    this.#names = names;
    this.#requests = requests;
  }

  /** Runs a command through `apply`, treating leases that its principal does not own as absent. */
  apply(
    command: Command,
    caller: CallerDeadline,
    apply: (command: Command) => Promise<Outcome>,
  ): Promise<Outcome> {
    const { principal } = command;
    return principal === undefined
      ? apply(command)
      : this.#applyFor(principal, command, caller, apply);
  }

  async #applyFor(
    principal: string,
    command: Command,
    caller: CallerDeadline,
    apply: (command: Command) => Promise<Outcome>,
  ): Promise<Outcome> {
    const { session, sequence } = command;
    // A member's session has no owner, and carries its clients' commands too.
    const owner = sequence === undefined ? undefined : await this.#find(session ?? 0, caller);
    if (owner !== undefined && owner !== principal) {
      return this.#failed(sessionExpired(session ?? 0));
    }
    const named = [...namedBy(command)];
    const owners = await Promise.all(named.map((lease) => this.#find(lease, caller)));
    const foreign = new Set(named.filter((_, at) => owners[at] !== principal));
    if (command.type === "keep-alive") return await keepOwn(command, foreign, apply);
    const [lease] = foreign;
    if (lease !== undefined) {
      const isDone = command.type === "lock-release" || command.type === "session-close";
      return isDone
        ? { ok: true, revision: this.#requests.revision, result: { type: "done", changed: false } }
        : this.#failed(leaseNotFound(lease));
    }
    const outcome = await apply(command);
    if (outcome.ok && outcome.result.type === "lease") {
      await this.#record(outcome.result.lease, principal, caller);
    }
    if (outcome.ok && outcome.result.type === "session") {
      await this.#record(outcome.result.session, principal, caller);
    }
    return outcome;
  }

  /** The clients' leases, and the locks that they hold or wait for. */
  async all(caller: CallerDeadline): Promise<OwnedLease[]> {
    const key = this.#names.owner("");
    const claims = this.#names.under(LOCK_PREFIX);
    // `0` follows `/`.
    const rangeEnd = ENCODER.encode(`${this.#names.prefix}l0`);
    const [owned, claimed] = await Promise.all([
      this.#requests.all({ key, rangeEnd }, caller),
      // Not `keysOnly`, with which etcd 3.7 omits the lease.
      this.#requests.all(claims, caller),
    ]);
    const locks = Map.groupBy(claimed, (kv) => kv.lease);
    return owned.map(({ lease, value }) => ({
      lease: Number(lease),
      owner: DECODER.decode(value),
      locks: (locks.get(lease) ?? []).map((kv) => lockOf(this.#names.nameOf(kv.key)) ?? ""),
    }));
  }

  async #record(lease: number, principal: string, caller: CallerDeadline): Promise<void> {
    const put = { key: this.#names.owner(lease), value: ENCODER.encode(principal), lease };
    await this.#requests.ask("put", put, caller);
    this.#keep(lease, principal);
  }

  async #find(lease: number, caller: CallerDeadline): Promise<string | undefined> {
    const known = this.#known.get(lease);
    if (known !== undefined) return known;
    const { kvs: [kv] } = await this.#requests.ask(
      "range",
      { key: this.#names.owner(lease) },
      caller,
    );
    if (kv === undefined) return undefined;
    const owner = DECODER.decode(kv.value);
    this.#keep(lease, owner);
    return owner;
  }

  #keep(lease: number, owner: string): void {
    if (this.#known.size >= KNOWN_SESSIONS) this.#known.clear();
    this.#known.set(lease, owner);
  }

  #failed({ error }: CommandError): Outcome {
    return { ok: false, revision: this.#requests.revision, error };
  }
}

/** The leases and sessions that a command names. */
function namedBy(command: Command): ReadonlySet<number> {
  switch (command.type) {
    case "keep-alive":
      return new Set([...command.leases ?? [], ...command.sessions ?? []]);
    case "session-close":
      return new Set([command.session]);
    default:
      return leasesOf(command);
  }
}

/** Renews the principal's own leases and sessions, and reports the others as lost. */
async function keepOwn(
  command: KeepAlive,
  foreign: ReadonlySet<number>,
  apply: (command: Command) => Promise<Outcome>,
): Promise<Outcome> {
  const isOwn = (id: number) => !foreign.has(id);
  const { leases = [], sessions = [] } = command;
  const own = { leases: leases.filter(isOwn), sessions: sessions.filter(isOwn) };
  const outcome = await apply({ type: "keep-alive", ...own });
  if (!outcome.ok || outcome.result.type !== "keep-alive") return outcome;
  const { lost } = outcome.result;
  const isLost = (id: number) =>
    foreign.has(id) || lost.leases.includes(id) || lost.sessions.includes(id);
  const all = { leases: leases.filter(isLost), sessions: sessions.filter(isLost) };
  return { ...outcome, result: { type: "keep-alive", lost: all } };
}
