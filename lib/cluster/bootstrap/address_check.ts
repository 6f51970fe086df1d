import {
  type Address,
  DIAL_MS,
  formatAddress,
  isNonEmptyString,
  type Message,
  type NodeId,
  parseAddress,
  type Ports,
  type Timer,
} from "../../base/core/mod.ts";
import { askAddress } from "./ask_address.ts";
import { ADDRESS_RECHECK_MS, ADDRESS_SILENCES } from "./limits.ts";
import { isLive } from "../membership/swim/mod.ts";
import {
  type MembershipService,
  undialableMemberText,
  undialableSelfText,
} from "../membership/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { PeerPool } from "../../base/transport/mod.ts";
import type { Leadership } from "../consensus/mod.ts";

/** The result of checking which node listens at an address. */
export interface AddressFinding {
  /** The node found there, if any. */
  node?: NodeId;
  /** The outcome, for messages. */
  reason: string;
  /** Whether the result is definite: a welcome or a refusal, as opposed to a timeout. */
  isCertain: boolean;
}

/**
 * Connects to an address as a client to find out which node listens there.
 *
 * @param dialling receives a handle that cancels the dial. The promise then never settles.
 */
export async function whoListens(
  ports: Ports,
  address: string,
  dialling?: (timer: Timer) => void,
): Promise<AddressFinding> {
  const asked = await askAddress(ports, parseAddress(address), { timeoutMs: DIAL_MS, dialling });
  if ("welcome" in asked) {
    const { id, name } = asked.welcome.node;
    return { node: id, reason: `${name} listens there`, isCertain: true };
  }
  const { failure: { kind, message }, refusal } = asked;
  const node = refusal?.details?.["node"];
  return {
    ...(typeof node === "string" ? { node } : {}),
    reason: message,
    isCertain: kind === "refused" || kind === "rejected",
  };
}

/**
 * Checks that members can be dialled at the addresses that they advertise.
 *
 * The member that admits a node dials it back. If that fails, both warn, and the new node marks its
 * record as undialable, so it gets no vote and no calls. The dial is retried, and the mark is
 * cleared as soon as any member's dial succeeds. A founder is checked by the nodes that it admits.
 *
 *     member ──join──▶ host ──dials the member's address──▶ refused
 *     member ◀──address-check {ok: false, address, reason}── host
 */
export class AddressCheck {
  readonly #context: NodeContext;
  readonly #membership: MembershipService;
  readonly #peers: PeerPool;
  /** Members that failed this node's check and have not passed it since. */
  readonly #failed = new Set<NodeId>();
  /** The dial or retry timer of each check in progress. */
  readonly #underWay = new Map<NodeId, Timer>();
  /** The address at which a member last reached this node. */
  #dialledAt: string | undefined;

  /** Creates the checker. */
  constructor(context: NodeContext, membership: MembershipService, peers: PeerPool) {
    this.#context = context;
    this.#membership = membership;
    this.#peers = peers;
  }

  /**
   * Checks the member that admitted this node. If it was reached at an address other than the
   * advertised one, dials the latter: a container behind a published port knows only its inner
   * address.
   */
  checkHost(node: NodeId, address: string, dialled: Address): void {
    const reachedAt = formatAddress(dialled);
    if (address === reachedAt) this.#tell(node, { ok: true, address });
    else void this.check(node, address, `; it was reached at ${reachedAt}`);
  }

  /**
   * Dials a member at its advertised address, and retries until that succeeds.
   *
   * @param hint text to append to the failure reason.
   */
  async check(node: NodeId, address: string, hint = "", silences = 0): Promise<void> {
    const { ports, events } = this.#context;
    this.#underWay.get(node)?.cancel();
    const found = await whoListens(ports, address, (timer) => this.#underWay.set(node, timer));
    this.#underWay.delete(node);
    const member = this.#membership.member(node);
    const isMeant = member !== undefined && isLive(member.state) && member.address === address;
    if (!isMeant || this.#context.phase !== "member") return void this.#failed.delete(node);
    if (found.node === node) {
      // Report success after a failure, and to an admitting member, which may be an unchecked
      // founder.
      if (this.#failed.delete(node) || hint !== "") this.#tell(node, { ok: true, address });
      return;
    }
    // Tolerate a few timeouts: a machine may stall while it starts.
    const isSure = found.isCertain || silences + 1 >= ADDRESS_SILENCES;
    const reason = found.reason + hint;
    if (isSure && !this.#failed.has(node)) {
      this.#failed.add(node);
      const message = undialableMemberText(member.name, address, reason);
      events.emit({ event: "warning", code: "UNREACHABLE", message });
    }
    // Send it every time, since there may have been no connection last time.
    if (isSure) this.#tell(node, { ok: false, address, reason });
    const again = () => void this.check(node, address, hint, silences + 1);
    this.#underWay.set(node, ports.clock.setTimer(ADDRESS_RECHECK_MS, again));
  }

  /** Cancels all checks. */
  stop(): void {
    for (const timer of this.#underWay.values()) timer.cancel();
    this.#underWay.clear();
  }

  /** Handles an `address-check` message, which reports whether this node could be dialled. */
  receive(message: Message): void {
    const { self, events } = this.#context;
    const membership = this.#membership;
    const { ok, address, reason } = message;
    if (address !== self.address) return;
    if (ok === true) return this.dialled(address);
    if (this.#dialledAt === address || membership.member(self.id)?.isUndialable !== false) return;
    membership.step({ type: "describe", isUndialable: true });
    const why = undialableSelfText(
      self.address,
      isNonEmptyString(reason, 300) ? reason : undefined,
    );
    events.emit({ event: "warning", code: "UNREACHABLE", message: why });
  }

  /** Records that a member reached this node at `address`, and clears the undialable mark. */
  dialled(address = this.#context.self.address): void {
    this.#dialledAt = address;
    // This may be a former address, at which the node still listens.
    if (address !== this.#context.self.address) return;
    const membership = this.#membership;
    if (membership.member(this.#context.id)?.isUndialable !== true) return;
    membership.step({ type: "describe", isUndialable: false });
  }

  #tell(node: NodeId, found: { ok: boolean; address: string; reason?: string }): void {
    // Use the connection that the member opened, since it may not be dialable.
    this.#peers.send(node, "", { type: "address-check", ...found });
  }
}

/**
 * Makes the master check each voter's address once. A voter that restarted from its data directory
 * or moved was not admitted by anyone, so its address has not been checked.
 */
export function checkVoterAddresses(
  context: NodeContext,
  membership: MembershipService,
  consensus: Leadership,
  addressCheck: AddressCheck,
): void {
  /** The address at which each voter was checked during this leadership. */
  const checked = new Map<NodeId, string>();
  const look = () => {
    if (consensus.leader !== context.id || context.phase !== "member") return checked.clear();
    for (const id of consensus.view.voters) {
      const member = membership.member(id);
      if (member?.state !== "alive" || member.isSelf) continue;
      if (checked.get(id) === member.address) continue;
      checked.set(id, member.address);
      void addressCheck.check(id, member.address);
    }
  };
  membership.onChange.subscribe(look);
  consensus.onChange.subscribe(look);
}
