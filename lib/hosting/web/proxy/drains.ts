/** A wait for connections to finish. */
interface Drain {
  /** The connections or requests that are left, which are cut at the deadline. */
  left(): { cut(): void }[];
  readonly deadline: number;
  done(): void;
}

/** The waits in progress, for routes and ports that close. */
export class Drains {
  readonly #drains = new Set<Drain>();

  /** Resolves once nothing is left. */
  wait(timeoutMs: number, left: Drain["left"]): Promise<void> {
    return new Promise((done) => {
      this.#drains.add({ left, deadline: performance.now() + timeoutMs, done });
      this.sweep();
    });
  }

  /** Ends the waits that are over. */
  sweep(): void {
    for (const drain of this.#drains) {
      const left = drain.left();
      if (performance.now() >= drain.deadline) { for (const each of left) each.cut(); }
      if (left.length > 0) continue;
      this.#drains.delete(drain);
      drain.done();
    }
  }
}
