import {
  type Address,
  type CarriedPaths,
  checkNoOptions,
  checkOptions,
  ClusterError,
  invariant,
  type Json,
  type JsonObject,
  type Millis,
  type Need,
  NO_NEEDS,
  type NodeId,
  type Rights,
  type Sendable,
} from "../core/mod.ts";
import {
  type CallContext,
  type CallFate,
  type CallOptions,
  checkCallOptions,
  type ClientCallOptions,
  PUBLISH_SERVICE,
  type ServiceHandler,
  type StreamOptions,
  SUBSCRIBE_SERVICE,
} from "./call_context.ts";
import { ChunkReader, openStream, type Pipe, type Stream } from "../streams/mod.ts";
import type { Connection } from "../transport/mod.ts";
import { Forward } from "./forward.ts";
import type { CallTracker } from "./call_tracker.ts";
import { isLongPoll } from "./waiting_calls.ts";

/** Routes calls to members. Implemented in `services`. */
export interface ServiceChooser {
  /** Serves a client's call here or on another member, and records in `fate` whether it started. */
  serve(
    body: Json,
    context: ServedCall,
    fate: CallFate,
    options: ClientCallOptions,
  ): ReturnType<ServiceHandler>;
  /** Whether routing a call of that service may look inside its body. */
  readsBody?(service: string): boolean;
  /** Makes a nested call for a handler: see `CallContext.call`. */
  callWithin(
    context: CallContext,
    service: string,
    body: Json | undefined,
    options: CallOptions | undefined,
  ): Promise<Json>;
}

/** A call that this node serves. */
export class ServedCall implements CallContext {
  /** A route changes it to a variant. */
  service: string;
  readonly from: NodeId | undefined;
  readonly deadline: Millis;
  /** Whether it is a subscription or long poll, which a leaving node does not wait for. */
  readonly isWatch: boolean;
  readonly trace: string | undefined;
  traceparent: string | undefined;
  tracestate: string | undefined;
  principal: string | undefined;
  client: string | undefined;
  /** What the caller sent beside the body. */
  meta: JsonObject | undefined;
  /** Set for a stream, and for a call from a client: the other end of its connection. */
  remote: Address | undefined;
  /** Set for a stream or a client's call that arrived over a connection. */
  declare connection?: Connection;
  /** Set for a job: even when abandoned, the call fails only once its worker has stopped. */
  declare waitsForHandler?: true;
  /** The calling client's rights; `undefined` for members and for proxied calls. */
  rights: Rights | undefined;
  /** The rights that the call requires, in a secured cluster. */
  needs: readonly Need[] = NO_NEEDS;
  readonly #chooser: Pick<ServiceChooser, "callWithin"> | undefined;
  /** Called when the caller stops waiting. A single listener, cheaper than `signal`. */
  onAbandoned: ((reason: ClusterError) => void) | undefined;
  /** Where its reply may have `EncodedJson`, because the caller only passes that on. */
  carried: CarriedPaths | undefined;
  /** Present if the call is a stream. */
  pipe: Pipe | undefined;
  /** The token of the transaction that it is in. */
  tx: string | undefined;
  declare branch?: string | undefined;
  /** The time until that transaction times out, as of the start of the call. */
  declare branchTimeoutMs?: Millis;
  /** Follows the calls that its handler makes in that transaction. */
  declare nestedCalls?: CallTracker;
  #incoming: ChunkReader | undefined;
  #abort: AbortController | undefined;
  #reason: ClusterError | undefined;

  /** `chooser` routes the handler's nested calls. */
  constructor(
    service: string,
    from: NodeId | undefined,
    deadline: Millis,
    body: unknown,
    trace?: string,
    chooser?: Pick<ServiceChooser, "callWithin">,
  ) {
    this.service = service;
    this.from = from;
    this.deadline = deadline;
    this.trace = trace;
    this.#chooser = chooser;
    this.isWatch = service === SUBSCRIBE_SERVICE || isLongPoll(service, body);
  }

  get signal(): AbortSignal {
    // Created lazily: most handlers never use it, and it costs as much as the rest of the call.
    if (this.#abort === undefined) {
      this.#abort = new AbortController();
      if (this.#reason !== undefined) this.#abort.abort(this.#reason);
    }
    return this.#abort.signal;
  }

  get isAbandoned(): boolean {
    return this.#reason !== undefined;
  }

  /** The error code with which the call was abandoned, if it was. */
  get abandonedBy(): string | undefined {
    return this.#reason?.code;
  }

  call<Reply = Json>(
    service: string,
    body?: unknown,
    options?: CallOptions,
  ): Promise<Reply> {
    try {
      checkCallOptions(options);
    } catch (error) {
      return Promise.reject(error);
    }
    invariant(this.#chooser !== undefined, "a node that serves calls can make them");
    if (this.nestedCalls !== undefined && options?.tx === undefined) {
      return this.nestedCalls.track(
        service,
        () => this.call<Reply>(service, body, { ...options, tx: this.tx ?? null }),
      );
    }
    return this.#chooser.callWithin(this, service, body as Json, options) as Promise<Reply>;
  }

  /** In a transaction, its participant replaces this method. */
  enlist(resource: string, ..._rest: unknown[]): Promise<never> {
    const reason =
      `"${this.service}" needs a transaction to enlist "${resource}": call it in transact()`;
    return Promise.reject(new ClusterError("BAD_REQUEST", reason));
  }

  stream<Output = Json, Result = Json>(
    service: string,
    body?: unknown,
    options: StreamOptions = {},
  ): Stream<Output, Result> {
    checkCallOptions(options, true);
    return openStream(options, (all) => {
      this.pipe?.adopt(all.pipe);
      return this.call(service, body, all);
    });
  }

  async publish(topic: string, body?: unknown, options: { wait?: boolean } = {}): Promise<void> {
    checkOptions("publish", options, { wait: true });
    await this.call(PUBLISH_SERVICE, { events: [{ topic, body }], ...options }, { tx: null });
  }

  get incoming(): AsyncIterable<Json> {
    const { pipe } = this;
    return pipe === undefined ? noChunks() : this.#incoming ??= new ChunkReader(pipe, pipe.input);
  }

  forward(service: string, body?: unknown, extra?: unknown): Sendable {
    checkNoOptions("forward", extra, "use call");
    return new Forward(service, body);
  }

  /** Tells the handler to stop, although the caller still waits for an answer. */
  interrupt(reason: ClusterError): void {
    const { onAbandoned } = this;
    this.onAbandoned = undefined;
    (this.#abort ??= new AbortController()).abort(reason);
    onAbandoned?.(reason);
  }

  /** Tells the handler that the caller has stopped waiting. */
  abandon(reason: ClusterError): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.pipe?.fail(reason);
    this.#abort?.abort(reason);
    this.onAbandoned?.(reason);
  }
}

async function* noChunks(): AsyncGenerator<Json> {}
