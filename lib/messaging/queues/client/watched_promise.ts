import { Signal } from "../../../base/core/mod.ts";

/** What the promises of one run share. */
export class PromiseWatch {
  /** Code has begun to wait for one of them. */
  readonly onAwaited: Signal = new Signal();
  /** The resolving functions that one of them has called, so that further calls do nothing. */
  readonly called: Set<unknown> = new Set();
}

/**
 * A promise that knows whether anything still depends on it.
 *
 * `Promise.race`, `any` and `all` pass the same resolving function to the `then` of each input.
 * Once one input has called it, the others no longer matter to that combinator. This sees through
 * `then` and `catch`, but not through an async function. In doubt, a promise counts as awaited.
 */
export class WatchedPromise<T> extends Promise<T> {
  readonly #watch: PromiseWatch;
  /** For each call of `then`, whether its callbacks can still have an effect. */
  readonly #reactions: (() => boolean)[] = [];
  #awaits = 0;
  /** The promises that follow it outside a combinator. `null` is one that is not watched. */
  #followers: (WatchedPromise<unknown> | null)[] | undefined;

  /** As `new Promise`. */
  constructor(watch: PromiseWatch, executor: ConstructorParameters<typeof Promise<T>>[0]) {
    super(executor);
    this.#watch = watch;
  }

  // `await` and the combinators read `constructor`. Unless that is `Promise`, they wrap the
  // promise, which hides their callbacks. `await` never calls `then`: the read is its only trace.
  static {
    Object.defineProperty(this.prototype, "constructor", {
      get(this: object) {
        if (#awaits in this) {
          this.#awaits++;
          this.#watch.onAwaited.emit();
        }
        return Promise;
      },
    });
  }

  /** False if it was only used in combinators that have settled without it. */
  get isAwaited(): boolean {
    return this.#awaits > 0 || this.#reactions.length === 0 ||
      this.#reactions.some((hasEffect) => hasEffect());
  }

  /** Whether code awaits or returns it, other than through a combinator. */
  get isRequired(): boolean {
    return this.#awaits > 0 || this.#followers?.some((each) => each?.isRequired ?? true) === true;
  }

  override then<Value = T, Caught = never>(
    onValue?: ((value: T) => Value | PromiseLike<Value>) | null,
    onError?: ((error: unknown) => Caught | PromiseLike<Caught>) | null,
  ): Promise<Value | Caught> {
    const watch = this.#watch;
    const next = this.#thenUnwatched(onValue, onError);
    if (!isResolvingFunction(onValue)) {
      const derived = new WatchedPromise<Value | Caught>(watch, (...to) => void next.then(...to));
      this.#reactions.push(() => derived.isAwaited);
      (this.#followers ??= []).push(derived);
      return derived;
    }
    // A combinator has just read `constructor`.
    if (this.#awaits > 0) this.#awaits--;
    else (this.#followers ??= []).push(null);
    const note = (callback: unknown) => () => {
      if (isResolvingFunction(callback)) watch.called.add(callback);
    };
    void this.#thenUnwatched(note(onValue), note(onError));
    this.#reactions.push(() => !watch.called.has(onValue) && !watch.called.has(onError));
    return next;
  }

  /** Keeps a rejection from being reported as unhandled. */
  ignoreRejection(): void {
    void this.#thenUnwatched(undefined, () => {});
  }

  #thenUnwatched<Value = T, Caught = never>(
    onValue?: ((value: T) => Value | PromiseLike<Value>) | null,
    onError?: ((error: unknown) => Caught | PromiseLike<Caught>) | null,
  ): Promise<Value | Caught> {
    const awaits = this.#awaits;
    const next = super.then(onValue, onError);
    this.#awaits = awaits;
    return next;
  }
}

/** An application's own callback may be shared between promises that all matter. */
function isResolvingFunction(callback: unknown): boolean {
  return typeof callback === "function" && callback.name === "" &&
    /^function\s*\(\)\s*\{\s*\[native code\]/.test(String(callback));
}
