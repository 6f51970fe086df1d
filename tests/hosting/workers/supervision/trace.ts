import type { Millis } from "../../../../lib/base/core/mod.ts";
import type {
  ProgramNews,
  SupervisionOptions,
} from "../../../../lib/hosting/workers/supervision/mod.ts";
import { type Effect, type Input, ReloadingProgram } from "./reloading_program.ts";
import { commandsOf } from "../../../support/traces.ts";
import { OPTIONS } from "./options.ts";

/**
 * Tells what becomes of one program: each line that starts with `> ` is a command, and what follows
 * it is what the machine wants done, with the milliseconds since the beginning.
 *
 * ```text
 * > program workers 1..3 queue 2  begins, with options in place of the defaults
 * > start / stop / restart / reload / leave, scale 1..3
 * > call 1 2 in 500               calls come, with so many ms to their deadline (5,000)
 * > cancel 1                      nobody waits for it any more
 * > ready 1 ping takes 2          worker 1 takes calls, two at once, and answers pings
 * > ready 1 finishes 9000         it runs abandoned calls to their end, for so many ms
 * > answer 1 7                    worker 1 answers call 7
 * > heard / stalled / writable / unknown / faulty 1
 * > faulty 1 7                    call 7 showed it, and has been answered
 * > exit 1 0, exit 1 SIGKILL      its process ends
 * > pass / fail / drained 1       a web worker's health check ends, or its last request
 * > traffic 20                    so many requests are in flight
 * > memory 1 500                  bytes that it has
 * > run 200                       lets so many ms pass
 * > sleep 200                     so many pass in which the node's own process does not run
 * > view                          how the program and its workers are
 * ```
 * Chance is always in the middle. Lines that start with `#` stay as they are.
 */
export function tellTrace(script: string): string {
  const told: string[] = [];
  let player: Player | undefined;
  for (const [command, words] of commandsOf(script, told)) {
    if (command === "program") player = new Player(optionsOf(words), told);
    else if (player === undefined) throw new TypeError("A trace begins with `> program`");
    else player.perform(command, words);
  }
  // One empty line at most between paragraphs, and one end of line at the end.
  return `${told.join("\n").trimEnd()}\n`;
}

/** Plays one program, and writes down what its machine wants done. */
class Player {
  readonly #machine: ReloadingProgram;
  readonly #told: string[];
  #now: Millis = 0;

  constructor(options: SupervisionOptions, told: string[]) {
    this.#machine = new ReloadingProgram(options, { next: () => 0.5 });
    this.#told = told;
  }

  perform(command: string, words: string[]): void {
    if (command === "run") return this.#run(Number(words[0]));
    if (command === "sleep") return void (this.#now += Number(words[0]));
    if (command === "view") return this.#view();
    for (const input of inputsOf(this.#now, command, words)) this.#give(input);
  }

  #run(durationMs: Millis): void {
    const end = this.#now + durationMs;
    for (;;) {
      const due = this.#machine.program.nextDeadline() ?? Infinity;
      if (due > end) break;
      this.#now = Math.max(this.#now, due);
      this.#give({ type: "tick" });
    }
    this.#now = end;
  }

  #give(input: Input): void {
    const time = this.#now.toFixed(0).padStart(8);
    const effects = [...this.#machine.handle(this.#now, input)];
    for (const effect of effects) this.#told.push(`${time} ${describeEffect(effect)}`);
    for (const effect of effects) {
      if (effect.type === "spawn") {
        this.#give({ type: "spawned", worker: effect.worker, pid: null });
      }
    }
  }

  #view(): void {
    const { state, workers } = this.#machine.program.view(this.#now);
    const { isFree, load: { running, waiting } } = this.#machine.program;
    const room = isFree ? "one more would run" : "one more would wait";
    this.#told.push(`         ${state}, ${running} calls run, ${waiting} wait, ${room}`);
    for (const worker of workers) {
      const { id, state, restarts, sinceMs, busy, concurrency, calls } = worker;
      const load = `${busy} of ${concurrency} calls, ${calls} answered`;
      this.#told.push(
        `         #${worker.worker} ${id === null ? "" : `(${id}) `}${state} for ${sinceMs} ms, ` +
          `${load}, ${restarts} restarts`,
      );
    }
  }
}

function optionsOf(words: readonly string[]): SupervisionOptions {
  const given = Array.from(
    { length: words.length / 2 },
    (_, at) => [words[2 * at], valueOf(words[2 * at + 1] ?? "")],
  );
  return { ...OPTIONS, ...Object.fromEntries(given) };
}

function valueOf(word: string): boolean | number | string | [number, number] {
  if (word === "true") return true;
  const range = /^(\d+)\.\.(\d+)$/.exec(word);
  if (range !== null) return [Number(range[1]), Number(range[2])];
  return Number.isNaN(Number(word)) ? word : Number(word);
}

function inputsOf(now: Millis, command: string, words: string[]): Input[] {
  const [worker = 0, second = 0] = words.map(Number);
  switch (command) {
    case "start":
    case "stop":
    case "restart":
    case "leave":
      return [{ type: command }];
    case "reload":
      return [{ type: command, minHealthyMs: worker }];
    case "pass":
    case "fail":
      return [{ type: "checked", worker, failure: command === "fail" ? "it said 503" : undefined }];
    case "traffic":
      return [{ type: command, requests: worker }];
    case "scale":
      return [{ type: "scale", workers: valueOf(words[0] ?? "") as [number, number] }];
    case "call": {
      const at = words.indexOf("in");
      const timeoutMs = at === -1 ? 5_000 : Number(words[at + 1]);
      const calls = at === -1 ? words : words.slice(0, at);
      return calls.map((call) => ({
        type: "call",
        call: Number(call),
        deadline: now + timeoutMs,
      }));
    }
    case "cancel":
      return [{ type: "cancel", call: worker }];
    case "ready": {
      const at = words.indexOf("takes");
      const takes = at === -1 ? {} : { concurrency: Number(words[at + 1]) };
      const finishes = words[1] === "finishes" ? { finishMs: Number(words[2]) } : {};
      return [{ type: "ready", worker, isPinged: words.includes("ping"), ...takes, ...finishes }];
    }
    case "answer":
      return [{ type: "answered", worker, call: second }];
    case "drained":
    case "heard":
    case "stalled":
    case "writable":
      return [{ type: command, worker }];
    case "unknown":
      return [{ type: "not-spawned", worker, reason: "there is no such program" }];
    case "faulty": {
      const answered = words[1] === undefined ? {} : { answered: second };
      return [{ type: "faulty", worker, reason: "it wrote a line that is too long", ...answered }];
    }
    case "exit": {
      const [, how = "0"] = words;
      const isSignal = how.startsWith("SIG");
      const end = { code: isSignal ? null : Number(how), signal: isSignal ? how : null };
      return [{ type: "ended", worker, how: end }];
    }
    case "memory":
      return [{ type: "memory", worker, residentBytes: second }];
    default:
      throw new TypeError(`Unknown command "${command}"`);
  }
}

function describeEffect(effect: Effect): string {
  switch (effect.type) {
    case "spawn":
      return `starts ${effect.worker} as #${effect.slot}`;
    case "dispatch":
      return `-> ${effect.worker} call ${effect.call}`;
    case "cancel":
      return `-> ${effect.worker} cancel ${effect.call}: ${effect.reason}`;
    case "fail": {
      const start = effect.isUnstarted ? "not started" : "outcome unknown";
      return `call ${effect.call} fails with ${effect.code}, ${start}: ${effect.reason}`;
    }
    case "route":
      return effect.isRouted ? `routes to ${effect.worker}` : `stops routing to ${effect.worker}`;
    case "check":
    case "ping":
    case "recall":
    case "pause":
    case "resume":
    case "drain":
      return `-> ${effect.worker} ${effect.type}`;
    case "end-input":
      return `-> ${effect.worker} end of input`;
    case "kill":
      return `-> ${effect.worker} SIG${effect.signal}`;
    case "offer":
      return effect.isOffered ? "offers its services" : "withdraws its services";
    case "done":
      return effect.error === undefined
        ? `${effect.of} is done`
        : `${effect.of} fails: ${effect.error}`;
    case "tell":
      return `tells: ${describeNews(effect.news)}`;
  }
}

function describeNews(news: ProgramNews): string {
  switch (news.news) {
    case "ready":
      return `${news.worker} is ready`;
    case "crashed":
      return `${news.worker} crashed, another follows in ${news.againInMs} ms: ${news.reason}`;
    case "crash-looping":
      return `${news.crashes} crashes in a row`;
    case "failing":
      return `${news.worker} fails its check: ${news.reason}`;
    case "hung":
      return `${news.worker} is hung: ${news.reason}`;
    case "too-large":
      return `${news.worker} has ${news.residentBytes} bytes`;
  }
}
