import type { Clock, JsonObject } from "../../base/core/mod.ts";
import type { CallTracer } from "../../base/rpc/mod.ts";
import {
  applyAll,
  type AskOptions,
  type Command,
  type GetRequest,
  type GetResult,
  type ListRequest,
  type ListResult,
  type Outcome,
  type OutcomeOf,
  outcomesOfAll,
  type ReadOutcome,
  REPEATABLE_COMMANDS,
  type StateEngine,
  type WatchOutcome,
  type WatchRequest,
} from "./access/mod.ts";

/** Traces application requests, except background ones (keep-alives, sessions, watches). */
export class TracedEngine implements StateEngine {
  readonly clock: Clock;
  readonly #tracer: () => CallTracer | undefined;
  readonly #engine: StateEngine;

  /** Wraps `engine`. `tracer` returns `undefined` if tracing is off. */
  constructor(engine: StateEngine, tracer: () => CallTracer | undefined = () => undefined) {
    this.#tracer = tracer;
    this.#engine = engine;
    this.clock = engine.clock;
  }

  get isOver(): boolean {
    return this.#engine.isOver === true;
  }

  apply<C extends Command>(command: C, options: AskOptions = {}): Promise<OutcomeOf<C>> {
    const apply = () => this.#engine.apply(command, options);
    return REPEATABLE_COMMANDS.has(command.type)
      ? apply()
      : this.#operate(command.type, options, apply);
  }

  applyAll(commands: readonly Command[], options: AskOptions = {}): Promise<Outcome[]> {
    // With tracing on, each command gets its own span.
    return this.#tracer() === undefined
      ? applyAll(this.#engine, commands, options)
      : outcomesOfAll(commands.map((command) => this.apply(command, options)));
  }

  get(request: GetRequest, options: AskOptions = {}): Promise<ReadOutcome<GetResult>> {
    return this.#operate("get", options, () => this.#engine.get(request, options));
  }

  list(request: ListRequest, options: AskOptions = {}): Promise<ReadOutcome<ListResult>> {
    return this.#operate("list", options, () => this.#engine.list(request, options));
  }

  watch(request: WatchRequest, options?: AskOptions): Promise<WatchOutcome> {
    return this.#engine.watch(request, options);
  }

  status(): JsonObject {
    return this.#engine.status();
  }

  #operate<T extends object>(
    what: string,
    { traceparent }: AskOptions,
    ask: () => Promise<T>,
  ): Promise<T> {
    const tracer = this.#tracer();
    return tracer === undefined ? ask() : tracer.operate(what, traceparent, ask);
  }
}
