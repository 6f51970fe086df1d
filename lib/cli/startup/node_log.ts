import {
  type Clock,
  type JsonObject,
  jsonWithoutSecrets,
  legibleLines,
  withoutFormatting,
  withoutSecrets,
} from "../../base/core/mod.ts";
import { LOG_WAITING_CHARACTERS } from "../limits.ts";
import type { MembersView, NodeEvent } from "../../base/wire/mod.ts";
import type { Output } from "../context.ts";
import {
  describeEvent,
  MemberNames,
  shortId,
  type Tone,
} from "../../messaging/client/events/mod.ts";
import {
  jsonLine,
  LineTimes,
  type LostLines,
  type Paint,
  paletteFor,
  sanitize,
} from "../terminal/mod.ts";

/** The values of `--log`. */
export const LOG_MODES = ["pretty", "json", "quiet"] as const;
/** A value of `--log`. */
export type LogMode = typeof LOG_MODES[number];

/** Cluster events, which are held back until after the ready line. */
const AFTER_READY: ReadonlySet<NodeEvent["event"]> = new Set([
  ...["member", "master", "voters", "program", "line"] as const,
]);

/** The data for the ready line. */
export interface ReadyNode {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  readonly listening: string;
  membersView(): MembersView;
}

/**
 * A node's log. The ready line is printed once, before any membership event. Logging never blocks
 * the node: with a slow reader or a full disk, lines are dropped and their count reported.
 */
export class NodeLog {
  readonly #output: Output;
  readonly #mode: LogMode;
  readonly #clock: Clock;
  readonly #paint: Paint;
  readonly #times: LineTimes;
  readonly #names = new MemberNames();
  #isReady = false;
  /** Identifies this node in JSON lines, once it has joined. */
  #place: { readonly node: string; readonly cluster: string } | undefined;
  /** Events held back until the ready line. */
  #early: NodeEvent[] = [];
  /** Lines dropped because of a slow reader, and not yet reported. */
  #lost: LostLines | undefined;

  constructor(output: Output, mode: LogMode, clock: Clock) {
    this.#output = output;
    this.#mode = mode;
    this.#clock = clock;
    this.#paint = paletteFor(output.isTerminal && mode === "pretty");
    this.#times = new LineTimes(clock, output.isTerminal, this.#paint);
  }

  event(event: NodeEvent): void {
    if (event.event === "ready") this.#place = { node: event.name, cluster: event.cluster };
    // A failed start is reported as an error instead.
    if (event.event === "ready" || (event.event === "stopped" && !this.#isReady)) return;
    if (!this.#isReady && AFTER_READY.has(event.event)) this.#early.push(event);
    else this.#print(event);
    if (event.event !== "stopped") return;
    // The process may join another cluster next, which prints its own ready line.
    this.#isReady = false;
    this.#place = undefined;
  }

  /** Logs a message that is not a cluster event, such as where the first tokens are. */
  note(text: string): void {
    const message = withoutSecrets(text);
    this.#write(this.#mode === "json" ? this.#json("info", "note", { message }) : message);
  }

  /** Logs text of the command's own among the events, in the format `pretty`. */
  tell(text: string, tone?: Tone): void {
    const lines = legibleLines(withoutSecrets(withoutFormatting(text)));
    this.#write(...lines.flatMap((line) => this.#times.lines(this.#paint(tone, line))));
  }

  /** Logs that the node was stopped while joining. */
  gaveUp(reason: string): void {
    this.#print({ event: "stopped", reason: `${reason} while joining` });
  }

  /** Prints `ready NAME ADDRESS …`, then the held-back events. */
  ready(node: ReadyNode): void {
    const { id, name, address, listening } = node;
    const { cluster, master, term, members } = node.membersView();
    for (const member of members) this.#names.learn(member);
    const count = members.filter(({ state }) => state === "alive" || state === "suspect").length;
    const role = master === id ? "master" : "member";
    if (this.#mode === "json") {
      this.#place = { node: name, cluster: String(cluster) };
      const about = { id, name, address, listening, master, term, role, members: count };
      this.#write(this.#json("info", "ready", about));
    } else {
      const where = `${sanitize(name)} ${sanitize(address)}`;
      // With another advertised address, such as a proxy's, the user needs the real one too.
      const elsewhere = listening === address ? "" : `, listening on ${listening}`;
      this.#write(
        ...(this.#mode === "pretty" ? this.#times.dateLine() : []),
        `ready ${where} ${role} of ${count}, cluster ${shortId(String(cluster))}${elsewhere}`,
      );
    }
    this.#isReady = true;
    for (const event of this.#early.splice(0)) {
      // The ready line already counts these members, but JSON consumers need every event.
      const isCounted = event.event === "member" && event.change === "joined";
      if (!isCounted || this.#mode === "json") this.#print(event);
    }
  }

  #print(event: NodeEvent): void {
    if (this.#mode === "quiet") return;
    const data: JsonObject = event.event === "line" ? event : jsonWithoutSecrets(event);
    if (this.#mode === "json") {
      const { event: name, level: _level, ...fields } = data;
      this.#write(this.#json(levelOf(event), String(name), fields));
      return;
    }
    const { text, tone } = describeEvent(data, this.#names);
    this.#write(...text.split("\n").flatMap((line) => this.#times.lines(this.#paint(tone, line))));
  }

  #write(...lines: string[]): void {
    const output = this.#output;
    if (output.isClosed) return;
    if (output.waitingCharacters > LOG_WAITING_CHARACTERS) {
      this.#lost = { lines: (this.#lost?.lines ?? 0) + lines.length, why: "nobody read them" };
      return;
    }
    this.#tellOfLost();
    for (const line of lines) output.log(line);
  }

  #tellOfLost(): void {
    const unwritten = this.#output.takeLost();
    const { lines: unread = 0, why = `they could not be written: ${unwritten?.why}` } =
      this.#lost ?? {};
    this.#lost = undefined;
    const lines = unread + (unwritten?.lines ?? 0);
    if (lines === 0) return;
    const were = lines === 1 ? "line of this log was" : "lines of this log were";
    this.#output.log(
      this.#mode === "json"
        ? this.#json("warning", "log-lost", { lines, reason: why })
        : this.#times.lines(`${lines} ${were} lost: ${sanitize(why)}`).join("\n"),
      lines,
    );
  }

  #json(level: LogLevel, event: string, fields: object): string {
    const time = new Date(this.#clock.wallTime()).toISOString();
    return jsonLine({ time, level, event, ...this.#place, ...fields });
  }
}

/** The level names that most log collectors recognize. */
type LogLevel = "debug" | "info" | "warning" | "error";

/** The level of each type of event. */
const LEVELS: {
  readonly [Name in NodeEvent["event"]]: (event: Extract<NodeEvent, { event: Name }>) => LogLevel;
} = {
  "ready": () => "info",
  "member": ({ change }) => change === "suspect" || change === "dead" ? "warning" : "info",
  "master": ({ master }) => master === null ? "warning" : "info",
  "voters": ({ notes }) => notes.length > 0 ? "warning" : "info",
  "guest": () => "info",
  "join-attempt": ({ ok }) => ok ? "info" : "warning",
  "gathering": () => "info",
  "warning": () => "warning",
  "program": ({ change }) => {
    if (change === "crash-looping") return "error";
    return ["ready", "reloaded", "held"].includes(change) ? "info" : "warning";
  },
  "line": ({ level }) => isLevel(level) ? level : "info",
  "leaving": () => "info",
  "page": () => "info",
  "action": () => "info",
  "stopped": () => "info",
};

function levelOf(event: NodeEvent): LogLevel {
  return (LEVELS[event.event] as (event: NodeEvent) => LogLevel)(event);
}

/** Validates a level that came from a supervised program. */
function isLevel(level: string | undefined): level is LogLevel {
  return level === "debug" || level === "info" || level === "warning" || level === "error";
}
