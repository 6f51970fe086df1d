/**
 * A promise that exists only once somebody waits for it. Until then it is one small object, and a
 * failure is no unhandled rejection.
 */
export class LazyPromise<Value, Argument = undefined> implements Promise<Value> {
  readonly #start: (argument: Argument) => Promise<Value>;
  readonly #argument: Argument;
  #started: Promise<Value> | undefined;

  /** Many of them can share one `start`, which saves a closure for each. */
  constructor(start: (argument: Argument) => Promise<Value>, argument: Argument) {
    this.#start = start;
    this.#argument = argument;
  }

  get [Symbol.toStringTag](): string {
    return "Promise";
  }

  then<Next = Value, Caught = never>(
    onValue?: ((value: Value) => Next | PromiseLike<Next>) | null,
    onError?: ((error: unknown) => Caught | PromiseLike<Caught>) | null,
  ): Promise<Next | Caught> {
    return (this.#started ??= this.#start(this.#argument)).then(onValue, onError);
  }

  catch<Caught = never>(
    onError?: ((error: unknown) => Caught | PromiseLike<Caught>) | null,
  ): Promise<Value | Caught> {
    return this.then(undefined, onError);
  }

  finally(onEnd?: (() => void) | null): Promise<Value> {
    return this.then().finally(onEnd);
  }

  // Code that tests a handler's result with `instanceof` must wait for this one too.
  static {
    Object.setPrototypeOf(this.prototype, Promise.prototype);
  }
}
