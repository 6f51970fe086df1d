import {
  isJsonObject,
  type JsonObject,
  type Message,
  type NodeId,
} from "../../../base/core/mod.ts";
import { readMembersView } from "../../../base/wire/mod.ts";
import type { MemberNames } from "./event_text.ts";

/** The cause given for an event that was missed during a failover. */
const SEEN_LATE = "noticed after switching to another member";

/**
 * Merges successive members' watches into one event stream. Events missed during a failover are
 * inferred from the next watch's initial member list.
 */
export class WatchEvents {
  readonly #names: MemberNames;
  /** Each member's last known state; `undefined` before the first watch. */
  #states: Map<NodeId, string> | undefined;
  #master: unknown = null;

  /** `names` learns the members of each watch. */
  constructor(names: MemberNames) {
    this.#names = names;
  }

  /** The events in a watch message. */
  take({ type, id: _id, ...rest }: Message): JsonObject[] {
    if (type === "event") return [this.#hear(rest)];
    return type === "watch" ? this.#begin(rest) : [];
  }

  #begin(answer: JsonObject): JsonObject[] {
    const { members, master, term } = readMembersView(answer);
    const known = this.#states;
    this.#states ??= new Map();
    for (const member of members) this.#names.learn(member);
    const missed = members.filter(({ id, state }) => known?.get(id) !== state).map((member) => {
      const change = known?.has(member.id) === false ? "joined" : member.state;
      return { event: "member", change, member: { ...member }, cause: SEEN_LATE };
    });
    const changed = master === this.#master || master === null
      ? []
      : [{ event: "master", master, term, reason: SEEN_LATE }];
    const events = [...missed, ...changed].map((event) => this.#hear(event));
    // The first member list is the baseline, not a set of changes.
    return known === undefined ? [] : events;
  }

  #hear(event: JsonObject): JsonObject {
    const { member } = event;
    if (isJsonObject(member)) this.#states?.set(String(member["id"]), String(member["state"]));
    if (event["event"] === "master") this.#master = event["master"];
    return event;
  }
}
