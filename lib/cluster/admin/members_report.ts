import {
  type Clock,
  type JsonObject,
  type Millis,
  SERVICES_TAG,
  supersededOf,
} from "../../base/core/mod.ts";
import { type Leadership, shownTags } from "../consensus/mod.ts";
import type { MembershipService } from "../membership/mod.ts";
import type { Member } from "../membership/swim/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import type { MemberRole, MembersView, MemberView } from "../../base/wire/mod.ts";
import { withoutPolicies } from "../services/mod.ts";

/** The public view of the members, with each one's role in consensus. */
export class MembersReport {
  /** Its section of `status`. */
  readonly name = "members";
  readonly #membership: MembershipService;
  readonly #consensus: Leadership;
  readonly #clock: Clock;
  /** When this node learned of the current master, on its monotonic clock. */
  #ledSince: Millis | undefined;
  /** Sources of guests, which are listed but are not members. */
  readonly #guests: Array<() => MemberView[]> = [];

  /** Emits an event for each membership change from now on. */
  constructor(context: NodeContext, membership: MembershipService, consensus: Leadership) {
    this.#membership = membership;
    this.#consensus = consensus;
    this.#clock = context.ports.clock;
    consensus.onChange.subscribe(({ leader }, previous) => {
      if (leader !== previous.leader) this.#ledSince = this.#clock.now();
    });
    membership.onChange.subscribe(({ type: change, member, previous, cause, by }) =>
      context.events.emit({
        event: "member",
        change,
        member: this.view(member),
        ...(previous === undefined ? {} : { previous }),
        cause,
        by,
      })
    );
  }

  /** Dates the current master from the join, unless its election was seen. */
  joined(): void {
    this.#ledSince ??= this.#clock.now();
  }

  /** Adds a source of guests, which are listed after the members. */
  addGuests(guests: () => MemberView[]): void {
    this.#guests.push(guests);
  }

  /** All members and guests, in the order in which they joined. */
  all(): MembersView {
    const known = this.#membership.members();
    const superseded = supersededOf(known);
    const renewed = supersededOf(known, true);
    const members = known
      .toSorted((a, b) => (a.id < b.id ? -1 : 1))
      .map((member) => {
        const view = this.view(member);
        // A voter that is gone still counts, even if another member now has its name.
        const hasVote = view.role === "voter" || view.role === "master";
        const isEarlier = superseded.has(member.id) || (renewed.has(member.id) && !hasVote);
        return isEarlier ? { ...view, superseded: true as const } : view;
      });
    const { leader, stateIn } = this.#consensus;
    const since = leader === undefined ? undefined : this.#ledSince;
    return {
      cluster: this.#membership.cluster ?? null,
      master: leader ?? null,
      term: this.#consensus.view.term,
      ...since === undefined ? {} : {
        masterSince: new Date(this.#membership.wallTimeOf(since)).toISOString(),
      },
      time: new Date(this.#clock.wallTime()).toISOString(),
      ...stateIn === undefined ? {} : { stateIn },
      members: [...members, ...this.#guests.flatMap((guests) => guests())],
    };
  }

  /** Counts by state, without superseded and removed members. */
  status(): Record<MemberView["state"], number> {
    const counts = { alive: 0, suspect: 0, dead: 0, left: 0, guest: 0 };
    for (const { state, superseded, removed } of this.all().members) {
      if (!superseded && !removed) counts[state]++;
    }
    return counts;
  }

  /** The public view of one member. */
  view(member: Member): MemberView {
    const role = this.#consensus.roleOf(member.id);
    return viewMember(member, role, (at) => this.#membership.wallTimeOf(at));
  }

  /** The recorded events that led to a member's present state. */
  historyOf(nodeText: string): JsonObject {
    const { machine, directory } = this.#membership;
    const member = directory.find(nodeText);
    const events = machine.history(member.id).map(({ at, ...event }) => ({
      time: new Date(this.#membership.wallTimeOf(at)).toISOString(),
      ...event,
    }));
    return { member: this.view(member), events };
  }
}

/** The public view of a member. `toWallTime` converts monotonic time to Unix milliseconds. */
export function viewMember(
  member: Member,
  role: MemberRole,
  toWallTime: (at: number) => number,
): MemberView {
  const { [SERVICES_TAG]: _version, ...tags } = member.tags;
  const view: MemberView = {
    id: member.id,
    name: member.name,
    address: member.address,
    state: member.state,
    role,
    tags: withoutPolicies(shownTags(tags)),
    services: [...member.services],
    since: new Date(toWallTime(member.since)).toISOString(),
  };
  if (member.removed) view.removed = true;
  if (member.isUndialable) view.undialable = true;
  if (member.isOutOfReach) view.outOfReach = true;
  if (member.roundTripMs !== undefined) {
    view.roundTripMs = Math.round(member.roundTripMs * 1_000) / 1_000;
  }
  return view;
}
