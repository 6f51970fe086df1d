import { findMember, findOnlyMember, type NodeId } from "../../base/core/mod.ts";
import type { Member } from "./swim/mod.ts";
import { isSystemService } from "../../base/rpc/mod.ts";

/** Whether this node can open a connection to a member for calls. */
function isDialable({ isSelf, isUndialable, isOutOfReach }: Member): boolean {
  return isSelf || !(isUndialable || isOutOfReach);
}

/** The source of a directory's members. */
export interface Members {
  /** All known members, this node included. Reading it throws while the node joins. */
  readonly machine: { members(): readonly Member[] };
}

/** Finds members by name, address, id or service. Results are cached until any member changes. */
export class Directory {
  readonly #membership: Members;
  readonly #offering = new Map<string, NodeId[]>();
  /** Cached results of `find`. */
  readonly #named = new Map<string, Member>();
  readonly #complete: (member: Member) => Member;

  /** `complete` adds the services that a member's record leaves out. */
  constructor(membership: Members, complete = (member: Member): Member => member) {
    this.#complete = complete;
    this.#membership = membership;
  }

  /** Clears the caches after a member has changed. */
  changed(): void {
    this.#offering.clear();
    this.#named.clear();
  }

  /**
   * The alive members that offer a service, or all alive members for a system service. Members that
   * this node cannot dial are left out, unless there are no others.
   */
  offering(service: string): readonly NodeId[] {
    let offering = this.#offering.get(service);
    if (offering === undefined) {
      const all = this.#membership.machine.members()
        .filter((member) => member.state === "alive")
        .map(this.#complete)
        .filter((member) => isSystemService(service) || member.services.includes(service));
      const dialable = all.filter(isDialable);
      offering = (dialable.length > 0 ? dialable : all).map((member) => member.id);
      // Do not cache empty results: callers can invent any number of names.
      if (offering.length > 0) this.#offering.set(service, offering);
    }
    return offering;
  }

  /**
   * Finds a member by id, name, address or id prefix. Of several with one name, it picks the live
   * one, or else the newest.
   *
   * @throws {ClusterError} `UNKNOWN_MEMBER`, or `BAD_REQUEST` if it is ambiguous.
   */
  find(text: string): Member {
    let member = this.#named.get(text);
    if (member === undefined) {
      member = this.#complete(findMember(this.#membership.machine.members(), text));
      this.#named.set(text, member);
    }
    return member;
  }

  /**
   * Like `find`, but refuses any ambiguity. For irreversible requests, such as removing a member.
   *
   * @throws {ClusterError} `UNKNOWN_MEMBER` or `BAD_REQUEST`.
   */
  findOnly(text: string): Member {
    return findOnlyMember(this.#membership.machine.members(), text);
  }
}
