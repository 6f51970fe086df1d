/** A name's number in a scope, and its key. It passes from a call that throws to a later call. */
export interface StepSlot {
  readonly number: number;
  /** Its key in the checkpoint. */
  readonly key: string;
  /** Counts the calls of this run that have had it, from 1. */
  readonly nth: number;
  /** It is free once its name has had that many calls, so that a replay frees it no earlier. */
  readonly after: number;
}

/** The uses of one name in a scope. */
export interface StepUses {
  calls: number;
  slots: number;
  /** The slots of calls that threw, by number. */
  readonly released: StepSlot[];
}

/** One call of a step or wait. */
export interface StepCall {
  readonly scope: StepScope;
  readonly name: string;
  readonly slot: StepSlot;
  /** Its name in records. */
  readonly recorded: string;
  readonly at: number;
  /** Whether it is the first call of its scope since a step failed there. */
  readonly followsFailure: boolean;
}

/** An error that a call has thrown. */
export interface StepFailure {
  readonly call: StepCall;
  readonly error: unknown;
  readonly at: number;
  /** `undefined` if the error is in the step's own record. */
  readonly note: string | undefined;
}

/** The handler, or one call of a step's action. Each `at` is a time on its logical clock. */
export class StepScope {
  readonly failures: StepFailure[] = [];
  lastCallAt = 0;
  /** When the latest step, or wait other than a sleep, that has returned was called. */
  lastSuccessAt = 0;
  /** Whether the latest step to end has thrown. */
  hasJustFailed = false;
  isRunning = true;
  /** Called when its action ends. */
  onEnded: (() => void) | undefined;
  readonly #uses = new Map<string, StepUses>();
  #now = 0;

  /** `owner` identifies the run, and `outer` is the step whose action this is. */
  constructor(readonly owner: object, readonly outer?: StepCall) {}

  /** Whether a step has failed since the latest call. */
  get hasNewFailure(): boolean {
    return (this.failures.at(-1)?.at ?? 0) > this.lastCallAt;
  }

  usesOf(name: string): StepUses {
    let uses = this.#uses.get(name);
    if (uses === undefined) this.#uses.set(name, uses = { calls: 0, slots: 0, released: [] });
    return uses;
  }

  /** Counts a call, and returns its time. */
  called(name: string): number {
    this.usesOf(name).calls++;
    return this.lastCallAt = ++this.#now;
  }

  /** A wait for a signal or children has ended. It may have replaced a step that threw. */
  waited(call: StepCall): void {
    this.lastSuccessAt = Math.max(this.lastSuccessAt, call.at);
  }

  /** A step has returned a value. */
  returned(call: StepCall): void {
    this.waited(call);
    this.hasJustFailed = false;
  }

  /** A step has thrown the error in `note`, or else in its record. */
  failed(call: StepCall, error: unknown, note?: string): void {
    this.failures.push({ call, error, at: ++this.#now, note });
    this.hasJustFailed = true;
  }
}
