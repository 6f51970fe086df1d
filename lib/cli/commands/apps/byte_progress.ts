import type { Clock } from "../../../base/core/mod.ts";
import type { CommandContext } from "../../context.ts";
import { formatBytes, type ProgressLine } from "../../terminal/mod.ts";
import type { AppSession } from "./app_session.ts";
import { UPLOAD_LINE_MS } from "./limits.ts";

/** Shows the progress of an upload or pull: a bar on a terminal, otherwise an occasional line. */
export class ByteProgress implements Disposable {
  readonly #session: AppSession;
  readonly #clock: Clock;
  readonly #isTerminal: boolean;
  readonly #heading: string;
  readonly #line: ProgressLine;
  #printedAt: number;

  /** `work` labels the bar, and `heading` starts each line. */
  constructor(session: AppSession, context: CommandContext, work: string, heading: string) {
    this.#session = session;
    this.#clock = context.ports().clock;
    this.#isTerminal = context.output.isTerminal;
    this.#heading = heading;
    this.#line = context.progress(work);
    this.#printedAt = this.#clock.now();
  }

  /** Reports the bytes transferred so far, of a total that is 0 if unknown. Completion is left for the caller to report. */
  update(bytes: number, totalBytes: number): void {
    if (bytes === totalBytes) return;
    const now = this.#clock.now();
    const detail = formatBytes(bytes) + (totalBytes > 0 ? ` of ${formatBytes(totalBytes)}` : "");
    this.#line.tell(bytes, totalBytes, detail);
    if (this.#isTerminal || now - this.#printedAt < UPLOAD_LINE_MS) return;
    this.#printedAt = now;
    this[Symbol.dispose]();
    this.#session.say(`${this.#heading}: ${detail}`);
  }

  /** Erases the bar. */
  [Symbol.dispose](): void {
    this.#line[Symbol.dispose]();
  }
}
