import type { ClusterError, Json, Sendable } from "../../base/core/mod.ts";
import type {
  CallContext,
  CallOptions,
  HandleOptions,
  QueryAnswer,
  QueryOptions,
  StreamOptions,
} from "../../base/rpc/mod.ts";
import type { Stream } from "../../base/streams/mod.ts";
import type { AskOptions } from "../../cluster/state/access/mod.ts";
import type {
  PublishOptions,
  SubscribeOptions,
  Subscription,
  TopicEvent,
} from "../pubsub/client/mod.ts";
import type { Job, Queue, QueueWorker, WaitOptions, WorkOptions } from "../queues/client/mod.ts";
import type { ChildOutcome, EnqueuedJob, JobEffects, JobOptions } from "../queues/protocol/mod.ts";
import type {
  DistributedTransaction,
  TransactOptions,
  TransactResult,
} from "../transactions/client/mod.ts";
import type { Handler, Handlers, Offer, OfferOptions } from "../client/serving/mod.ts";
import type { Definition } from "./definition.ts";
import type { InputOf, OutputOf } from "./schema.ts";

// In this file `C` is a contract, as in `typeof app`. Each `& string` also makes the compiler's
// messages list the declared names instead of an alias.

/** What a sender passes for one field of a definition; `Absent` if it is not declared. */
export type Sent<Of, Field, Absent = unknown> = Field extends keyof Of ? InputOf<Of[Field]>
  : Absent;

/** What a receiver gets for one field of a definition; `Absent` if it is not declared. */
export type Received<Of, Field, Absent = unknown> = Field extends keyof Of ? OutputOf<Of[Field]>
  : Absent;

/** A body and options as arguments. The body is optional if its type allows that. */
export type BodyArguments<Body, Options> = undefined extends Body ? [body?: Body, options?: Options]
  : [body: Body, options?: Options];

/** The body that a service or queue takes. */
export type BodyOf<Of> = Sent<Of, "body", null | undefined>;

/** What a plain call of a service returns: all its chunks, if it streams. */
export type ReplyOf<Service> = "chunk" extends keyof Service ? Received<Service, "chunk">[]
  : Received<Service, "reply">;

/** What `context.forward` returns for a service with this reply. Return it as it is. */
export interface Forwarded<Reply> {
  /** Exists only for the compiler. */
  readonly "~forwarded": Reply;
}

/** The topics that a pattern stands for. */
export type TopicsOf<Pattern> = Pattern extends `${infer Head}*${infer Tail}`
  ? `${Head}${string}${TopicsOf<Tail>}`
  : Pattern extends `${infer Head}>` ? `${Head}${string}`
  : Pattern & string;

/** A pattern's first token, and the rest or `null`. */
export type FirstToken<Pattern> = Pattern extends `${infer Head}.${infer Tail}` ? [Head, Tail]
  : [Pattern, null];

/** Whether some topic matches both patterns. */
export type Overlaps<Left, Right> = null extends Left | Right ? (Left extends Right ? true : false)
  : ">" extends Left | Right ? true
  : [FirstToken<Left>, FirstToken<Right>] extends [[infer A, infer As], [infer B, infer Bs]]
    ? "*" extends A | B ? Overlaps<As, Bs> : A extends B ? Overlaps<As, Bs> : false
  : never;

/** The declared topics that a topic or pattern matches. */
export type Matching<C extends Definition, Pattern> = {
  [Name in keyof C["topics"]]: true extends Overlaps<Name, Pattern> ? Name : never;
}[keyof C["topics"]];

/** The arguments that follow a topic. */
export type EventArguments<C extends Definition, Topic, Options> = BodyArguments<
  InputOf<C["topics"][Matching<C, Topic>]>,
  Options
>;

/** The events that a pattern matches. Testing `topic` narrows `body`. */
export type TypedEvent<C extends Definition, Pattern> = {
  [Name in keyof C["topics"]]: TopicEvent<OutputOf<C["topics"][Name]>> & {
    readonly topic: TopicsOf<Name>;
  };
}[Matching<C, Pattern>];

/** How to subscribe under a contract. */
export interface TypedSubscribeOptions extends SubscribeOptions {
  /** Receives each event that is skipped as invalid, as it arrived. Default: prints a warning. */
  onInvalid?: ((error: ClusterError, event: TopicEvent) => unknown) | undefined;
}

/** A subscription that delivers only valid events. */
export interface TypedSubscription<Event>
  extends Omit<Subscription, typeof Symbol.asyncIterator>, AsyncIterable<Event> {
  /** How many events it has skipped as invalid. */
  readonly invalid: number;
}

/** A stream whose chunks and result follow a service's definition. */
export interface TypedStream<Service>
  extends Omit<Stream<Received<Service, "chunk">, Received<Service, "reply">>, "send"> {
  /** Sends a chunk to the handler's `context.incoming`. */
  send(chunk: Sent<Service, "incoming", never>): Promise<void>;
}

/** Calls of declared services. */
export interface TypedCaller<C extends Definition> {
  /**
   * Calls a service.
   *
   * @throws {ClusterError} also `BAD_REQUEST` for an invalid body, which is not sent, and
   * `HANDLER_FAILED` for an invalid reply.
   */
  call<Name extends keyof C["services"] & string>(
    service: Name,
    ...rest: BodyArguments<BodyOf<C["services"][Name]>, CallOptions>
  ): Promise<ReplyOf<C["services"][Name]>>;
}

/** Calls and streams of declared services. */
export interface TypedStreamer<C extends Definition> extends TypedCaller<C> {
  /** Calls a service as a stream. */
  stream<Name extends keyof C["services"] & string>(
    service: Name,
    ...rest: BodyArguments<BodyOf<C["services"][Name]>, StreamOptions>
  ): TypedStream<C["services"][Name]>;
}

/** A handler's context under a contract. */
export interface TypedContext<C extends Definition, Incoming = unknown>
  extends
    Omit<CallContext, "call" | "stream" | "publish" | "forward" | "incoming">,
    TypedStreamer<C> {
  /** The same context, for names outside the contract. */
  readonly untyped: CallContext;
  /** The chunks that the caller sends. */
  readonly incoming: AsyncIterable<Incoming>;
  /** Publishes an event within this call's trace. */
  publish<Topic extends TopicsOf<keyof C["topics"]> & string>(
    topic: Topic,
    ...rest: EventArguments<C, Topic, { wait?: boolean }>
  ): Promise<void>;
  /** Hands the call over to a service whose reply fits this one's. */
  forward<Name extends keyof C["services"] & string>(
    service: Name,
    ...rest: BodyArguments<BodyOf<C["services"][Name]>, never>
  ): Forwarded<Sent<C["services"][Name], "reply">>;
}

/** What a handler returns: a reply or a forward, after its chunks if it streams. */
export type HandlerResult<Service, Reply = Sent<Service, "reply">> = "chunk" extends keyof Service ?
    | AsyncGenerator<Sent<Service, "chunk">, Reply | Forwarded<Reply>>
    | Generator<Sent<Service, "chunk">, Reply | Forwarded<Reply>>
  : Reply | Forwarded<Reply> | PromiseLike<Reply | Forwarded<Reply>>;

/** The handler of a declared service. */
export type TypedHandler<C extends Definition, Name extends keyof C["services"]> = (
  body: Received<C["services"][Name], "body", null>,
  context: TypedContext<C, Received<C["services"][Name], "incoming">>,
) => HandlerResult<C["services"][Name]>;

/** Handlers for some of the declared services. */
export type TypedHandlers<C extends Definition> = {
  readonly [Name in keyof C["services"]]?: TypedHandler<C, Name>;
};

/** A job for one of the declared queues. */
export type TypedChildJob<C extends Definition> = {
  [Name in keyof C["queues"]]: JobOptions & { queue: Name; body: BodyOf<C["queues"][Name]> };
}[keyof C["queues"]];

/** The outcomes of child jobs, each with the result of its queue. */
export type TypedOutcomes<C extends Definition, Jobs extends readonly TypedChildJob<C>[]> = {
  -readonly [At in keyof Jobs]: Omit<ChildOutcome, "result"> & {
    result?: ResultOf<C["queues"][Jobs[At]["queue"]]>;
  };
};

/** The result of a queue's jobs. */
export type ResultOf<Of> = Of extends unknown ? Received<Of, "result"> : never;

/** The signals of a queue. */
export type SignalsOf<Of> = "signals" extends keyof Of ? Of["signals"] : Record<never, never>;

/** A job of a declared queue. */
export interface TypedJob<C extends Definition, Name extends keyof C["queues"]>
  extends Omit<Job<Received<C["queues"][Name], "body", null>>, "done" | "waitFor" | "children"> {
  /** The same job, with its body as it was enqueued. */
  readonly untyped: Job;
  /** Marks it done, atomically with `then`. */
  done(
    ...rest: BodyArguments<
      Sent<C["queues"][Name], "result">,
      { then?: Sendable<Omit<JobEffects, "jobs">> & { jobs?: readonly TypedChildJob<C>[] } }
    >
  ): Promise<void>;
  /** Waits for the signal with this name; `null` on timeout. Throws `REJECT` for an invalid one. */
  waitFor<Signal extends keyof SignalsOf<C["queues"][Name]> & string>(
    name: Signal,
    options?: WaitOptions & { signal?: undefined },
  ): Promise<{ value: Received<SignalsOf<C["queues"][Name]>, Signal> } | null>;
  /** Waits for a signal whose name differs from that of the wait. */
  waitFor<Signal extends keyof SignalsOf<C["queues"][Name]> & string>(
    name: string,
    options: WaitOptions & { signal: Signal },
  ): Promise<{ value: Received<SignalsOf<C["queues"][Name]>, Signal> } | null>;
  /** Enqueues jobs once, waits until all have ended, and returns their outcomes. */
  children<Jobs extends readonly TypedChildJob<C>[] | []>(
    name: string,
    jobs: Jobs,
  ): Promise<TypedOutcomes<C, Jobs>>;
}

/** The handler of a declared queue. One that calls `job.done` itself returns nothing. */
export type TypedJobHandler<C extends Definition, Name extends keyof C["queues"]> = (
  job: TypedJob<C, Name>,
) =>
  | Sent<C["queues"][Name], "result">
  | void
  | PromiseLike<Sent<C["queues"][Name], "result"> | void>;

/** A declared queue. */
export interface TypedQueue<C extends Definition, Name extends keyof C["queues"]>
  extends Omit<Queue<Json, BodyOf<C["queues"][Name]>>, "result" | "signal" | "work"> {
  /** Waits for a job's result. Throws `HANDLER_FAILED` for an invalid one. */
  result(id: string, options?: AskOptions): Promise<Received<C["queues"][Name], "result">>;
  /** Sends a signal to a job. */
  signal<Signal extends keyof SignalsOf<C["queues"][Name]> & string>(
    id: string,
    name: Signal,
    ...rest: BodyArguments<
      Sent<SignalsOf<C["queues"][Name]>, Signal>,
      { id?: string | undefined } & AskOptions
    >
  ): Promise<EnqueuedJob>;
  /** Runs a handler for each job. A job with an invalid body or result is dead at once. */
  work(handler: TypedJobHandler<C, Name>, options?: WorkOptions): QueueWorker;
}

/** A distributed transaction under a contract. */
export interface TypedTransaction<C extends Definition>
  extends Omit<DistributedTransaction, "call" | "queue" | "done">, TypedCaller<C> {
  /** The same transaction, for names outside the contract. */
  readonly untyped: DistributedTransaction;
  /** Enqueues jobs. */
  queue<Name extends keyof C["queues"] & string>(
    name: Name,
  ): { put(body: BodyOf<C["queues"][Name]>, options?: JobOptions): void };
  /** Marks a job done, and commits only if this delivery still holds it. */
  done<Name extends keyof C["queues"]>(
    job: TypedJob<C, Name>,
    ...rest: BodyArguments<Sent<C["queues"][NoInfer<Name>], "result">, never>
  ): void;
}

/** What a contract checks on both a node and a client. */
export interface TypedAccess<C extends Definition> extends TypedStreamer<C> {
  /** Calls a service on every member that offers it. An invalid reply is that member's `error`. */
  query<Name extends keyof C["services"] & string>(
    service: Name,
    ...rest: BodyArguments<BodyOf<C["services"][Name]>, QueryOptions>
  ): AsyncIterable<QueryAnswer<ReplyOf<C["services"][Name]>>>;
  /** A handle for a queue. */
  queue<Name extends keyof C["queues"] & string>(name: Name): TypedQueue<C, Name>;
  /** Publishes an event. It does not wait for an asynchronous validator. */
  publish<Topic extends TopicsOf<keyof C["topics"]> & string>(
    topic: Topic,
    ...rest: EventArguments<C, Topic, PublishOptions>
  ): Promise<void>;
  /** Publishes an event, and waits until bound queues have stored it. */
  publishAndWait<Topic extends TopicsOf<keyof C["topics"]> & string>(
    topic: Topic,
    ...rest: EventArguments<C, Topic, PublishOptions>
  ): Promise<void>;
  /** Subscribes to a pattern that matches declared topics. Invalid events are skipped. */
  subscribe<Pattern extends string>(
    pattern: [Matching<C, Pattern>] extends [never] ? keyof C["topics"] & string : Pattern,
    handler?:
      | ((body: TypedEvent<C, Pattern>["body"], event: TypedEvent<C, Pattern>) => unknown)
      | TypedSubscribeOptions,
    options?: TypedSubscribeOptions,
  ): Promise<TypedSubscription<TypedEvent<C, Pattern>>>;
  /** Runs a distributed transaction. */
  transact<Value>(
    work: (tx: TypedTransaction<C>) => Value | Promise<Value>,
    options?: TransactOptions,
  ): Promise<TransactResult<Value>>;
}

/** How a node and a client offer declared services. */
export interface TypedServing<C extends Definition> {
  /** Offers a service from a node. */
  handle<Name extends keyof C["services"] & string>(
    service: Name,
    handler: TypedHandler<C, NoInfer<Name>>,
    options?: HandleOptions,
  ): () => void;
  /** Offers services from a client. */
  offer(handlers: TypedHandlers<C>, options?: OfferOptions): Promise<Offer>;
}

/** What a contract can be bound to: a node or a client. */
export type Bindable = Record<keyof TypedAccess<Definition>, unknown>;

/** A node or client under a contract, as in `Typed<typeof app, ClusterClient>`. */
export type Typed<C extends Definition, Target> =
  & TypedAccess<C>
  & Pick<TypedServing<C>, keyof TypedServing<C> & keyof Target>
  & Omit<Target, keyof TypedAccess<C> | keyof TypedServing<C>>
  & {
    /** The same node or client, for names outside the contract. */
    readonly untyped: Target;
  };

/** An application's services, queues and topics. */
export interface Contract<
  Services extends Definition["services"],
  Queues extends Definition["queues"],
  Topics extends Definition["topics"],
> {
  /** The declared services. */
  readonly services: Services;
  /** The declared queues. */
  readonly queues: Queues;
  /** The declared topics. */
  readonly topics: Topics;
  /** A view of a node or client that checks names, bodies, results and handlers. */
  bind<Target extends Bindable>(target: Target): Typed<this, Target>;
  /** Turns typed handlers into plain ones that validate, for `serve`. */
  handlers(handlers: TypedHandlers<this>): Handlers;
  /** Does the same for one handler, as for `worker.advertise` or a test. */
  handler<Name extends keyof Services & string>(
    service: Name,
    handler: TypedHandler<this, NoInfer<Name>>,
  ): Handler;
  /** Turns a queue's typed handler into a plain one that validates, as for a test. */
  jobHandler<Name extends keyof Queues & string>(
    queue: Name,
    handler: TypedJobHandler<this, NoInfer<Name>>,
  ): (job: Job) => Promise<unknown>;
}
