/** The calls that a leaving node drains: those in flight when it starts to leave. */
export class DrainingCalls {
  /** Undefined unless the node is leaving. */
  #calls: Set<object> | undefined;
  #ended = Promise.withResolvers<void>();

  /** Whether the node is leaving. */
  get isLeaving(): boolean {
    return this.#calls !== undefined;
  }

  /** The number of calls left to drain. */
  get size(): number {
    return this.#calls?.size ?? 0;
  }

  /** Resolves when none is left. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  /** Starts draining these calls. Later calls are not waited for. */
  begin(calls: Iterable<object>): void {
    this.#calls = new Set(calls);
    this.#ended = Promise.withResolvers();
    this.#look();
  }

  /** Also waits for a call that began later, if the node is leaving. */
  add(call: object): void {
    this.#calls?.add(call);
  }

  /** Stops draining, because the leave was cancelled. */
  stay(): void {
    this.#calls = undefined;
  }

  /** Whether a call is being drained. */
  has(call: object): boolean {
    return this.#calls?.has(call) === true;
  }

  /** Records the end of a call, whether or not it is being drained. */
  over(call: object): void {
    if (this.#calls?.delete(call) === true) this.#look();
  }

  #look(): void {
    if (this.#calls?.size === 0) this.#ended.resolve();
  }
}
