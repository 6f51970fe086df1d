import {
  type Action,
  CALL_TIMEOUT_MS,
  ClusterError,
  isNonEmptyString,
  type Json,
  type JsonObject,
  LEADER_WAIT_MS,
  type NodeId,
  type Ports,
  RESERVED_TAG_PREFIX,
  retry,
  SERVICE_NAME_CHARACTERS,
  Signal,
  sleep,
} from "../../base/core/mod.ts";
import {
  expect,
  openObject,
  reply,
  type RequestIn,
  type TableService,
  tableService,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { Part, SystemServices } from "../../base/part/mod.ts";
import { isSystemService } from "../../base/rpc/mod.ts";
import type { AgreedTable, KeyMirror, SharedState } from "../state/mod.ts";
import type { ReplicatedTable, TableKind } from "../state/store/mod.ts";
import type { EventSink } from "../../base/wire/mod.ts";
import { POLICY_TABLE, type PolicyCommand, ROUTE_TABLE } from "./policy_table.ts";
import { checkPolicy, readPolicy, Route, type ServicePolicy } from "./routing/mod.ts";

/**
 * The tag in which the master announces the revision of the last policy change, so that members
 * without a replica reread them.
 */
export const POLICIES_TAG: string = `${RESERVED_TAG_PREFIX}policies`;
/** Milliseconds between attempts to propose a change. */
const RETRY_MS = 50;

/** Policies by service name. */
export type PoliciesByService = ReadonlyMap<string, ServicePolicy>;

/** What policies need of their node. */
export interface PolicyNode {
  /** The node's id. */
  readonly id: NodeId;
  /** Its clock. */
  readonly ports: Pick<Ports, "clock">;
  /** Receives warnings. */
  readonly events: EventSink;
}

/** Policies or routes. Both are stored, changed and spread in the same way. */
export interface SettingKind<Setting> {
  /** Names the service that changes them, and the field of its request. */
  readonly noun: string;
  /** Its name is also that of the component, of the master's service, and of the tag. */
  readonly table: TableKind;
  /** The rights that a member needs for a change in a secured cluster. Default: none. */
  readonly memberRights?: readonly Action[];
  /** Throws `BAD_REQUEST` for one that cannot be set. Default: `read`. */
  check?(value: Json): void;
  /** Reads a stored one, or throws. */
  read(value: Json, service: string): Setting;
}

/** Timeouts, retries and load balancing. */
export const POLICY_KIND: SettingKind<ServicePolicy> = {
  noun: "policy",
  table: POLICY_TABLE,
  check: checkPolicy,
  read: (value) => readPolicy(value),
};

/** Which variant serves a call. */
export const ROUTE_KIND: SettingKind<Route> = {
  noun: "route",
  table: ROUTE_TABLE,
  memberRights: ["operate"],
  read: (value, service) => new Route(service, value),
};

/** This node's current copy of the cluster's policies or routes. */
export class Policies<Setting = ServicePolicy> implements Part {
  readonly name: string;
  readonly services: SystemServices;
  /** Emits all settings whenever one has changed. */
  readonly onChange: Signal<[all: ReadonlyMap<string, Setting>]> = new Signal();
  /**
   * Emits when this node first learns of settings that it has not read. The promise resolves once
   * they are loaded, or after a timeout.
   */
  readonly onLoading: Signal<[loaded: Promise<void>]> = new Signal();
  readonly #existedBeforeRestart: boolean;
  readonly #kind: SettingKind<Setting>;
  readonly #prefix: string;
  readonly #tag: string;
  #loaded: AbortController | undefined;
  readonly #node: PolicyNode;
  readonly #membership: MembershipService;
  readonly #consensus: Leadership;
  readonly #state: SharedState;
  readonly #table: AgreedTable<ReplicatedTable, PolicyCommand>;
  readonly #mirror: KeyMirror;
  /** The last warning for each malformed setting, so that it is not repeated. */
  readonly #malformed = new Map<string, string>();
  #count = 0;

  /**
   * Reads nothing until the node has joined.
   *
   * @param existedBeforeRestart whether this node knew of any settings when it last ran.
   */
  constructor(
    node: PolicyNode,
    membership: MembershipService,
    consensus: Leadership,
    state: SharedState,
    kind: SettingKind<Setting>,
    existedBeforeRestart = false,
  ) {
    this.#existedBeforeRestart = existedBeforeRestart;
    const { noun, table } = this.#kind = kind;
    this.name = table.name;
    this.#prefix = table.livesUnder as string;
    this.#tag = RESERVED_TAG_PREFIX + table.name;
    const forClients = tableService(
      `muster.${noun}`,
      { from: "anyone" },
      changes(noun, ["operate"]),
    );
    const ofMaster = tableService(
      `muster.${table.name}`,
      { from: "member" },
      changes(noun, kind.memberRights ?? []),
    );
    this.services = {
      ...forClients.offer((change) => this.#relay(change, ofMaster)),
      ...ofMaster.offer((change) => this.#propose(commandOf(kind, change))),
    };
    this.#node = node;
    this.#membership = membership;
    this.#consensus = consensus;
    this.#state = state;
    this.#table = state.table(table);
    this.#mirror = state.mirror(this.#prefix);
    this.#mirror.onChange.subscribe((keys) => this.#read(keys));
    consensus.onLeading.subscribe(() => this.#announce());
    membership.onChange.subscribe(({ member }) => this.#hear(member.tags));
  }

  joined(): void {
    // There may be no master to announce them, to this node or to those that join through it.
    if (this.#existedBeforeRestart) this.#setTag("1");
    for (const { tags } of this.#membership.members()) this.#hear(tags);
    // Deferred until the node is ready; it routes no calls before that.
    const { clock } = this.#node.ports;
    clock.setTimer(0, () => void this.#mirror.start());
  }

  stop(): void {
    this.#mirror.stop();
    this.#loaded?.abort();
  }

  status(): JsonObject {
    return { known: this.#count, malformed: [...this.#malformed.keys()] };
  }

  /** Validates locally, because the master may run a different version. */
  async #relay(change: Change, master: TableService<Changes>): Promise<Changed> {
    const command = commandOf(this.#kind, change);
    const { read, check = read } = this.#kind;
    if (command.policy !== undefined) check(command.policy, command.service);
    return await master.call(
      change,
      (service, body) => this.#state.leaderCalls.call(service, body, CALL_TIMEOUT_MS),
    );
  }

  /** Retries `NOT_READY`, since a new voter takes a moment to report which tables it knows. */
  async #propose(command: PolicyCommand): Promise<Changed> {
    const { clock } = this.#node.ports;
    // Keep what would be refused, or deletes nothing, out of the log.
    const refusal = this.#kind.table.commands[command.type]?.parse({ ...command });
    if (refusal !== undefined) throw ClusterError.from(refusal.error);
    if (command.policy === undefined) {
      if (await this.#state.kv.get(this.#prefix + command.service) === undefined) {
        return { changed: false };
      }
    }
    const propose = () => this.#table.propose(command) as Promise<Changed>;
    const { changed } = await retry(clock, propose, {
      pauseMs: RETRY_MS,
      giveUpAt: clock.now() + LEADER_WAIT_MS,
      shouldRetry: (error) => error instanceof ClusterError && error.code === "NOT_READY",
    });
    return { changed };
  }

  #read(keys: ReadonlyMap<string, Json>): void {
    const policies = new Map<string, Setting>();
    for (const [key, value] of keys) {
      const service = key.slice(this.#prefix.length);
      try {
        policies.set(service, this.#kind.read(value, service));
        this.#malformed.delete(service);
      } catch (error) {
        this.#warn(service, (error as ClusterError).message);
      }
    }
    for (const service of this.#malformed.keys()) {
      if (!keys.has(this.#prefix + service)) this.#malformed.delete(service);
    }
    this.#count = policies.size;
    this.onChange.emit(policies);
    if (!this.#mirror.isBehind) this.#loaded?.abort();
    this.#announce();
  }

  /** The leader gossips the revision of the last change in its own record. */
  #announce(): void {
    if (this.#consensus.isLeading) this.#setTag(String(this.#mirror.changedAt));
  }

  #setTag(revision: string): void {
    const own = this.#membership.member(this.#node.id);
    if (own === undefined || revision === (own.tags[this.#tag] ?? "0")) return;
    const tags = { ...own.tags, [this.#tag]: revision };
    this.#membership.step({ type: "describe", tags });
  }

  #hear({ [this.#tag]: revision }: Readonly<Record<string, string>>): void {
    if (revision === undefined || !/^\d{1,16}$/.test(revision)) return;
    this.#mirror.tell(Number(revision));
    if (this.#loaded !== undefined || this.#count > 0 || !this.#mirror.isBehind) return;
    this.#loaded = new AbortController();
    this.onLoading.emit(sleep(this.#node.ports.clock, LEADER_WAIT_MS, this.#loaded.signal));
  }

  #warn(service: string, fault: string): void {
    if (this.#malformed.get(service) === fault) return;
    this.#malformed.set(service, fault);
    const message = `The ${this.#kind.noun} of "${service}" is ignored: ${fault}`;
    this.#node.events.emit({ event: "warning", code: "BAD_REQUEST", message });
  }
}

type Changed = { changed: boolean };
type Changes = ReturnType<typeof changes>;
type Change = RequestIn<Changes>;

/** The operations on a kind of setting. `set` has the new value in the field `noun`. */
function changes(noun: string, rights: readonly Action[]) {
  const service = expect(
    "the name of a non-system service",
    (name) => isNonEmptyString(name, SERVICE_NAME_CHARACTERS) && !isSystemService(name),
  );
  const row = {
    request: openObject({ service }, { [noun]: unchecked<Json>() }),
    reply: reply<Changed>(),
    rights,
  };
  return { set: row, del: row };
}

function commandOf({ noun, table }: SettingKind<unknown>, change: Change): PolicyCommand {
  const { op, service, [noun]: policy = null } = change;
  return op === "set"
    ? { type: `${table.name}-set`, service, policy }
    : { type: `${table.name}-delete`, service };
}

/** A member's tags without the internal ones for policies and routes. */
export function withoutPolicies(tags: Readonly<Record<string, string>>): Record<string, string> {
  const { [POLICIES_TAG]: _policies, [RESERVED_TAG_PREFIX + ROUTE_TABLE.name]: _routes, ...shown } =
    tags;
  return shown;
}
