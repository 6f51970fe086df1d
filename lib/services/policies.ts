import {
  CALL_TIMEOUT_MS,
  ClusterError,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type JsonObject,
  LEADER_WAIT_MS,
  type NodeId,
  OPERATE_NEEDS,
  type Ports,
  RESERVED_TAG_PREFIX,
  retry,
  SERVICE_NAME_CHARACTERS,
  Signal,
} from "../core/mod.ts";
import type { Leadership } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { Part, SystemServices } from "../part/mod.ts";
import { isSystemService } from "../rpc/mod.ts";
import type { AgreedTable, KeyMirror, SharedState } from "../state/mod.ts";
import type { ReplicatedTable } from "../state/store/mod.ts";
import type { EventSink } from "../wire/mod.ts";
import { POLICY_PREFIX, POLICY_TABLE, type PolicyCommand } from "./policy_table.ts";
import { checkPolicy, readPolicy, type ServicePolicy } from "./routing/mod.ts";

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
/** The same at the master, for members that were asked. */
const LEADER_SERVICE = "muster.policies";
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

/** How services are called in this cluster, as this node heard last. */
export class Policies implements Part {
  readonly name = "policies";
  readonly services: SystemServices = {
    [POLICY_SERVICE]: {
      from: "anyone",
      needs: () => OPERATE_NEEDS,
      serve: (body) => this.#serve(body),
    },
    [LEADER_SERVICE]: { from: "member", serve: (body) => this.#propose(commandOf(body)) },
  };
  /** Told of all policies whenever one has changed. */
  readonly onChange: Signal<[policies: PoliciesByService]> = new Signal();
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
  ) {
    this.#node = node;
    this.#membership = membership;
    this.#consensus = consensus;
    this.#state = state;
    this.#table = state.table(POLICY_TABLE);
    this.#mirror = state.mirror(POLICY_PREFIX);
    this.#mirror.onChange.subscribe((keys) => this.#read(keys));
    consensus.onLeading.subscribe(() => this.#announce());
    membership.onChange.subscribe(({ member }) => this.#hear(member.tags));
  }

  joined(): void {
    for (const { tags } of this.#membership.members()) this.#hear(tags);
    // Behind what the node does to become ready: until then nobody calls through it.
    const { clock } = this.#node.ports;
    clock.setTimer(0, () => void this.#mirror.start());
  }

  stop(): void {
    this.#mirror.stop();
  }

  status(): JsonObject {
    return { known: this.#count, malformed: [...this.#malformed.keys()] };
  }

  /** What is wrong is said here, and not by a master that may be of another version. */
  async #serve(body: Json): Promise<Json> {
    const command = commandOf(body);
    if (command.type === "policies-set") checkPolicy(command.policy);
    return await this.#state.leaderCalls.call(LEADER_SERVICE, body, CALL_TIMEOUT_MS);
  }

  /** A voter that has just come takes a moment to say which tables it knows. */
  async #propose(command: PolicyCommand): Promise<Json> {
    const { clock } = this.#node.ports;
    const propose = () => this.#table.propose(command) as Promise<{ changed: boolean }>;
    const { changed } = await retry(clock, propose, {
      pauseMs: RETRY_MS,
      giveUpAt: clock.now() + LEADER_WAIT_MS,
      mayPass: (error) => error instanceof ClusterError && error.code === "NOT_READY",
    });
    return { changed };
  }

  #read(keys: ReadonlyMap<string, Json>): void {
    const policies = new Map<string, ServicePolicy>();
    for (const [key, value] of keys) {
      const service = key.slice(POLICY_PREFIX.length);
      try {
        policies.set(service, readPolicy(value));
        this.#malformed.delete(service);
      } catch (error) {
        this.#warn(service, (error as ClusterError).message);
      }
    }
    for (const service of this.#malformed.keys()) {
      if (!keys.has(POLICY_PREFIX + service)) this.#malformed.delete(service);
    }
    this.#count = policies.size;
    this.onChange.emit(policies);
    this.#announce();
  }

  /** The leader says in its own record when policies changed last: so all hear of it, by gossip. */
  #announce(): void {
    const own = this.#membership.member(this.#node.id);
    const revision = String(this.#mirror.changedAt);
    if (own === undefined || !this.#consensus.isLeading) return;
    if (revision === (own.tags[POLICIES_TAG] ?? "0")) return;
    const tags = { ...own.tags, [POLICIES_TAG]: revision };
    this.#membership.step({ type: "describe", tags });
  }

  #hear({ [POLICIES_TAG]: revision }: Readonly<Record<string, string>>): void {
    if (revision !== undefined && /^\d{1,16}$/.test(revision)) this.#mirror.tell(Number(revision));
  }

  #warn(service: string, fault: string): void {
    if (this.#malformed.get(service) === fault) return;
    this.#malformed.set(service, fault);
    const message = `The policy of "${service}" is ignored: ${fault}`;
    this.#node.events.emit({ event: "warning", code: "BAD_REQUEST", message });
  }
}

/**
 * What a request to change a policy asks for.
 *
 * @throws {ClusterError} `BAD_REQUEST` that says what is wrong.
 */
function commandOf(body: Json): PolicyCommand {
  const { op, service, policy = null } = (isJsonObject(body) ? body : {}) as Record<string, Json>;
  if (op !== "set" && op !== "del") {
    throw new ClusterError("BAD_REQUEST", `"${POLICY_SERVICE}" takes {"op":"set"} or {"op":"del"}`);
  }
  if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || isSystemService(service)) {
    const reason = "A policy needs the name of a non-system service";
    throw new ClusterError("BAD_REQUEST", reason);
  }
  return op === "set"
    ? { type: "policies-set", service, policy }
    : { type: "policies-delete", service };
}

/** The tags of a member without that one, which means nothing to people. */
export function withoutPolicies(tags: Readonly<Record<string, string>>): Record<string, string> {
  const { [POLICIES_TAG]: _policies, ...shown } = tags;
  return shown;
}
