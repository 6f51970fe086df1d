import {
  type Clock,
  ClusterError,
  isInDoubt,
  type JsonObject,
} from "../../../../lib/base/core/mod.ts";
import {
  type AskOptions,
  CallerDeadline,
  type Command,
  Doubt,
  type GetRequest,
  type GetResult,
  type ListRequest,
  type ListResult,
  NumberedCommands,
  type OutcomeOf,
  type ReadOutcome,
  REPEATABLE_COMMANDS,
  resultOf,
  sendInDoubt,
  type StateEngine,
  type WatchOutcome,
  type WatchRequest,
} from "../../../../lib/cluster/state/mod.ts";

/**
 * What clients do whose member has no answer: they number their commands, and ask the next member
 * the same again, until one answers.
 */
export class PersistentEngine implements StateEngine {
  readonly clock: Clock;
  readonly #members: readonly StateEngine[];
  readonly #numbered: NumberedCommands;
  #next = 0;

  constructor(members: readonly [StateEngine, ...StateEngine[]]) {
    this.clock = members[0].clock;
    this.#members = members;
    this.#numbered = new NumberedCommands({
      openSession: async () =>
        resultOf(await this.apply({ type: "session-open", ttlMs: 60_000 })).session,
      timeoutError: () => new ClusterError("TIMEOUT", "No session in time"),
    });
  }

  async apply<C extends Command>(command: C, options?: AskOptions): Promise<OutcomeOf<C>> {
    const send = (numbered: Command, doubt: Doubt) =>
      this.#insist((engine) => engine.apply(numbered, options), options, doubt);
    const isNumbered = command.session !== undefined || REPEATABLE_COMMANDS.has(command.type);
    const outcome = isNumbered ? sendInDoubt((doubt) => send(command, doubt)) : this.#numbered.run(
      new CallerDeadline(this.clock, {}),
      (id, doubt) => send({ ...command, ...id }, doubt),
    );
    return await outcome as OutcomeOf<C>;
  }

  get(request: GetRequest, options?: AskOptions): Promise<ReadOutcome<GetResult>> {
    return this.#insist((engine) => engine.get(request, options), options);
  }

  list(request: ListRequest, options?: AskOptions): Promise<ReadOutcome<ListResult>> {
    return this.#insist((engine) => engine.list(request, options), options);
  }

  watch(request: WatchRequest, options?: AskOptions): Promise<WatchOutcome> {
    return this.#insist((engine) => engine.watch(request, options), options);
  }

  status(): JsonObject {
    return {};
  }

  async #insist<Answer>(
    ask: (engine: StateEngine) => Promise<Answer>,
    { signal }: AskOptions = {},
    doubt = new Doubt(),
  ): Promise<Answer> {
    while (true) {
      try {
        return await ask(this.#members[this.#next++ % this.#members.length] as StateEngine);
      } catch (error) {
        const isSilence = error instanceof ClusterError && error.retryable &&
          error.code !== "SHUTTING_DOWN";
        doubt.isUnknown ||= isInDoubt(error);
        if (!isSilence || signal?.aborted === true) throw error;
      }
    }
  }
}
