import { ClusterError, type Json } from "../../../base/core/mod.ts";
import type { CallNumber } from "../supervision/mod.ts";
import { type Codec, type Listener, valueFaultIn, type WorkerCall } from "./codec.ts";

/** Characters of a line that an error shows. */
const SHOWN_CHARACTERS = 200;
const BUFFERS = "is its output buffered? Try jq --unbuffered, sed -u, grep --line-buffered, " +
  "python3 -u, mawk -W interactive, stdbuf -oL";
/** jq's report that it skipped an input line, with that line's number. */
const JQ_ERROR = /^jq: error \(at <stdin>:(\d+)\)/;

/**
 * The `plain` protocol for filters: one JSON line in, one JSON line out, one call at a time.
 *
 * The n-th output line answers the n-th input line. A worker that writes more or fewer lines would
 * give one caller another's reply, so it is restarted.
 */
export class PlainCodec implements Codec {
  readonly #write: (line: string) => void;
  readonly #listener: Listener;
  /** The unanswered call, even if it was abandoned. */
  #call: CallNumber | undefined;
  /** Whether that call has not left this process yet: no line can answer it. */
  #isUnsent = false;
  readonly #isJq: boolean;
  #linesSent = 0;
  #hasAnswered = false;
  #hasWarned = false;

  /** `write` sends a line to the worker; `program` is its executable. */
  constructor(write: (line: string) => void, listener: Listener, program = "") {
    this.#isJq = /(?:^|[/\\])jq(?:\.exe)?$/.test(program);
    this.#write = write;
    this.#listener = listener;
  }

  begin(): void {}

  call(call: CallNumber, { body }: WorkerCall): void {
    this.#call = call;
    this.#linesSent++;
    this.#write(body);
    this.#isUnsent = true;
    // A line in the same read as the previous reply predates this call, so it is a surplus line.
    queueMicrotask(() => this.#isUnsent = false);
  }

  cancel(_call: CallNumber, reason: "cancelled" | "timeout"): void {
    if (reason !== "timeout" || this.#hasAnswered || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#listener.log(`no line came before the caller's deadline: ${BUFFERS}`, "warning");
  }

  ping(): void {}

  drain(): void {}

  /**
   * Only jq's errors fail a call. Another program's may be a warning, with the reply still to come.
   */
  errorLine(text: string): void {
    const call = this.#call;
    if (!this.#isJq || call === undefined) return;
    if (Number(JQ_ERROR.exec(text)?.[1]) !== this.#linesSent) return;
    this.#call = undefined;
    this.#listener.skipped(call, new ClusterError("HANDLER_FAILED", this.#shown(text)));
  }

  line(text: string, isMalformed = false): void {
    const call = this.#call;
    if (call === undefined || this.#isUnsent) {
      const reason = "it wrote more than a line for a call (jq needs -c)";
      return this.#listener.faulty(reason, undefined, this.#shown(text));
    }
    this.#call = undefined;
    let body: Json;
    try {
      body = JSON.parse(text) as Json;
    } catch {
      const reason = "it answered with a line that is not JSON (jq needs -c)";
      return this.#listener.faulty(reason, call, this.#shown(text));
    }
    this.#hasAnswered = true;
    const fault = valueFaultIn(text, isMalformed);
    if (fault === undefined) return this.#listener.answered(call, body);
    const reason = `The worker's reply was refused: ${fault}`;
    this.#listener.failed(call, new ClusterError("HANDLER_FAILED", reason));
  }

  ended(): void {}

  #shown(text: string): string {
    const line = this.#listener.mask?.(text) ?? text;
    return line.length <= SHOWN_CHARACTERS ? line : `${line.slice(0, SHOWN_CHARACTERS)}…`;
  }
}

/** The protocol `none`: the program gets no messages, and all its output is logged. */
export class DaemonCodec implements Codec {
  readonly #listener: Listener;

  constructor(listener: Listener) {
    this.#listener = listener;
  }

  begin(): void {}

  call(): void {}

  cancel(): void {}

  ping(): void {}

  drain(): void {}

  line(text: string): void {
    this.#listener.log(text);
  }

  ended(): void {}
}
