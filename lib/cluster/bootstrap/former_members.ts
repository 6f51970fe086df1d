import {
  isAddress,
  isId,
  isJsonObject,
  isNonEmptyString,
  type JsonObject,
  NAME_CHARACTERS,
  type NodeId,
  setNewest,
} from "../../base/core/mod.ts";
import { keepsNothing } from "../consensus/mod.ts";
import type { JoinAnswerSection, MembershipService } from "../membership/mod.ts";
import { isLive, type MemberEvent } from "../membership/swim/mod.ts";
import { ABSENT_MEMBERS, REMOVED_MEMBERS } from "./limits.ts";

/** A member that may no longer be in the member list. */
export interface FormerMember {
  /** Its id. */
  readonly id: NodeId;
  /** Its last name. */
  readonly name: string;
  /** Its last address, as `host:port`, if that is known. */
  readonly address?: string;
}

/**
 * Remembers members beyond the day for which the member list does: the absent ones so that an
 * operator can still remove them, and the removed ones so that they stay out.
 *
 * Each member stores its own record, and a new member starts with that of the one that admitted it.
 * One member that knows of a removal is enough: it removes the node again if another lets it in.
 */
export class FormerMembers implements JoinAnswerSection {
  readonly #membership: MembershipService;
  /** The oldest first. At most `ABSENT_MEMBERS`. */
  readonly #absent = new Map<NodeId, FormerMember>();
  /** The oldest first. At most `REMOVED_MEMBERS`. */
  readonly #removed = new Map<NodeId, true>();

  /** `kept` is the result of `toJSON` in an earlier run, if any. */
  constructor(membership: MembershipService, kept: unknown) {
    this.#membership = membership;
    this.#read(kept, true);
    membership.onChange.subscribe((event) => this.#note(event));
    membership.addJoinAnswer(this);
  }

  /** The members that are down or have left, and that could return with their data. */
  get absent(): FormerMember[] {
    return [...this.#absent.values()];
  }

  /** Whether an operator removed that node, however long ago. */
  isRemoved(id: NodeId): boolean {
    return this.#removed.has(id) || this.#membership.record(id)?.forced === true;
  }

  /** The record to store; `undefined` if it is empty. */
  toJSON(): JsonObject | undefined {
    if (this.#absent.size + this.#removed.size === 0) return undefined;
    return { absent: this.absent.map((each) => ({ ...each })), removed: [...this.#removed.keys()] };
  }

  /** Passes the record to a new member. */
  joinAnswer(): JsonObject {
    const former = this.toJSON();
    return former === undefined ? {} : { former };
  }

  /** Reads that record. A secured cluster ignores its removals, which any member could invent. */
  readJoinAnswer({ former }: Readonly<Record<string, unknown>>): void {
    this.#read(former, !this.#membership.isSecured);
  }

  #read(given: unknown, isTrusted: boolean): void {
    const { absent, removed } = isJsonObject(given) ? given : {} as JsonObject;
    for (const each of Array.isArray(absent) ? absent : []) {
      const { id, name, address } = isJsonObject(each) ? each : {} as JsonObject;
      if (!isId(id) || !isNonEmptyString(name, NAME_CHARACTERS) || !isAddress(address)) continue;
      if (!this.#removed.has(id)) {
        setNewest(this.#absent, id, { id, name, address }, ABSENT_MEMBERS);
      }
    }
    for (const id of isTrusted && Array.isArray(removed) ? removed : []) {
      if (isId(id)) this.#noteRemoved(id);
    }
  }

  #note({ member: { id, name, address, state, removed, tags } }: MemberEvent): void {
    if (removed) return this.#noteRemoved(id);
    if (this.#removed.has(id)) return this.#membership.step({ type: "remove", node: id });
    // A node without a data directory never counts as absent, since it returns with a new id.
    if (isLive(state) || keepsNothing(tags)) this.#absent.delete(id);
    else setNewest(this.#absent, id, { id, name, address }, ABSENT_MEMBERS);
  }

  #noteRemoved(id: NodeId): void {
    this.#absent.delete(id);
    setNewest(this.#removed, id, true, REMOVED_MEMBERS);
  }
}
