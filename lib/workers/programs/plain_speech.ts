import { ClusterError, type Json } from "../../core/mod.ts";
import type { CallNumber } from "../supervision/mod.ts";
import { type Listener, type Speech, valueFaultIn, type WorkerCall } from "./speech.ts";

/** Characters of a line that an error shows. */
const SHOWN_CHARACTERS = 200;
const BUFFERS = "is its output buffered? Try jq --unbuffered, sed -u, grep --line-buffered, " +
  "python3 -u, mawk -W interactive, stdbuf -oL";
/** How jq reports that it goes on without output for an input line, with that line's number. */
const JQ_ERROR = /^jq: error \(at <stdin>:(\d+)\)/;

/**
 * A filter that knows nothing of messages: a line of JSON in, a line of JSON out, one at a time.
 *
 * The n-th line out answers the n-th line in. A worker that writes more or less is out of step, and
 * would answer one caller with what is another's: it is started anew.
 */
export class PlainSpeech implements Speech {
  readonly #write: (line: string) => void;
  readonly #listener: Listener;
  /** The call that has no answer yet, even if nobody waits for it any more. */
  #call: CallNumber | undefined;
  /** Whether that call has not left this process yet: no line can answer it. */
  #isUnsent = false;
  readonly #isJq: boolean;
  #linesSent = 0;
  #hasAnswered = false;
  #hasWarned = false;

  /** Speaks to a worker through `write`, which sends a line; `program` is its executable. */
  constructor(write: (line: string) => void, listener: Listener, program = "") {
    this.#isJq = /(?:^|[/\\])jq(?:\.exe)?$/.test(program);
    this.#write = write;
    this.#listener = listener;
  }

  /** It is told nothing. */
  begin(): void {}

  call(call: CallNumber, { body }: WorkerCall): void {
    this.#call = call;
    this.#linesSent++;
    this.#write(body);
    this.#isUnsent = true;
    // A line that comes with the one before was written before this call: it is one too many.
    queueMicrotask(() => this.#isUnsent = false);
  }

  cancel(_call: CallNumber, reason: "cancelled" | "timeout"): void {
    if (reason !== "timeout" || this.#hasAnswered || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#listener.log(`no line came before the caller's deadline: ${BUFFERS}`, "warning");
  }

  /** It cannot be asked. */
  ping(): void {}

  /** It learns of its end by that of its input. */
  drain(): void {}

  /** What other programs print there may be a mere warning, with the answer still to come. */
  errorLine(text: string): void {
    const call = this.#call;
    if (!this.#isJq || call === undefined) return;
    if (Number(JQ_ERROR.exec(text)?.[1]) !== this.#linesSent) return;
    this.#call = undefined;
    this.#listener.skipped(call, new ClusterError("HANDLER_FAILED", shown(text)));
  }

  line(text: string, isMalformed = false): void {
    const call = this.#call;
    if (call === undefined || this.#isUnsent) {
      const reason = "it wrote more than a line for a call (jq needs -c)";
      return this.#listener.faulty(reason, undefined, shown(text));
    }
    this.#call = undefined;
    let body: Json;
    try {
      body = JSON.parse(text) as Json;
    } catch {
      const reason = "it answered with a line that is not JSON (jq needs -c)";
      return this.#listener.faulty(reason, call, shown(text));
    }
    this.#hasAnswered = true;
    const fault = valueFaultIn(text, isMalformed);
    if (fault === undefined) return this.#listener.answered(call, body);
    const reason = `The worker's reply was refused: ${fault}`;
    this.#listener.failed(call, new ClusterError("HANDLER_FAILED", reason));
  }

  /** Nothing of it is left. */
  ended(): void {}
}

function shown(line: string): string {
  return line.length <= SHOWN_CHARACTERS ? line : `${line.slice(0, SHOWN_CHARACTERS)}…`;
}

/** A program that serves nothing: all that it writes is for people. */
export class SilentSpeech implements Speech {
  readonly #listener: Listener;

  /** Hears what it writes. */
  constructor(listener: Listener) {
    this.#listener = listener;
  }

  /** It is told nothing. */
  begin(): void {}

  /** It gets no calls. */
  call(): void {}

  /** It gets none. */
  cancel(): void {}

  /** It cannot be asked. */
  ping(): void {}

  /** It learns of its end by that of its input, or by a signal. */
  drain(): void {}

  line(text: string): void {
    this.#listener.log(text);
  }

  /** Nothing of it is left. */
  ended(): void {}
}
