import type {
  ClusterError,
  Json,
  ProcessHandler,
  ProgramEnd,
  RunningProcess,
} from "../../core/mod.ts";
import { WORKER_INPUT_CHARACTERS } from "../limits.ts";
import type { CallNumber, ProgramInput, WorkerNumber } from "../supervision/mod.ts";
import type { Listener, ReadyWorker, Speech, WorkerAbout } from "./speech.ts";

/** Who runs a worker. */
export interface WorkerHandler {
  /** Tells the machine of the program. */
  input(input: ProgramInput): void;
  /** It serves these of the program's services from now on. */
  serves(services: readonly string[] | undefined): void;
  /** It holds those transaction branches prepared. */
  holds?(worker: WorkerNumber, prepared: unknown): void;
  /** It answered a call, even if nobody waits for the answer. */
  answered(worker: WorkerNumber, call: CallNumber, answer: Json | ClusterError): void;
  /** It rejected a call without an answer. */
  skipped(worker: WorkerNumber, call: CallNumber, error: ClusterError): void;
  /** Nothing that it says can be trusted any more; a call that shows it has failed. */
  faulty(
    worker: WorkerNumber,
    reason: string,
    shownBy: CallNumber | undefined,
    detailed: string,
  ): void;
  /** Its process is gone. */
  ended(worker: WorkerNumber, how: ProgramEnd): void;
  /** A line for people came of it. */
  log(slot: number, text: string, level?: string, trace?: string): void;
  /** It wrote to its standard output what is not a message. */
  strayLine(slot: number, text: string): void;
}

/** One process of a program: what it writes is understood, and told to its handler. */
export class Worker implements ProcessHandler, Listener {
  /** Its number for the machine. */
  readonly worker: WorkerNumber;
  /** Its number for people. */
  readonly slot: number;
  readonly #handler: WorkerHandler;
  #process: RunningProcess | undefined;
  #speech: Speech | undefined;
  /** Characters that it was sent since it had taken all. */
  #unread = 0;
  #isStalled = false;
  /** What it said of itself; `undefined` until it is ready. */
  about: WorkerAbout | undefined;
  /** The calls that it takes at once, if fewer than its program allows. */
  concurrency: number | undefined;

  /** It has no process yet. */
  constructor(worker: WorkerNumber, slot: number, handler: WorkerHandler) {
    this.worker = worker;
    this.slot = slot;
    this.#handler = handler;
  }

  /** Its process was started: it is told so in its speech. */
  began(process: RunningProcess, speech: Speech): void {
    this.#process = process;
    this.#speech = speech;
    this.#handler.input({ type: "spawned", worker: this.worker, pid: process.pid });
    speech.begin();
  }

  /** Its process; `undefined` before it was started. */
  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** How it is spoken to; `undefined` before it was started. */
  get speech(): Speech | undefined {
    return this.#speech;
  }

  /** Sends it a line; that it does not read is told once. */
  readonly write = (line: string): void => {
    if (this.#process?.write(line) !== false) {
      this.#unread = 0;
      return;
    }
    this.#unread += line.length;
    if (this.#isStalled || this.#unread < WORKER_INPUT_CHARACTERS) return;
    this.#isStalled = true;
    this.#handler.input({ type: "stalled", worker: this.worker });
  };

  /** Ends its input. */
  endInput(): void {
    this.#process?.end();
  }

  /** Signals it, and what it started. */
  kill(signal: "TERM" | "KILL"): void {
    this.#process?.kill(signal);
  }

  // What its process does:

  line(text: string, isMalformed?: boolean): void {
    this.#speech?.line(text, isMalformed);
  }

  tooLong(characters: number): void {
    this.faulty(`it wrote a line of over ${characters} characters`);
  }

  errorLine(text: string): void {
    this.log(text);
    this.#speech?.errorLine?.(text);
  }

  leaderEnded(how: ProgramEnd): void {
    this.#handler.input({ type: "leader-ended", worker: this.worker, how });
  }

  writable(): void {
    this.#unread = 0;
    if (!this.#isStalled) return;
    this.#isStalled = false;
    this.#handler.input({ type: "writable", worker: this.worker });
  }

  ended(how: ProgramEnd): void {
    this.#speech?.ended();
    this.#handler.ended(this.worker, how);
  }

  // What it says:

  ready({ services, concurrency, isPinged, about, prepared }: ReadyWorker): void {
    this.about = about;
    this.concurrency = concurrency;
    this.#handler.serves(services);
    this.#handler.holds?.(this.worker, prepared);
    this.#handler.input({
      type: "ready",
      worker: this.worker,
      isPinged,
      ...(concurrency === undefined ? {} : { concurrency }),
    });
  }

  answered(call: CallNumber, body: Json): void {
    this.#handler.answered(this.worker, call, body);
  }

  failed(call: CallNumber, error: ClusterError): void {
    this.#handler.answered(this.worker, call, error);
  }

  skipped(call: CallNumber, error: ClusterError): void {
    this.#handler.skipped(this.worker, call, error);
  }

  heard(): void {
    this.#handler.input({ type: "heard", worker: this.worker });
  }

  faulty(reason: string, shownBy?: CallNumber, output?: string): void {
    const detailed = output === undefined ? reason : `${reason}: ${output}`;
    this.log(detailed, "error");
    this.#handler.faulty(this.worker, reason, shownBy, detailed);
  }

  log(text: string, level?: string, trace?: string): void {
    this.#handler.log(this.slot, text, level, trace);
  }

  strayLine(text: string): void {
    this.heard();
    this.#handler.strayLine(this.slot, text);
  }
}
