import {
  type Capability,
  type Clock,
  ClusterError,
  EncodedJson,
  FRAME_BYTES,
  isInteger,
  type Json,
  type Millis,
  OUTCOME_UNKNOWN,
  parsedJson,
  RenewedMap,
  Signal,
  USUAL_PRIORITY,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import {
  type CallFate,
  checkForwards,
  Forward,
  type InternalCallOptions,
  isHandoff,
  isSystemService,
  needsMeta,
  type ParticipantChannel,
  type ParticipantSlot,
  priorityOf,
  type QueueingHandler,
  type ServedCall,
} from "../../../base/rpc/mod.ts";
import type {
  CallNumber,
  ProgramEffect,
  ProgramInput,
  ReturnedCall,
  WorkerNumber,
} from "../supervision/mod.ts";
import { AHEAD_CHARACTERS } from "../limits.ts";
import type { WorkerCall } from "./codec.ts";
import type { CallForWorker, ParentCall } from "./worker_calls.ts";

interface UnansweredCall {
  /** Serialized, because the caller may change the object afterwards. */
  readonly body: string;
  readonly context: ServedCall;
  readonly fate: CallFate;
  readonly resolve: (body: Json) => void;
  readonly reject: (error: ClusterError) => void;
  /** `undefined` while the call is queued. */
  worker: WorkerNumber | undefined;
  /** Of a call that `waitsForHandler`: what it fails with once its worker has stopped. */
  failure?: ClusterError;
  /** Whether its worker was told to drain, so that the worker's exit is not a crash. */
  isDraining?: true;
  /** Set if it only reserves a slot, and is never sent. */
  readonly onSlot?: (worker: WorkerNumber, concurrency: number, hasOnePhase: boolean) => void;
}

/** A program's incoming calls. Each is answered exactly once, whatever happens to its worker. */
export class ProgramCalls {
  /** Fires before a transaction or a call with a priority is queued: no call may bypass those. */
  readonly onOrdered: Signal = new Signal();
  #orderedAt: Millis = -Infinity;
  /** The reservations of transactions, whether queued or granted. */
  readonly #reserved = new Set<CallNumber>();
  /** Accepted calls that will reserve a slot once the master has enlisted the program. */
  readonly #expected = new Set<ServedCall>();
  readonly #clock: Clock;
  readonly #input: (input: ProgramInput) => void;
  readonly #unanswered = new RenewedMap<CallNumber, UnansweredCall>();
  /** Calls that have failed for their callers, but whose workers may still forward them. */
  readonly #orphans = new Map<CallNumber, UnansweredCall>();
  #last: CallNumber = 0;
  /** Called when the queue is empty. */
  readonly #handedOut: (() => void)[] = [];

  /** `input` feeds the supervision state machine, which picks the workers. */
  constructor(clock: Clock, input: (input: ProgramInput) => void) {
    this.#clock = clock;
    this.#input = input;
  }

  /** Serves a call as soon as a worker is free. */
  readonly serve: QueueingHandler = (body, context, fate) => this.#serve(body, context, fate);

  /** When `onOrdered` last fired; `Infinity` while a transaction holds or awaits a slot. */
  get orderedAt(): Millis {
    return this.#reserved.size > 0 ? Infinity : this.#orderedAt;
  }

  #noteOrdered(): void {
    this.#orderedAt = this.#clock.now();
    this.onOrdered.emit();
  }

  /** A number for a call that may be adopted later. */
  nextNumber(): CallNumber {
    return ++this.#last;
  }

  /** Takes over a direct call that a worker is running, and resolves to its answer. */
  adopt(worker: WorkerNumber, call: CallNumber, context: ServedCall): Promise<Json> {
    const { deadline, service } = context;
    return new Promise((resolve, reject) => {
      const fate = { isUnstarted: false };
      this.#unanswered.set(call, { body: "", context, fate, resolve, reject, worker });
      context.onAbandoned = (reason) => this.#abandoned(call, reason);
      this.#input({ type: "adopted", worker, call, deadline, service });
    });
  }

  /** Reaches one worker, bypassing the queue. */
  channelTo(worker: WorkerNumber): ParticipantChannel {
    return { call: (body, context, fate) => this.#serve(body, context, fate, worker) };
  }

  /** See `ParticipantPool.reserve`. */
  reserve(context: ServedCall, until: Millis): Promise<ParticipantSlot> {
    const call = ++this.#last;
    this.#expected.delete(context);
    this.#reserved.add(call);
    this.#noteOrdered();
    return new Promise((resolve, fail) => {
      const reject = (error: ClusterError): void => {
        this.#reserved.delete(call);
        fail(error);
      };
      const onSlot = (worker: WorkerNumber, concurrency: number, hasOnePhase: boolean): void => {
        const release = (): void => {
          this.#reserved.delete(call);
          this.#input({ type: "answered", worker, call });
        };
        this.#input({ type: "hold", worker, call, until });
        resolve({ ...this.channelTo(worker), concurrency, hasOnePhase, release });
      };
      const unsent = { body: "", fate: { isUnstarted: true }, resolve() {}, worker: undefined };
      this.#unanswered.set(call, { ...unsent, context, reject, onSlot });
      context.onAbandoned = (reason) => this.#abandoned(call, reason);
      const { deadline, service } = context;
      const priority = priorityOf(context);
      this.#input({
        type: "call",
        call,
        deadline,
        priority,
        ...!isSystemService(service) && { service },
      });
    });
  }

  /** Grants a slot if that call is a reservation, and returns whether it is. */
  grant(
    worker: WorkerNumber,
    call: CallNumber,
    concurrency: number,
    hasOnePhase: boolean,
  ): boolean {
    const onSlot = this.#unanswered.get(call)?.onSlot;
    if (onSlot === undefined) return false;
    this.#unanswered.delete(call);
    onSlot(worker, concurrency, hasOnePhase);
    this.#lookForWaiting();
    return true;
  }

  #serve(body: Json, context: ServedCall, fate: CallFate, worker?: WorkerNumber): Promise<Json> {
    const { deadline } = context;
    const call = ++this.#last;
    const text = textOf(context.service, body);
    if (priorityOf(context) !== USUAL_PRIORITY) this.#noteOrdered();
    return new Promise((resolve, reject) => {
      this.#unanswered.set(call, { body: text, context, fate, resolve, reject, worker: undefined });
      context.onAbandoned = (reason) => this.#abandoned(call, reason);
      this.#input(
        worker === undefined
          ? {
            type: "call",
            call,
            deadline,
            service: context.service,
            priority: priorityOf(context),
            isPlain: isPlain(context, text),
          }
          : { type: "pinned", worker, call, deadline },
      );
    });
  }

  /** Resolves when no call is queued. */
  handedOut(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#handedOut.push(resolve);
    this.#lookForWaiting();
    return promise;
  }

  /** See `ParticipantPool.expect`. */
  expect(context: ServedCall): () => void {
    this.#expected.add(context);
    return () => {
      if (this.#expected.delete(context)) this.#lookForWaiting();
    };
  }

  #lookForWaiting(): void {
    if (this.#handedOut.length === 0 || this.#expected.size > 0) return;
    if (this.#unanswered.values().some(({ worker }) => worker === undefined)) return;
    for (const resolve of this.#handedOut.splice(0)) resolve();
  }

  /** A protocol extension that a call needs, and that is not among a worker's. */
  missingFor(call: CallNumber, capabilities?: readonly Capability[]): Capability | undefined {
    const context = this.#unanswered.get(call)?.context;
    if (context?.pipe !== undefined && !capabilities?.includes("streams")) return "streams";
    if (context && needsMeta(context) && !capabilities?.includes("meta")) return "meta";
    const isReservation = this.#unanswered.get(call)?.onSlot !== undefined;
    if (isReservation && !capabilities?.includes("transactions")) return "transactions";
    const isConversation = context?.pipe !== undefined && context.tx !== undefined;
    if (isConversation && !capabilities?.includes("transactions-0.5")) return "transactions-0.5";
    return undefined;
  }

  /** Fails a call that no worker has seen. */
  refuse(call: CallNumber, error: ClusterError): void {
    this.#unanswered.get(call)?.reject(error);
    this.#unanswered.delete(call);
    this.#lookForWaiting();
  }

  /** Fails the queued calls of services that no worker serves any more, so they go elsewhere. */
  refuseUnserved(served: ReadonlySet<string>): void {
    for (const [call, { worker, context: { service } }] of [...this.#unanswered]) {
      if (worker !== undefined || served.has(service) || isSystemService(service)) continue;
      this.refuse(call, new ClusterError("UNAVAILABLE", `No worker here serves "${service}" now`));
      this.#input({ type: "cancel", call });
    }
  }

  /** Assigns a call to a worker. Returns `undefined` if the call was abandoned. */
  dispatch(worker: WorkerNumber, call: CallNumber): WorkerCall | undefined {
    const unanswered = this.#unanswered.get(call);
    if (unanswered === undefined) return undefined;
    const { body, context, fate } = unanswered;
    const { service, from, principal: client, trace, traceparent, tracestate, pipe } = context;
    unanswered.worker = worker;
    fate.isUnstarted = false;
    this.#lookForWaiting();
    const timeoutMs = this.#leftMs(context.deadline);
    const { tx, branch, branchTimeoutMs } = context;
    return {
      service,
      body,
      timeoutMs,
      from,
      client,
      inbox: context.client,
      meta: context.meta,
      trace,
      traceparent,
      tracestate,
      pipe,
      ...tx && { tx, branch, branchTimeoutMs },
    };
  }

  /** Undoes `dispatch`. */
  takeBack(worker: WorkerNumber, call: CallNumber): ReturnedCall {
    const unanswered = this.#unanswered.get(call);
    if (unanswered?.worker === worker && unanswered.failure === undefined) {
      unanswered.worker = undefined;
      unanswered.fate.isUnstarted = true;
    } else this.answered(worker, call, null);
    return { call, priority: priorityOf(unanswered?.context ?? {}) };
  }

  /**
   * What a worker's nested calls inherit from a call; `undefined` if it no longer serves that call.
   */
  servedBy(worker: WorkerNumber, call: CallNumber): ParentCall | undefined {
    const unanswered = this.#unanswered.get(call);
    if (unanswered === undefined || unanswered.worker !== worker) return undefined;
    const { deadline, trace, traceparent, tracestate, tx, nestedCalls } = unanswered.context;
    return {
      timeoutMs: this.#leftMs(deadline),
      trace,
      traceparent: traceparent ?? "",
      tracestate,
      ...tx && { tx, nestedCalls },
    };
  }

  #leftMs(deadline: Millis): Millis {
    return Math.max(1, Math.ceil(deadline - this.#clock.now()));
  }

  /**
   * Takes a worker's answer if it is a forward that is handed off, and returns whether it is. This
   * node then makes the next call with `make`, even if the caller has gone.
   */
  handOff(
    worker: WorkerNumber,
    call: CallNumber,
    answer: Json | ClusterError,
    make: CallForWorker,
  ): boolean {
    if (!(answer instanceof Forward) || !isHandoff(answer)) return false;
    const served = this.#unanswered.get(call) ?? this.#orphans.get(call);
    if (served?.worker !== worker || served.context.pipe || served.context.tx) return false;
    this.#unanswered.delete(call);
    this.#orphans.delete(call);
    forwardOf(served.context, answer, make).then(served.resolve, served.reject);
    return true;
  }

  /** Takes a worker's reply or error. Late ones are normal, and are dropped. */
  answered(worker: WorkerNumber, call: CallNumber, answer: Json | ClusterError): void {
    if (this.#orphans.get(call)?.worker === worker) this.#orphans.delete(call);
    const unanswered = this.#unanswered.get(call);
    if (unanswered === undefined || unanswered.worker !== worker) return;
    this.#unanswered.delete(call);
    if (unanswered.failure !== undefined) unanswered.reject(unanswered.failure);
    else if (answer instanceof ClusterError) unanswered.reject(answer);
    else unanswered.resolve(unanswered.context.carried ? answer : parsedAnswer(answer));
  }

  /** Performs a `fail` effect. `program` is named in the hint to read its logs. */
  fail(
    { call, code, reason, isUnstarted }: ProgramEffect & { type: "fail" },
    program: string,
  ): void {
    const unanswered = this.#unanswered.get(call);
    if (unanswered === undefined) return;
    const message = code === "WORKER_LOST" ? `${reason} (muster logs ${program})` : reason;
    const details = { ...OUTCOME_UNKNOWN.details, ...unanswered.isDraining && { stopped: true } };
    this.#reject(call, unanswered, new ClusterError(code, message, isUnstarted ? {} : { details }));
    this.#lookForWaiting();
  }

  /** A worker was told to finish its calls and exit. */
  draining(worker: WorkerNumber): void {
    for (const unanswered of this.#unanswered.values()) {
      if (unanswered.worker === worker && unanswered.context.waitsForHandler) {
        unanswered.isDraining = true;
      }
    }
  }

  /** A worker's processes are gone: the calls that waited for that fail now. */
  ended(worker: WorkerNumber): void {
    for (const [call, orphan] of this.#orphans) {
      if (orphan.worker === worker) this.#orphans.delete(call);
    }
    for (const [call, { failure }] of [...this.#unanswered]) {
      if (failure !== undefined) this.answered(worker, call, failure);
    }
  }

  #reject(call: CallNumber, unanswered: UnansweredCall, error: ClusterError): void {
    unanswered.failure ??= error;
    if (unanswered.context.waitsForHandler && unanswered.worker !== undefined) return;
    this.#unanswered.delete(call);
    if (unanswered.worker !== undefined) this.#orphans.set(call, unanswered);
    unanswered.reject(error);
  }

  #abandoned(call: CallNumber, reason: ClusterError): void {
    const unanswered = this.#unanswered.get(call);
    if (unanswered === undefined) return;
    // The machine enforces deadlines itself, but knows nothing of idle streams.
    if (reason.code === "TIMEOUT" && unanswered.context.pipe === undefined) return;
    this.#reject(call, unanswered, reason);
    this.#input({ type: "cancel", call });
    this.#lookForWaiting();
  }
}

/**
 * Whether a call may be sent ahead. Jobs, and handoffs, which have `meta` as priorities do, must
 * survive the crash of a worker that has not started them.
 */
function isPlain({ pipe, tx, meta, waitsForHandler }: ServedCall, body: string): boolean {
  return !pipe && !tx && !meta && !waitsForHandler && body.length <= AHEAD_CHARACTERS;
}

/** A worker's answer for a caller that looks inside, such as middleware. */
function parsedAnswer(answer: Json): Json {
  if (!(answer instanceof Forward)) return parsedJson(answer);
  const { service, body, principal, meta } = answer;
  return new Forward(service, parsedJson(body), principal, meta) as unknown as Json;
}

/** Makes the call that a forward asks for. Its `meta` counts the forwards, to end a cycle. */
async function forwardOf(
  context: ServedCall,
  forward: Forward,
  make: CallForWorker,
): Promise<Json> {
  const { service, body, principal = context.principal } = forward;
  const { signal, trace, traceparent = "", tracestate, client: inbox } = context;
  const before = context.meta?.["forwards"];
  const forwards = isInteger(before) ? before + 1 : 1;
  checkForwards(context.service, service, forwards);
  const meta = { ...forward.meta, handoff: true, forwards };
  const inherited = { signal, trace, traceparent, tracestate, inbox, principal };
  const options: InternalCallOptions = { ...inherited, meta, carried: context.carried };
  return await make(service, body, options);
}

/** Serializes a body. Throws `TOO_LARGE` if it would not fit a frame. */
function textOf(service: string, body: Json): string {
  if (body instanceof EncodedJson && body.bytes <= FRAME_BYTES) return body.text;
  const text = JSON.stringify(body);
  // UTF-8 takes at most three bytes per UTF-16 unit, so most strings need no counting.
  if (text.length * 3 <= FRAME_BYTES || utf8Bytes(text) <= FRAME_BYTES) return text;
  const reason = `The body for "${service}" is over the limit of ${FRAME_BYTES} bytes`;
  throw new ClusterError("TOO_LARGE", reason);
}
