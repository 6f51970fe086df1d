/** Called with what happened, at once. */
export type Subscriber<Told extends readonly unknown[]> = (...told: Told) => void;

/**
 * How a part speaks upwards: those above it subscribe, and it imports none of them.
 *
 * They are told in the order in which they subscribed, each in the same turn.
 */
export class Signal<Told extends readonly unknown[] = []> {
  /**
   * Replaced, never changed: a listener that subscribes while all are told is told the next time.
   */
  #subscribers: readonly Subscriber<Told>[] = [];

  /** Adds a subscriber; the returned function removes it. */
  subscribe(subscriber: Subscriber<Told>): () => void {
    this.#subscribers = [...this.#subscribers, subscriber];
    return () => {
      this.#subscribers = this.#subscribers.filter((each) => each !== subscriber);
    };
  }

  /** Tells all. */
  emit(...told: Told): void {
    for (const subscriber of this.#subscribers) subscriber(...told);
  }
}

/**
 * Checks what a program gives to be called back. Whatever calls it does so later, and would fail
 * where nobody hears of it.
 *
 * @param name what the program knows it by.
 * @throws {TypeError} when it is not a function.
 */
export function checkCallback(name: string, callback: unknown): void {
  if (typeof callback === "function") return;
  const what = callback === null ? "null" : typeof callback;
  throw new TypeError(`Invalid ${name}: expected a function, not ${what}`);
}
