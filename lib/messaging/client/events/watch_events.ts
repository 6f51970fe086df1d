import {
  isJsonObject,
  type JsonObject,
  type Message,
  type NodeId,
} from "../../../base/core/mod.ts";
import { readMembersView } from "../../../base/wire/mod.ts";
import type { MemberNames } from "./event_text.ts";

/** The cause given for an event that was missed while the client switched members. */
const SEEN_LATE = "noticed after switching to another member";

/**
 * A client watches cluster events through one member, and switches to another if that one fails.
 * This class merges those watches into one stream. Events missed during the switch are inferred
 * from the member list with which each watch begins.
 */
export class WatchEvents {
  readonly #names: MemberNames;
  /** Each member's last known state; `undefined` before the first watch. */
  #states: Map<NodeId, string> | undefined;
  #master: unknown = null;

  /** `names` is updated with the member list of each new watch. */
  constructor(names: MemberNames) {
    this.#names = names;
  }

  /** Consumes one message of a watch, and returns the events to show for it. */
  take({ type, id: _id, ...rest }: Message): JsonObject[] {
    if (type === "event") return [this.#track(rest)];
    return type === "watch" ? this.#begin(rest) : [];
  }

  /** Compares a new watch's member list with the known states, and returns the missed events. */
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
    const events = [...missed, ...changed].map((event) => this.#track(event));
    // The first member list is the baseline, not a set of changes.
    return known === undefined ? [] : events;
  }

  #track(event: JsonObject): JsonObject {
    const { member } = event;
    if (isJsonObject(member)) this.#states?.set(String(member["id"]), String(member["state"]));
    if (event["event"] === "master") this.#master = event["master"];
    return event;
  }
}
