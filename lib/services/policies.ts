import {
  CALL_TIMEOUT_MS,
  capabilitiesIn,
  type Capability,
  ClusterError,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type JsonObject,
  LEADER_WAIT_MS,
  type Need,
  NO_NEEDS,
  type NodeId,
  OPERATE_NEEDS,
  type Ports,
  RESERVED_TAG_PREFIX,
  retry,
  SERVICE_NAME_CHARACTERS,
  Signal,
  sleep,
  unsupported,
} from "../core/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { Part, SystemServices } from "../part/mod.ts";
import { isSystemService } from "../rpc/mod.ts";
import type { AgreedTable, KeyMirror, SharedState } from "../state/mod.ts";
import type { ReplicatedTable, TableKind } from "../state/store/mod.ts";
import type { EventSink } from "../wire/mod.ts";
import { POLICY_TABLE, type PolicyCommand, ROUTE_TABLE } from "./policy_table.ts";
import { checkPolicy, readPolicy, Route, type ServicePolicy } from "./routing/mod.ts";
import { isLive } from "../membership/swim/mod.ts";

/**
 * The tag by which the master says at which revision policies changed last: members without a copy
 * of the state then read them anew. A tag, as older members pass tags on.
 */
export const POLICIES_TAG: string = `${RESERVED_TAG_PREFIX}policies`;
/**
 * The service by which policies are changed: `{"op":"set","service","policy"}` or `{"op":"del",
 * "service"}`. They are read as the keys that they are.
 */
export const POLICY_SERVICE = "muster.policy";
/** Milliseconds between two tries to have a policy agreed on. */
const RETRY_MS = 50;

/** Policies by the names of their services. */
export type PoliciesByService = ReadonlyMap<string, ServicePolicy>;

/** What policies need of their node. */
export interface PolicyNode {
  /** Who it is. */
  readonly id: NodeId;
  /** Its clock. */
  readonly ports: Pick<Ports, "clock">;
  /** Whom it warns. */
  readonly events: EventSink;
}

/** Policies or routes. Both are stored, changed and spread in the same way. */
export interface SettingKind<Setting> {
  /** Names the service that changes them, and the field of its request. */
  readonly noun: string;
  /** Its name is also that of the part, of the master's service, and of the tag. */
  readonly table: TableKind;
  /** What every member must support before one is set. */
  readonly requires?: Capability;
  /** What a change takes of a member in a secured cluster. Default: nothing. */
  readonly memberNeeds?: readonly Need[];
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
  requires: "routes",
  memberNeeds: OPERATE_NEEDS,
  read: (value, service) => new Route(service, value),
};

/** How services are called in this cluster, as this node heard last. */
export class Policies<Setting = ServicePolicy> implements Part {
  readonly name: string;
  readonly services: SystemServices;
  /** Told of all of them whenever one has changed. */
  readonly onChange: Signal<[all: ReadonlyMap<string, Setting>]> = new Signal();
  /** This node first hears of some that it has not read; the promise waits a while for them. */
  readonly onLoading: Signal<[loaded: Promise<void>]> = new Signal();
  /** Whether this node knew of some when it last ran. Set before it joins. */
  existedBeforeRestart = false;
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
  /** Those that are malformed, as they were warned of. */
  readonly #malformed = new Map<string, string>();
  #count = 0;

  /** Knows none before the node is a member. */
  constructor(
    node: PolicyNode,
    membership: MembershipService,
    consensus: Leadership,
    state: SharedState,
    kind: SettingKind<Setting>,
  ) {
    const { noun, table } = this.#kind = kind;
    this.name = table.name;
    this.#prefix = table.livesUnder as string;
    this.#tag = RESERVED_TAG_PREFIX + table.name;
    this.services = {
      [`muster.${noun}`]: {
        from: "anyone",
        needs: () => OPERATE_NEEDS,
        serve: (body) => this.#serve(body),
      },
      [`muster.${table.name}`]: {
        from: "member",
        needs: () => kind.memberNeeds ?? NO_NEEDS,
        serve: (body) => this.#propose(commandOf(kind, body)),
      },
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
    if (this.existedBeforeRestart) this.#setTag("1");
    for (const { tags } of this.#membership.members()) this.#hear(tags);
    // Behind what the node does to become ready: until then nobody calls through it.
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

  /** What is wrong is said here, and not by a master that may be of another version. */
  async #serve(body: Json): Promise<Json> {
    const command = commandOf(this.#kind, body);
    const { read, check = read, requires } = this.#kind;
    if (command.policy !== undefined) check(command.policy, command.service);
    if (command.policy !== undefined && requires !== undefined) {
      const older = this.#membership.members().find(({ state, tags, services }) =>
        isLive(state) && !capabilitiesIn(tags, services).includes(requires)
      );
      if (older !== undefined) throw unsupported(requires, `Member ${older.name}`);
    }
    return await this.#state.leaderCalls.call(`muster.${this.name}`, body, CALL_TIMEOUT_MS);
  }

  /** A voter that has just come takes a moment to say which tables it knows. */
  async #propose(command: PolicyCommand): Promise<Json> {
    const { clock } = this.#node.ports;
    // A table's first command ends rollback even if it is refused, or deletes nothing.
    const refusal = this.#kind.table.commands[command.type]?.parse({ ...command });
    if (refusal !== undefined) throw ClusterError.from(refusal.error);
    if (command.policy === undefined) {
      if (await this.#state.kv.get(this.#prefix + command.service) === undefined) {
        return { changed: false };
      }
    }
    const propose = () => this.#table.propose(command) as Promise<{ changed: boolean }>;
    const { changed } = await retry(clock, propose, {
      pauseMs: RETRY_MS,
      giveUpAt: clock.now() + LEADER_WAIT_MS,
      mayPass: (error) => error instanceof ClusterError && error.code === "NOT_READY",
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

  /** The leader says in its own record when policies changed last: so all hear of it, by gossip. */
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

/**
 * What a request to change a policy asks for.
 *
 * @throws {ClusterError} `BAD_REQUEST` that says what is wrong.
 */
function commandOf({ noun, table }: SettingKind<unknown>, body: Json): PolicyCommand {
  const { op, service, [noun]: policy = null } = (isJsonObject(body) ? body : {}) as Record<
    string,
    Json
  >;
  if (op !== "set" && op !== "del") {
    throw new ClusterError("BAD_REQUEST", `"muster.${noun}" takes {"op":"set"} or {"op":"del"}`);
  }
  if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || isSystemService(service)) {
    const reason = `A ${noun} needs the name of a non-system service`;
    throw new ClusterError("BAD_REQUEST", reason);
  }
  return op === "set"
    ? { type: `${table.name}-set`, service, policy }
    : { type: `${table.name}-delete`, service };
}

/** The tags of a member without that one, which means nothing to people. */
export function withoutPolicies(tags: Readonly<Record<string, string>>): Record<string, string> {
  const { [POLICIES_TAG]: _policies, [RESERVED_TAG_PREFIX + ROUTE_TABLE.name]: _routes, ...shown } =
    tags;
  return shown;
}
