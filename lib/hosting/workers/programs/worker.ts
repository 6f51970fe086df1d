import {
  ClusterError,
  type Json,
  Masker,
  type ProcessHandler,
  type ProgramEnd,
  type RunningProcess,
} from "../../../base/core/mod.ts";
import { FLOOD_LINE_CHARACTERS, FLOOD_LINES, WORKER_INPUT_CHARACTERS } from "../limits.ts";
import type { CallNumber, ProgramInput, WorkerNumber } from "../supervision/mod.ts";
import type { WorkerCheck } from "./check_command.ts";
import type { Codec, Listener, ReadyWorker, TicketListener, WorkerAbout } from "./codec.ts";
import type { WorkerIdentity } from "./worker_identity.ts";

/** A process, or what stands for one. */
type WorkerProcess = Omit<RunningProcess, "pid"> & { readonly pid?: number };

/** Lets a static site be started, switched and drained like any other web program. */
export function withoutProcess(worker: Worker): WorkerProcess {
  const killed = Promise.withResolvers<void>();
  void killed.promise.then(() => worker.ended({ code: 0, signal: null }));
  return { write: () => true, end(): void {}, kill: () => killed.resolve() };
}

/** Receives a worker's events. */
export interface WorkerHandler {
  /** Feeds the supervision state machine. */
  input(input: ProgramInput): void;
  /** The worker announced its services; `undefined` means all of the program's. */
  serves(services: readonly string[] | undefined, worker: WorkerNumber): void;
  /** See `Listener.advertises`. */
  advertises?(worker: WorkerNumber, services: readonly string[], isAdded: boolean): void;
  /** It holds those transaction branches prepared. */
  holds?(worker: WorkerNumber, prepared: unknown): void;
  /** It answered a call, which may have been abandoned. */
  answered(worker: WorkerNumber, call: CallNumber, answer: Json | ClusterError): void;
  /** See `Listener.returned`. */
  returned?(worker: WorkerNumber, calls: readonly CallNumber[]): void;
  skipped(worker: WorkerNumber, call: CallNumber, error: ClusterError): void;
  /** See `Listener.faulty`. `detailed` includes the worker's output. */
  faulty(
    worker: WorkerNumber,
    reason: string,
    shownBy: CallNumber | undefined,
    detailed: string,
  ): void;
  ended(worker: WorkerNumber, how: ProgramEnd): void;
  log(slot: number, text: string, level?: string, trace?: string): void;
  strayLine(slot: number, text: string): void;
}

/**
 * One process of a program. It connects the process, its protocol and its handler.
 *
 * @internal
 */
export class Worker implements ProcessHandler, Listener {
  /** Its id in the state machine. */
  readonly worker: WorkerNumber;
  /** The worker number that users see. */
  readonly slot: number;
  readonly #handler: WorkerHandler;
  #masker: Masker | undefined;
  #process: WorkerProcess | undefined;
  #codec: Codec | undefined;
  /** Characters written since its input was last drained. */
  #unread = 0;
  #isStalled = false;
  /** Lines logged, from either pipe. */
  #logged = 0;
  /** Log lines on its standard output since the last other message. */
  #loggedInRow = 0;
  readonly #killed = new AbortController();
  readonly #exited = new AbortController();
  /** Set once it is ready. */
  about: WorkerAbout | undefined;
  /** The concurrency that it asked for, if any. */
  concurrency: number | undefined;
  /** Set if its program has `allow`. */
  identity: WorkerIdentity | undefined;
  /** Set once it has a process, if its program has `check` or `healthcheck`. */
  check: WorkerCheck | undefined;
  direct: ReadyWorker["direct"];
  /** The last reason that its log gave for a slow start. */
  slowStart: string | undefined;
  canPause = false;
  takesFrames = false;
  takesMailboxes = false;
  tickets: TicketListener | undefined;

  constructor(worker: WorkerNumber, slot: number, handler: WorkerHandler) {
    this.worker = worker;
    this.slot = slot;
    this.#handler = handler;
  }

  /** Masks these secrets in its log and its errors. Replies are the program's business. */
  hide(secrets: readonly string[]): void {
    this.#masker = new Masker(secrets);
  }

  /** Attaches the spawned process, and starts the protocol. */
  began(process: WorkerProcess, codec: Codec): void {
    this.#process = process;
    this.#codec = codec;
    this.#handler.input({ type: "spawned", worker: this.worker, pid: process.pid ?? null });
    codec.begin();
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** See `RunningProcess.startCommand`. */
  get startCommand(): RunningProcess["startCommand"] {
    return this.#process?.startCommand;
  }

  get codec(): Codec | undefined {
    return this.#codec;
  }

  /** Writes a line, and reports `stalled` once when too much input is unread. */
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

  endInput(): void {
    this.#process?.end();
  }

  /** Whether it was signalled. If it had no process yet, none must be started. */
  get isKilled(): boolean {
    return this.killed.aborted;
  }

  /** Aborted when it is signalled. */
  get killed(): AbortSignal {
    return this.#killed.signal;
  }

  /** Aborted when its process has ended. */
  get exited(): AbortSignal {
    return this.#exited.signal;
  }

  /** Signals its process group. */
  kill(signal: "TERM" | "KILL"): void {
    this.#killed.abort();
    this.#process?.kill(signal);
  }

  // ProcessHandler

  get isFlooding(): boolean {
    return this.#loggedInRow > FLOOD_LINES;
  }

  line(text: string, isMalformed?: boolean): void {
    const before = this.#logged;
    this.#codec?.line(text, isMalformed);
    if (this.#logged === before) this.#loggedInRow = 0;
    else this.#loggedInRow += 1 + Math.floor(text.length / FLOOD_LINE_CHARACTERS);
  }

  tooLong(characters: number): void {
    this.faulty(`it wrote a line of over ${characters} characters`);
  }

  errorLine(text: string): void {
    this.log(text);
    this.#codec?.errorLine?.(text);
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
    this.#exited.abort();
    this.#codec?.ended();
    this.tickets?.ended();
    const report = () => this.#handler.ended(this.worker, how);
    const checking = this.check?.close();
    if (checking === undefined) report();
    else void checking.then(report);
  }

  // Listener

  ready(how: ReadyWorker): void {
    const { services, concurrency, isPinged, finishMs, about, prepared } = how;
    this.direct = how.direct;
    this.canPause = how.canPause === true;
    this.takesFrames = how.takesFrames === true;
    this.takesMailboxes = how.takesMailboxes === true;
    this.about = about;
    this.concurrency = concurrency;
    this.#handler.serves(services, this.worker);
    this.#handler.holds?.(this.worker, prepared);
    this.#handler.input({
      type: "ready",
      worker: this.worker,
      isPinged,
      ...how.takesAhead && { takesAhead: true },
      ...how.canPause && { canPause: true },
      ...(finishMs === undefined ? {} : { finishMs }),
      ...(concurrency === undefined ? {} : { concurrency }),
    });
  }

  advertises(services: readonly string[], isAdded: boolean): void {
    this.#handler.advertises?.(this.worker, services, isAdded);
  }

  quits(): void {
    this.#handler.input({ type: "quits", worker: this.worker });
  }

  answered(call: CallNumber, body: Json): void {
    this.#handler.answered(this.worker, call, body);
  }

  failed(call: CallNumber, error: ClusterError): void {
    this.#handler.answered(this.worker, call, this.#masked(error));
  }

  skipped(call: CallNumber, error: ClusterError): void {
    this.#handler.skipped(this.worker, call, error);
  }

  returned(calls: readonly CallNumber[]): void {
    this.#handler.returned?.(this.worker, calls);
  }

  heard(): void {
    this.#handler.input({ type: "heard", worker: this.worker });
  }

  faulty(fault: string, shownBy?: CallNumber, output?: string): void {
    const reason = this.mask(fault);
    const detailed = output === undefined ? reason : `${reason}: ${output}`;
    this.log(detailed, "error");
    this.#handler.faulty(this.worker, reason, shownBy, detailed);
  }

  log(text: string, level?: string, trace?: string): void {
    this.#logged++;
    this.#handler.log(this.slot, this.mask(text), level, trace);
  }

  strayLine(text: string): void {
    this.#logged++;
    this.heard();
    this.#handler.strayLine(this.slot, this.mask(text));
  }

  mask(text: string): string {
    return this.#masker?.mask(text) ?? text;
  }

  #masked(error: ClusterError): ClusterError {
    if (this.#masker === undefined) return error;
    const hide = (_: string, value: unknown) =>
      typeof value === "string" ? this.mask(value) : value;
    const [data, masked] = [JSON.stringify(error), JSON.stringify(error, hide)];
    return data === masked ? error : ClusterError.from(JSON.parse(masked));
  }
}
