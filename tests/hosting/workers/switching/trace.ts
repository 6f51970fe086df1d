/**
 * Runs a script of switches against a simulated member, and writes what an observer sees.
 *
 * | Command                       | Meaning                                                      |
 * | ----------------------------- | ------------------------------------------------------------ |
 * | `program NAME VERSION [JSON]` | Edits the file; without JSON, the other fields stay          |
 * | `remove NAME`                 | Removes a program from the file                              |
 * | `install NAME VERSION`        | Replaces the code of a program whose version is `disk`       |
 * | `behave NAME VERSION JSON`    | Sets the `Behavior` of new processes; `null` means for ever  |
 * | `deploy`, `config`, `dev`     | Applies the file: a rollout, `reload --config`, `muster dev` |
 * | `reload NAME`, `scale NAME N` | Also `restart`, `stop` and `start`                           |
 * | `cancel`, `leave`             | Cancels the deploy; stops the node                           |
 * | `ps`, `processes`             | Lists the programs and the processes; only the processes     |
 * | `wait [SECONDS]`              | By default, until all operations have ended                  |
 *
 * A command runs until its verdict, unless it ends in `&`. One that begins with `given` shows only
 * its verdict. Times are seconds since the last command that found the member idle. `[3]` is the
 * third process. Clients use each service and site ten times a second, and the `traffic` lines say
 * who answered what was sent when.
 *
 * @module
 */
import { ClusterError, type JsonObject, type Millis } from "../../../../lib/base/core/mod.ts";
import { commandsOf } from "../../../support/traces.ts";
import type { Behavior } from "./scripted_programs.ts";
import {
  executableOf,
  nameOf,
  plansOf,
  type Probe,
  SimulatedMember,
  type Target,
  targetsOf,
} from "./simulated_member.ts";

const PROBE_MS: Millis = 100;
/** Answers of one kind that are further apart belong to separate periods. */
const GAP_MS: Millis = 450;
/** Milliseconds for which traffic goes on after the verdict. */
const AFTERWARDS_MS: Millis = 500;

/** The script, with what happened after each command. */
export async function runTrace(script: string): Promise<string> {
  using member = await SimulatedMember.start(1, { next: () => 0.5 });
  const lines: string[] = [];
  const trace = new Trace(member, lines);
  for (const [command, words] of commandsOf(script, lines)) await trace.run([command, ...words]);
  return lines.join("\n");
}

class Trace {
  readonly #member: SimulatedMember;
  readonly #lines: string[];
  readonly #file: Record<string, JsonObject> = {};
  readonly #behaviors = new Map<string, Behavior>();
  /** The targets of the last file that was applied with success. */
  #applied = new Map<string, Target>();
  /** Those, and the targets of the files that are being applied. */
  #targets = new Map<string, Target>();
  readonly #operations = new Set<Promise<void>>();
  #cancel = new AbortController();
  /** When the current operations began; `undefined` while the member is idle. */
  #since: Millis | undefined;
  #isQuiet = false;
  #traffic = { isOn: false };

  constructor(member: SimulatedMember, lines: string[]) {
    this.#member = member;
    this.#lines = lines;
    member.onStep = (step) => this.#isQuiet || this.#write(step);
    member.processes.behaviorOf = ({ program, version }) =>
      this.#behaviors.get(`${program} ${version}`) ?? {};
  }

  async run(given: string[]): Promise<void> {
    this.#isQuiet = given[0] === "given";
    const isBackground = given.at(-1) === "&";
    const [command = "", ...words] = given.slice(+this.#isQuiet, isBackground ? -1 : undefined);
    if (command === "ps") return await this.#ps();
    if (command === "processes") return this.#processes();
    if (this.#edit(command, words)) return;
    const member = this.#member;
    this.#since ??= member.now;
    if (command !== "wait") this.#begin(command, this.#operate(command, words));
    if (!this.#isQuiet) this.#startTraffic();
    if (command === "wait" && words.length > 0) await member.run(Number(words[0]) * 1_000);
    else if (!isBackground) await member.complete(Promise.all(this.#operations));
    if (this.#operations.size === 0) await this.#finish();
  }

  #edit(command: string, [name = "", version = "", ...rest]: string[]): boolean {
    const json = rest.length === 0
      ? undefined
      : JSON.parse(rest.join(" "), (_key, value) => value ?? Infinity);
    if (command === "program") {
      const fields = json ?? this.#file[name] ?? {};
      const env = version === "disk" ? {} : { VERSION: version };
      this.#file[name] = { ...fields, command: [executableOf(fields), name], env };
    } else if (command === "remove") delete this.#file[name];
    else if (command === "install") this.#member.processes.installed.set(name, version);
    else if (command === "behave") this.#behaviors.set(`${name} ${version}`, json ?? {});
    else return false;
    return true;
  }

  async #operate(command: string, [name = "", workers]: string[]): Promise<string | void> {
    const member = this.#member;
    if (command === "cancel") return this.#cancel.abort();
    if (command === "leave") return void await member.leave();
    if (!["deploy", "config", "dev"].includes(command)) {
      return await member.order(command, name, workers);
    }
    const file = { ...this.#file };
    const targets = new Map(plansOf(file).flatMap(targetsOf).map((each) => [nameOf(each), each]));
    this.#targets = new Map([...this.#targets, ...targets]);
    let result: string | undefined;
    if (command === "deploy") {
      await member.deploy(file, (this.#cancel = new AbortController()).signal);
    } else if (command === "dev") await member.develop(file);
    else {
      result = Object.entries(await member.reloadConfig(file))
        .flatMap(([change, names]) => names.length === 0 ? [] : `${change} ${names.join(", ")}`)
        .join("; ");
    }
    this.#applied = targets;
    return result;
  }

  #begin(command: string, operation: Promise<string | void>): void {
    const ended = operation.then(
      (result) => this.#write(`${command} succeeded${result ? `: ${result}` : ""}`),
      (error) => {
        if (!(error instanceof ClusterError)) throw error;
        this.#write(`${command} failed with ${error.code}: ${error.message}`);
        for (const line of (error.details?.["log"] ?? []) as string[]) {
          this.#write(`  log: ${line}`);
        }
      },
    ).then(() => void this.#operations.delete(ended));
    this.#operations.add(ended);
  }

  #startTraffic(): void {
    if (this.#traffic.isOn) return;
    const traffic = this.#traffic = { isOn: true };
    const send = () => {
      if (!traffic.isOn) return;
      for (const target of this.#targets.values()) this.#member.probe(target, "POST");
      this.#member.world.after(PROBE_MS, send);
    };
    // Off the round numbers, at which most timers fire.
    this.#member.world.after(7, send);
  }

  async #finish(): Promise<void> {
    const member = this.#member;
    await member.run(AFTERWARDS_MS);
    this.#traffic.isOn = false;
    await member.run(200_000, () => member.probes.every(({ outcome }) => outcome !== undefined));
    for (const [target, probes] of Map.groupBy(member.probes.splice(0), (each) => each.target)) {
      this.#lines.push(`traffic ${target}: ${this.#periodsOf(probes).join(", ")}`);
    }
    this.#targets = this.#applied;
    this.#since = undefined;
  }

  #periodsOf(probes: readonly Probe[]): string[] {
    const periods: { outcome: string; from: Millis; to: Millis }[] = [];
    for (const { outcome = "no answer", sentAt } of probes) {
      const period = periods.findLast((each) => each.outcome === outcome);
      if (period !== undefined && sentAt - period.to < GAP_MS) period.to = sentAt;
      else periods.push({ outcome, from: sentAt, to: sentAt });
    }
    const waitMs = Math.max(...probes.map(({ sentAt, endedAt = sentAt }) => endedAt - sentAt));
    return [
      ...periods.map(({ outcome, from, to }) => `${outcome} ${this.#time(from)}-${this.#time(to)}`),
      ...waitMs < PROBE_MS ? [] : [`longest wait ${(waitMs / 1_000).toFixed(1)}`],
    ];
  }

  async #ps(): Promise<void> {
    for (const { program, state, workers } of await this.#member.ps()) {
      const listed = workers.map(({ worker, state }) => `#${worker} ${state}`);
      this.#lines.push(`${program}: ${[state, ...listed].join(", ")}`);
    }
    this.#processes();
  }

  #processes(): void {
    const running = this.#member.processes.running
      .map(({ number, program, version }) => `[${number}] ${program} ${version}`);
    this.#lines.push(`processes: ${running.join(", ") || "none"}`);
  }

  #write(text: string): void {
    this.#lines.push(`${this.#time(this.#member.now).padStart(5)} ${text}`);
  }

  #time(at: Millis): string {
    return ((at - (this.#since ?? at)) / 1_000).toFixed(1);
  }
}
