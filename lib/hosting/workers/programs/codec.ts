import {
  type Capability,
  type ClusterError,
  inexactNumberIn,
  type Json,
  type JsonObject,
} from "../../../base/core/mod.ts";
import type { CallNumber } from "../supervision/mod.ts";
import type { Pipe } from "../../../base/streams/mod.ts";

/** A call as it is sent to a worker. */
export interface WorkerCall {
  /** The token of the transaction that it is in. */
  readonly tx?: string | undefined;
  /** The worker's branch in that transaction. */
  readonly branch?: string | undefined;
  /** Milliseconds until that transaction times out. */
  readonly branchTimeoutMs?: number | undefined;
  readonly service: string;
  /** The body as JSON. */
  readonly body: string;
  /** The time left until the caller's deadline. */
  readonly timeoutMs: number;
  /** The member that called; `undefined` for a client. */
  readonly from: string | undefined;
  /** In a secured cluster, the calling client as `client:TOKEN-ID`. */
  readonly client: string | undefined;
  readonly trace: string | undefined;
  readonly traceparent: string | undefined;
  /** The topic on which the calling client can be notified. */
  readonly inbox?: string | undefined;
  readonly meta?: JsonObject | undefined;
  readonly tracestate?: string | undefined;
  /** Present if the call is a stream. */
  readonly pipe?: Pipe | undefined;
}

/** What a worker reports about itself, for display. */
export interface WorkerAbout {
  readonly version: string | null;
  readonly description: string | null;
}

/** The contents of a worker's `ready`. */
export interface ReadyWorker {
  /** The transaction branches that it holds prepared; not validated. */
  readonly prepared?: unknown;
  /** The services that it serves. Default: all of its program's. */
  readonly services?: readonly string[];
  /** Its limit of concurrent calls. Default: the one in `hello`. */
  readonly concurrency?: number;
  /** Whether it queues calls that are sent ahead. */
  readonly takesAhead?: true;
  /** Whether it answers `pause`, and leaves a direct call unread until that can start. */
  readonly canPause?: true;
  /** Whether it answers a `ping`. */
  readonly isPinged: boolean;
  /** How long it may work on a call, even past the caller's deadline. */
  readonly finishMs?: number;
  readonly about?: WorkerAbout;
  /** Whether it takes tickets; `always`: also for services whose calls are not short. */
  readonly direct?: true | "always";
  /** Whether its direct calls may be binary frames. */
  readonly takesFrames?: true;
  /** Whether its direct calls may come through shared memory. */
  readonly takesMailboxes?: true;
}

/** The direct path's view of one worker. */
export interface TicketListener {
  /** Its valid tickets. */
  readonly size: number;
  /** Whether it has room for another, and sends its reports. */
  readonly isAccepting: boolean;
  /** Takes a `report` or an `adopt`. */
  receive(message: JsonObject): void;
  /** Ends its tickets, each after its running call. */
  revokeAll(): void;
  /** Its process has ended. */
  ended(): void;
}

/** Receives a worker's parsed output. */
export interface Listener {
  /** Set from its first ticket on. */
  readonly tickets?: TicketListener | undefined;
  ready(how: ReadyWorker): void;
  /** It advertises services, or withdraws them. Throws if it may not. */
  advertises?(services: readonly string[], isAdded: boolean): void;
  /** It asks to be drained and stopped. */
  quits?(): void;
  /** A large `body`, also that of a forward, may be `EncodedJson`. */
  answered(call: CallNumber, body: Json): void;
  failed(call: CallNumber, error: ClusterError): void;
  /** It rejected a call without a reply line, so its output may now be out of step. */
  skipped(call: CallNumber, error: ClusterError): void;
  /** It gives back calls that it has not started. */
  returned?(calls: readonly CallNumber[]): void;
  /** It sent something else, which shows that it is alive. */
  heard(): void;
  /**
   * It broke the protocol; `shownBy` is the call that fails as a result. `output` may contain any
   * data, so only the log and that call get it, while anyone may read `reason`.
   */
  faulty(reason: string, shownBy?: CallNumber, output?: string): void;
  log(text: string, level?: string, trace?: string): void;
  /** It wrote a line to standard output that is not a message. */
  strayLine(text: string): void;
  /** Hides the program's secrets. Call it before cutting a line short, which could split one. */
  mask?(text: string): string;
}

/** Encodes messages to one worker and parses its output. There is one for each `WorkerProtocol`. */
export interface Codec {
  /** The protocol extensions that the worker named in `ready`. Default: none. */
  readonly capabilities?: readonly Capability[];
  /** Called once the process has been spawned. */
  begin(): void;
  /** The name by which the worker knows a service. */
  nameOf?(service: string): string;
  call(call: CallNumber, what: WorkerCall, isAhead?: true): void;
  /** Asks for the calls that have not started. */
  recall?(): void;
  /** Asks it to start no direct calls until `resume`. */
  pause?(round: number): void;
  resume?(): void;
  cancel(call: CallNumber, reason: "cancelled" | "timeout"): void;
  ping(): void;
  /** Tells the worker that no more calls follow. */
  drain(): void;
  /** Tells an idle worker to clean up and exit. Returns false if its input must end instead. */
  stop?(): boolean;
  /** Takes a line of standard output; `isMalformed` if it had invalid UTF-8. */
  line(text: string, isMalformed?: boolean): void;
  /** Takes a line of standard error. */
  errorLine?(text: string): void;
  /** Called once the process has ended. */
  ended(): void;
}

/** Why the values in a worker's line of JSON would not arrive as they were written. */
export function valueFaultIn(line: string, isMalformed: boolean): string | undefined {
  return isMalformed ? "It is not valid UTF-8" : inexactNumberIn(line);
}
