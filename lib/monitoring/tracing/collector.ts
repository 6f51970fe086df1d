import { type Clock, MachineRunner, messageOf, type Millis } from "../../base/core/mod.ts";
import { COLLECTOR_MS, LAST_SPANS_MS, RETRY_AFTER_MS } from "./limits.ts";
import {
  type BatchFate,
  partialSuccessOf,
  type Span,
  type SpanEffect,
  type SpanInput,
  SpanQueue,
} from "./spans/mod.ts";

/** What a collector responded. */
export interface CollectorResponse {
  /** The HTTP status. */
  readonly status: number;
  /** The `Retry-After` header. */
  readonly retryAfter?: string | null;
  /** The body, or its beginning if it is long. */
  readonly body?: string;
}

/** Posts JSON to a URL. */
export type PostJson = (
  url: string,
  text: string,
  signal: AbortSignal,
  headers?: Readonly<Record<string, string>>,
) => Promise<CollectorResponse>;

/** Retryable statuses (OTLP, "Retryable Response Codes"). */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([429, 502, 503, 504]);

/** Options for exporting spans. */
export interface CollectorOptions {
  /** The collector's URL. */
  readonly url: string;
  /** HTTP headers of every export. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Encodes a batch. */
  readonly encode: (spans: readonly Span[]) => string;
  /** Called with the reason when exports begin to fail. */
  readonly onSilence: (reason: string) => void;
  /** Called when it begins to reject some spans, or to warn about them. */
  readonly onPartial?: (reason: string) => void;
}

/** Exports spans to a collector in the background. */
export class Collector {
  /** The pending spans and counters. */
  readonly queue: SpanQueue = new SpanQueue();
  /** Why the last export failed, if it did. */
  failure: string | undefined;
  readonly #clock: Clock;
  readonly #post: PostJson;
  readonly #options: CollectorOptions;
  readonly #runner: MachineRunner<SpanInput, SpanEffect>;
  readonly #over = new AbortController();
  readonly #ended = Promise.withResolvers<void>();
  /** The warning that was given for the current trouble, which is not repeated. */
  #warned: ((reason: string) => void) | undefined;

  /** Sends nothing until there are spans. */
  constructor(clock: Clock, post: PostJson, options: CollectorOptions) {
    this.#clock = clock;
    this.#post = post;
    this.#options = options;
    const perform = (effect: SpanEffect) => {
      if (effect.type === "ended") this.#ended.resolve();
      else void this.#send(effect.spans);
    };
    this.#runner = new MachineRunner<SpanInput, SpanEffect>(
      clock,
      this.queue,
      { type: "tick" },
      perform,
    );
  }

  /** Queues a span. */
  add(span: Span): void {
    this.#runner.input({ type: "span", span });
  }

  /** Flushes the pending spans, for `LAST_SPANS_MS` at most. */
  async stop(): Promise<void> {
    const timer = this.#clock.setTimer(LAST_SPANS_MS, this.#ended.resolve);
    this.#runner.input({ type: "end" });
    await this.#ended.promise;
    timer.cancel();
    this.#runner.stop();
    this.#over.abort();
  }

  async #send(spans: readonly Span[]): Promise<void> {
    const { url, headers, encode, onSilence, onPartial } = this.#options;
    let fate: BatchFate = "unanswered";
    let failure: string | undefined;
    let rejected = 0;
    let pauseMs = 0;
    try {
      const { status, retryAfter, body = "" } = await this.#within(
        COLLECTOR_MS,
        (signal) => this.#post(url, encode(spans), signal, headers),
      );
      if (status >= 200 && status < 300) {
        fate = "taken";
        const partial = partialSuccessOf(body, spans.length);
        rejected = partial?.rejected ?? 0;
        failure = partial?.reason;
      } else {
        failure = `it answers ${status}`;
        if (!RETRYABLE_STATUSES.has(status)) fate = "refused";
        else pauseMs = retryDelay(retryAfter ?? "", this.#clock.wallTime());
      }
    } catch (error) {
      failure = messageOf(error);
    }
    if (this.#over.signal.aborted) return;
    const warn = fate === "taken" ? onPartial : onSilence;
    if (failure !== undefined && this.#warned !== warn) warn?.(failure);
    this.#warned = failure === undefined ? undefined : warn;
    this.failure = failure;
    this.#runner.input({ type: "answered", fate, rejected, pauseMs });
  }

  /** Aborts an export on timeout, or when the node stops. */
  async #within(
    timeoutMs: Millis,
    post: (signal: AbortSignal) => Promise<CollectorResponse>,
  ): Promise<CollectorResponse> {
    const late = new AbortController();
    const timer = this.#clock.setTimer(
      timeoutMs,
      () => late.abort(new Error(`it has not answered in ${timeoutMs} ms`)),
    );
    try {
      return await post(AbortSignal.any([late.signal, this.#over.signal]));
    } finally {
      timer.cancel();
    }
  }
}

/** Reads `Retry-After`, which is seconds or a date (RFC 9110, 10.2.3); 0 if it is neither. */
function retryDelay(header: string, wallTime: number): Millis {
  const delayMs = /^\d+$/.test(header) ? Number(header) * 1_000 : Date.parse(header) - wallTime;
  return delayMs > 0 ? Math.min(delayMs, RETRY_AFTER_MS) : 0;
}
