import { type Capability, type ClusterError, inexactNumberIn, type Json } from "../../core/mod.ts";
import type { CallNumber } from "../supervision/mod.ts";
import type { Pipe } from "../../streams/mod.ts";

/** A call, as a worker is told of it. */
export interface WorkerCall {
  /** The token of the transaction that it is in. */
  readonly tx?: string | undefined;
  /** The worker's branch in that transaction. */
  readonly branch?: string | undefined;
  /** Milliseconds until that transaction times out. */
  readonly branchTimeoutMs?: number | undefined;
  /** What is called. */
  readonly service: string;
  /** What it is given, as JSON. */
  readonly body: string;
  /** Milliseconds that its caller waits on. */
  readonly timeoutMs: number;
  /** The member that called; `undefined` for a client. */
  readonly from: string | undefined;
  /** In a secured cluster the program that called, as `client:TOKEN-ID`; else `undefined`. */
  readonly client: string | undefined;
  /** What the caller gave it to pass on; `undefined`: nothing. */
  readonly trace: string | undefined;
  /** The trace that it belongs to; `undefined` without one. */
  readonly traceparent: string | undefined;
  /** The topic on which the calling client can be notified. */
  readonly inbox?: string | undefined;
  /** The W3C `tracestate` that accompanies `traceparent`. */
  readonly tracestate?: string | undefined;
  /** Present if the call is a stream. */
  readonly pipe?: Pipe | undefined;
}

/** What a worker says of itself for people. */
export interface WorkerAbout {
  /** Which version of its program it is; `null`: it does not say. */
  readonly version: string | null;
  /** What its services are for; `null` likewise. */
  readonly description: string | null;
}

/** What a worker said of itself when it was ready. */
export interface ReadyWorker {
  /** The transaction branches that it holds prepared; not validated. */
  readonly prepared?: unknown;
  /** Those of its program's services that it serves; absent: all. */
  readonly services?: readonly string[];
  /** Calls that it takes at once; absent: what it was told. */
  readonly concurrency?: number;
  /** Whether it answers a `ping`. */
  readonly isPinged: boolean;
  /** For people; absent: nothing. */
  readonly about?: WorkerAbout;
}

/** Who hears what a worker says, once it is understood. */
export interface Listener {
  /** It takes calls from now on. */
  ready(how: ReadyWorker): void;
  /** It answered a call. */
  answered(call: CallNumber, body: Json): void;
  /** It answered a call with an error. */
  failed(call: CallNumber, error: ClusterError): void;
  /** It rejected a call without an answer, and may be out of step from now on. */
  skipped(call: CallNumber, error: ClusterError): void;
  /** It said something else: it lives. */
  heard(): void;
  /**
   * Nothing that it says can be trusted any more; a call that shows it has failed. Its `output` may
   * contain any data, so only the log and that call get it, while anyone may read the `reason`.
   */
  faulty(reason: string, shownBy?: CallNumber, output?: string): void;
  /** It wrote a line for people, perhaps about a call of a trace. */
  log(text: string, level?: string, trace?: string): void;
  /** It wrote a line that is not a message, where messages belong. */
  strayLine(text: string): void;
}

/** How one worker is spoken to, and what its lines mean: one for each `WorkerProtocol`. */
export interface Speech {
  /** The protocol extensions that the worker named in `ready`. Default: none. */
  readonly capabilities?: readonly Capability[];
  /** Its process has just been started. */
  begin(): void;
  /** Hands it a call. */
  call(call: CallNumber, what: WorkerCall): void;
  /** Nobody waits for that answer any more. */
  cancel(call: CallNumber, reason: "cancelled" | "timeout"): void;
  /** Asks whether it lives. */
  ping(): void;
  /** No calls follow. */
  drain(): void;
  /** It wrote a line to its standard output; `isMalformed`: with invalid UTF-8. */
  line(text: string, isMalformed?: boolean): void;
  /** It wrote a line to its standard error. */
  errorLine?(text: string): void;
  /** It is gone. */
  ended(): void;
}

/** Why the values in a worker's line of JSON would not arrive as they were written. */
export function valueFaultIn(line: string, isMalformed: boolean): string | undefined {
  return isMalformed ? "It is not valid UTF-8" : inexactNumberIn(line);
}
