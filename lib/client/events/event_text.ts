import { isJsonObject, type JsonObject, type NodeId, sanitize } from "../../core/mod.ts";

/** An event as a sentence, and what its colour says. */
export interface EventText {
  /** The sentence, without a point at its end. */
  readonly text: string;
  /** Whether it is good news; `undefined`: neither. */
  readonly tone: Tone | undefined;
}

/** The members that were heard of so far: events mention their ids, and what is new of them. */
export class MemberNames {
  readonly #names = new Map<NodeId, string>();
  readonly #services = new Map<NodeId, string>();

  /** Remembers a member that was listed, or that an event was about. */
  learn(member: unknown): void {
    if (!isJsonObject(member)) return;
    const { id, name } = member;
    if (typeof id === "string" && typeof name === "string") this.#names.set(id, name);
    if (typeof id === "string") this.#services.set(id, servicesText(member));
  }

  /** What a member offers, if that is other than when it was learnt of; else `undefined`. */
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

  /** The name for an id, or the part of the id that tells it from others. */
  of(id: unknown): string {
    const text = String(id);
    return sanitize(this.#names.get(text) ?? shortId(text));
  }
}

function servicesText({ services }: JsonObject): string {
  return textsOf(services).toSorted().join(", ");
}

/** The part of an id that tells it from others: its time, down to the millisecond. */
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

/** An event of a node, as data from the wire or from the node itself, for a person. */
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
    case "line":
      return { text: `${workerName(event)} ${shown(event["text"])}`, tone: toneOfLine(event) };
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

/** The members on whose word something is believed; empty when nobody is named. */
export function byText(by: unknown, names: MemberNames): string {
  return Array.isArray(by) && by.length > 0 ? `by ${by.map((id) => names.of(id)).join(", ")}` : "";
}

/** Who and where: `NAME (ADDRESS)`, or once where the name is the address. */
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
    const text = `${shown(member["name"])} offers ${services === "" ? "nothing" : services}`;
    return { text, tone: undefined };
  }
  const who = change === "joined" ? nameAndAddress(member) : shown(member["name"]);
  // Its own word about itself needs no witness.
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

/** Any value of an answer as text that is safe to print; nothing for nothing. */
export function shown(value: unknown): string {
  return value === undefined || value === null ? "" : sanitize(String(value));
}

/** What a text says of a cluster, and so its colour. */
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
