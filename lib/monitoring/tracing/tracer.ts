import {
  type Clock,
  ClusterError,
  type Json,
  type Millis,
  type NodeId,
  type Random,
} from "../../base/core/mod.ts";
import {
  type CallFailure,
  type CallFollower,
  type CallTracer,
  isClusterService,
  isTraceparent,
  type OutgoingRequest,
  type ServedCall,
  type ServiceHandler,
} from "../../base/rpc/mod.ts";
import { type Span, SPAN_KINDS } from "./spans/mod.ts";

/** The placeholder parent of root spans, which is not a valid span id. */
const NO_PARENT = "0".repeat(16);

/** What a tracer needs of its node. */
export interface TracingNode {
  /** The clock, and the randomness for ids and sampling. */
  readonly ports: { readonly clock: Clock; readonly random: Random };
  /** The node's name, which may change while it joins. */
  readonly self: { readonly name: string };
}

/** Creates the spans of a node's sampled calls. */
export class Tracer implements CallTracer {
  /** Traces started on this node. */
  begun = 0;
  readonly #node: TracingNode;
  readonly #ratio: number;
  readonly #nameOf: (member: NodeId) => string;
  readonly #ended: (span: Span) => void;
  /** The offset from the monotonic clock, which has microseconds, to Unix time. */
  #epoch = NaN;

  /** `ratio` is the fraction of untraced calls that start a trace; `ended` receives each span. */
  constructor(
    node: TracingNode,
    ratio: number,
    nameOf: (member: NodeId) => string,
    ended: (span: Span) => void,
  ) {
    this.#node = node;
    this.#ratio = ratio;
    this.#nameOf = nameOf;
    this.#ended = ended;
  }

  begin(service: string, given: string | undefined): string | undefined {
    return given === undefined && isClusterService(service) ? undefined : this.#traceOf(given);
  }

  send(member: NodeId, request: OutgoingRequest): OutgoingRequest {
    const { service, traceparent, attempt = 1 } = request;
    if (!isSampled(traceparent) || isClusterService(service)) return request;
    const span = this.#open("client", "call", service, traceparent, request.tracestate, {
      "muster.member": this.#nameOf(member),
      "muster.attempt": attempt,
      ...request.forwards !== undefined && { "muster.forwards": request.forwards },
    }, request.pipe);
    return { ...request, traceparent: span.traceparent, follower: new TracedTry(request, span) };
  }

  takes(context: ServedCall): boolean {
    const { service, from, traceparent } = context;
    if (traceparent !== undefined) return isSampled(traceparent) && !isClusterService(service);
    // Sampling of a member's call was decided where it began.
    if (from !== undefined || isClusterService(service)) return false;
    const begun = this.#drawTrace();
    if (begun !== undefined) context.traceparent = begun;
    return begun !== undefined;
  }

  serve(
    how: "serve" | "pass",
    context: ServedCall,
    run: () => ReturnType<ServiceHandler>,
  ): ReturnType<ServiceHandler> {
    const { service, traceparent = "" } = context;
    const span = this.#open(
      "server",
      how,
      service,
      traceparent,
      context.tracestate,
      {},
      context.pipe,
    );
    context.traceparent = span.traceparent;
    let result: ReturnType<ServiceHandler>;
    try {
      result = run();
    } catch (error) {
      span.end(codeOf(error));
      throw error;
    }
    if (result instanceof Promise) return endWith(span, result, () => undefined);
    span.end();
    return result;
  }

  job<Result>(
    how: "enqueue" | "run" | "publish" | "receive",
    queue: string,
    given: string | undefined,
    run: (traceparent: string | undefined) => Promise<Result>,
  ): Promise<Result> {
    const traceparent = this.#traceOf(given);
    if (!isSampled(traceparent)) return run(traceparent);
    const span = this.#open(
      how === "run" || how === "receive" ? "consumer" : "producer",
      how,
      queue,
      traceparent,
    );
    return endWith(span, run(span.traceparent), () => undefined);
  }

  transaction<Result>(
    step: string,
    given: string | undefined,
    run: (traceparent: string | undefined) => Promise<Result>,
  ): Promise<Result> {
    const traceparent = this.#traceOf(given);
    if (!isSampled(traceparent)) return run(traceparent);
    const span = this.#open("client", "tx", step, traceparent);
    return endWith(span, run(span.traceparent), () => undefined);
  }

  operate<Answer extends object>(
    operation: string,
    given: string | undefined,
    run: () => Promise<Answer>,
  ): Promise<Answer> {
    const traceparent = this.#traceOf(given);
    if (!isSampled(traceparent)) return run();
    return endWith(this.#open("client", "state", operation, traceparent), run(), refusalOf);
  }

  /** The caller's trace, or a new one if this operation is sampled. `""` opts out. */
  #traceOf(given: string | undefined): string | undefined {
    if (isTraceparent(given)) return given;
    return given === "" ? undefined : this.#drawTrace();
  }

  /** Starts a trace with probability `ratio`. */
  #drawTrace(): string | undefined {
    if (this.#node.ports.random.next() >= this.#ratio) return undefined;
    this.begun++;
    return `00-${this.#drawId(4)}-${NO_PARENT}-01`;
  }

  #drawId(words: number): string {
    const { random } = this.#node.ports;
    const draw = () => Math.floor(random.next() * 2 ** 32).toString(16).padStart(8, "0");
    return Array.from({ length: words }, draw).join("");
  }

  #open(
    kind: keyof typeof SPAN_KINDS,
    how: string,
    method: string,
    traceparent: string,
    traceState?: string,
    more: Span["attributes"] = {},
    pipe?: ServedCall["pipe"],
  ): OpenSpan {
    const { ports: { clock }, self } = this.#node;
    const traceId = traceparent.slice(3, 35);
    const parentId = traceparent.slice(36, 52);
    const spanId = this.#drawId(2);
    const openedAt = clock.now();
    const startedAt = this.#wallTime(openedAt);
    return {
      traceparent: `00-${traceId}-${spanId}-${traceparent.slice(53)}`,
      end: (error) =>
        this.#ended({
          traceId,
          spanId,
          parentId: parentId === NO_PARENT ? undefined : parentId,
          ...traceState !== undefined && { traceState },
          name: `${how} ${method}`,
          kind: SPAN_KINDS[kind],
          startedAt,
          tookMs: clock.now() - openedAt,
          attributes: {
            "rpc.system": "muster",
            "rpc.method": method,
            "muster.node": self.name,
            ...more,
            ...pipe && {
              "muster.stream.input_chunks": pipe.input.chunks,
              "muster.stream.output_chunks": pipe.output.chunks,
            },
          },
          error,
        }),
    };
  }

  #wallTime(now: Millis): number {
    const wall = this.#node.ports.clock.wallTime();
    // The wall clock has whole milliseconds and may jump, so resync only beyond 2 ms.
    if (!(Math.abs(now + this.#epoch - wall) <= 2)) this.#epoch = wall - now;
    return now + this.#epoch;
  }
}

/** Reads the `sampled` bit of the trace flags. */
function isSampled(traceparent: string | undefined): traceparent is string {
  return traceparent !== undefined && (parseInt(traceparent.slice(53), 16) & 1) === 1;
}

/** Ends a span when `work` settles. `refusalOf` extracts an error code from its result. */
function endWith<Answer>(
  span: OpenSpan,
  work: Promise<Answer>,
  refusalOf: (answer: Answer) => string | undefined,
): Promise<Answer> {
  return work.then((answer) => {
    span.end(refusalOf(answer));
    return answer;
  }, (error) => {
    span.end(codeOf(error));
    throw error;
  });
}

/** The shared state returns refusals as results instead of throwing. */
function refusalOf(answer: { ok?: boolean; error?: { code: string } }): string | undefined {
  return answer.ok === false ? answer.error?.code : undefined;
}

function codeOf(thrown: unknown): string {
  return thrown instanceof ClusterError ? thrown.code : "HANDLER_FAILED";
}

/** A span in progress. */
export interface OpenSpan {
  /** The `traceparent` for child spans. */
  readonly traceparent: string;
  /** Ends the span, with an error code if it failed. */
  end(error?: string): void;
}

/** Ends the span of one call attempt, and notifies the call's own follower. */
export class TracedTry implements CallFollower {
  readonly #request: OutgoingRequest;
  readonly #span: OpenSpan;

  /** `request` is the original, so that a retry is not a child of this span. */
  constructor(request: OutgoingRequest, span: OpenSpan) {
    this.#request = request;
    this.#span = span;
  }

  answered(sentAt: Millis): void {
    this.#span.end();
    this.#request.follower?.answered(sentAt);
  }

  failed(_sent: OutgoingRequest, failure: CallFailure): Promise<Json> {
    this.#span.end(failure.error.code);
    const { follower } = this.#request;
    return follower === undefined
      ? Promise.reject(failure.error)
      : follower.failed(this.#request, failure);
  }
}
