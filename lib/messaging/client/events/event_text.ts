import {
  isJsonObject,
  type JsonObject,
  legibleLines,
  type NodeId,
  sanitize,
  SERVICES_IN_RECORD,
} from "../../../base/core/mod.ts";

/** A human-readable description of an event. */
export interface EventText {
  /** The sentence, without a final period. Only a program's output may have several lines. */
  readonly text: string;
  /** Its color; `undefined` for neutral. */
  readonly tone: Tone | undefined;
}

/** Remembers members' names and services, to resolve the ids in events and detect changes. */
export class MemberNames {
  readonly #names = new Map<NodeId, string>();
  readonly #services = new Map<NodeId, string>();

  /** Records a member from a list or an event. */
  learn(member: unknown): void {
    if (!isJsonObject(member)) return;
    const { id, name } = member;
    if (typeof id === "string" && typeof name === "string") this.#names.set(id, name);
    if (typeof id === "string") this.#services.set(id, servicesText(member));
  }

  /** A member's services if they have changed since `learn`, otherwise `undefined`. */
  newServices(member: JsonObject): string | undefined {
    const services = servicesText(member);
    return services === (this.#services.get(String(member["id"])) ?? "") ? undefined : services;
  }

  /** Forgets a member that the cluster has forgotten. */
  forget(member: unknown): void {
    if (!isJsonObject(member) || typeof member["id"] !== "string") return;
    this.#names.delete(member["id"]);
    this.#services.delete(member["id"]);
  }

  /** A member's name, or its short id if the name is unknown. */
  of(id: unknown): string {
    const text = String(id);
    return sanitize(this.#names.get(text) ?? shortId(text));
  }
}

function servicesText({ services }: JsonObject): string {
  return textsOf(services).toSorted().join(", ");
}

/** An id's distinguishing prefix: its timestamp in milliseconds. */
export function shortId(id: string): string {
  return id.slice(0, 13);
}

const CHANGES: Readonly<Record<string, string>> = {
  joined: "joined",
  alive: "is alive",
  suspect: "is suspect",
  dead: "is dead",
  left: "left",
  removed: "was removed",
  updated: "changed",
  forgotten: "is forgotten",
};

/** Describes a node event, received or local, for a person. */
export function describeEvent(event: JsonObject, names: MemberNames): EventText {
  switch (event["event"]) {
    case "member":
      return describeMember(event, names);
    case "master":
      return event["master"] === null
        ? { text: `there is no master: ${shown(event["reason"])}`, tone: "bad" }
        : {
          text: `${shown(event["name"] ?? names.of(event["master"]))} is the master, term ` +
            `${shown(event["term"])}: ${shown(event["reason"])}`,
          tone: "name",
        };
    case "voters": {
      const notes = textsOf(event["notes"]).join("; ");
      const text = `voters: ${textsOf(event["names"]).join(", ")}`;
      return notes === "" ? { text, tone: "gone" } : { text: notes, tone: "doubtful" };
    }
    case "guest": {
      const member = isJsonObject(event["member"]) ? event["member"] : {};
      return { text: `guest ${nameAndAddress(member)} said hello`, tone: undefined };
    }
    case "join-attempt":
      return {
        text: `join ${shown(event["address"])}: ${shown(event["message"])}`,
        tone: event["ok"] === true ? "good" : "doubtful",
      };
    case "gathering":
      return { text: `waiting: ${shown(event["message"])}`, tone: "doubtful" };
    case "warning":
      return {
        text: `warning ${shown(event["code"])}: ${shown(event["message"])}`,
        tone: "doubtful",
      };
    case "leaving": {
      const seconds = Number((Number(event["withinMs"]) / 1_000).toFixed(1));
      const text = `leaving: ${shown(event["reason"])}; waiting for calls in flight ` +
        `(${shown(event["calls"])}), at most ${seconds} s`;
      return { text, tone: "doubtful" };
    }
    case "program": {
      const tone = event["change"] === "ready" ? "good" : "doubtful";
      return { text: `${workerName(event)} ${shown(event["message"])}`, tone };
    }
    case "line": {
      const { text } = event;
      const lines = typeof text === "string" ? legibleLines(text) : [shown(text)];
      const named = lines.map((line) => `${workerName(event)} ${line}`);
      return { text: named.join("\n"), tone: toneOfLine(event) };
    }
    case "ready": {
      names.learn({ id: event["id"], name: event["name"] } as JsonObject);
      const did = event["founded"] === true ? "founded" : "is a member of";
      const cluster = shortId(shown(event["cluster"]));
      return { text: `${shown(event["name"])} ${did} cluster ${cluster}`, tone: "good" };
    }
    case "action": {
      const who = shown(event["principal"] ?? "anonymous");
      const text = `${who}: ${shown(event["request"])} (${Number(event["status"])})`;
      return { text, tone: undefined };
    }
    case "page":
      return { text: `status page: ${shown(event["url"])}`, tone: undefined };
    case "stopped":
      return { text: `stopped: ${shown(event["reason"])}`, tone: "gone" };
    default:
      return { text: sanitize(JSON.stringify(event)), tone: undefined };
  }
}

/** A program, or one of its workers: `greet#2`. */
export function workerName({ program, worker }: JsonObject): string {
  return worker === undefined ? shown(program) : `${shown(program)}#${shown(worker)}`;
}

function toneOfLine({ level }: JsonObject): Tone | undefined {
  return level === "error" ? "bad" : level === "warning" ? "doubtful" : undefined;
}

/** Formats the members that reported something as `by A, B`; empty if there are none. */
export function byText(by: unknown, names: MemberNames): string {
  return Array.isArray(by) && by.length > 0 ? `by ${by.map((id) => names.of(id)).join(", ")}` : "";
}

/** `NAME (ADDRESS)`, or just the name if it is the address. */
export function nameAndAddress(member: { name?: unknown; address?: unknown }): string {
  const name = shown(member.name);
  const address = shown(member.address);
  return name === address ? name : `${name} (${address})`;
}

function textsOf(value: unknown): string[] {
  return Array.isArray(value) ? value.map(shown) : [];
}

function describeMember(event: JsonObject, names: MemberNames): EventText {
  const member = isJsonObject(event["member"]) ? event["member"] : {};
  const change = String(event["change"]);
  const services = change === "updated" ? names.newServices(member) : undefined;
  names.learn(member);
  if (services !== undefined) {
    const count = Array.isArray(member["services"]) ? member["services"].length : 0;
    const listed = count > SERVICES_IN_RECORD ? `${count} services` : services || "nothing";
    const text = `${shown(member["name"])} offers ${listed}`;
    return { text, tone: undefined };
  }
  const who = change === "joined" ? nameAndAddress(member) : shown(member["name"]);
  // Omit the member itself from those that reported the change.
  const others = Array.isArray(event["by"]) ? event["by"].filter((id) => id !== member["id"]) : [];
  const reason = shown(event["cause"]);
  const isTold = others.every((id) => reason.split(/[\s,]+/).includes(names.of(id)));
  const by = isTold ? "" : byText(others, names);
  if (change === "forgotten") names.forget(member);
  const cause = [reason, by].filter((part) => part !== "").join(", ");
  return {
    text: `${who} ${CHANGES[change] ?? sanitize(change)}${cause === "" ? "" : `: ${cause}`}`,
    tone: change === "joined" ? "good" : toneOfState(change === "removed" ? "left" : change),
  };
}

/** A value as a string that is safe to print; empty for `null` and `undefined`. */
export function shown(value: unknown): string {
  return value === undefined || value === null ? "" : sanitize(String(value));
}

/** The meaning of a piece of output, which selects its color. */
export type Tone = "good" | "doubtful" | "bad" | "gone" | "heading" | "name";

/** The tone of a member's state. */
export function toneOfState(state: string): Tone | undefined {
  switch (state) {
    case "alive":
      return "good";
    case "suspect":
      return "doubtful";
    case "dead":
      return "bad";
    case "left":
      return "gone";
    default:
      return undefined;
  }
}
