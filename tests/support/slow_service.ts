import type { Json, Node } from "../../lib/mod.ts";
import { eventually } from "./eventually.ts";

/** A service that answers when the test says so. */
export class SlowService implements Disposable {
  /** The abort signal of each call so far. */
  readonly signals: AbortSignal[] = [];
  readonly #called = Promise.withResolvers<void>();
  /** Resolves at the first call. */
  readonly isCalled: Promise<void> = this.#called.promise;
  readonly #told = Promise.withResolvers<void>();
  /** Resolves when the handler hears that nobody waits for it. */
  readonly isTold: Promise<void> = this.#told.promise;
  readonly #answer = Promise.withResolvers<Json>();
  readonly #withdraw: () => void;

  constructor(node: Node, service: string) {
    this.#withdraw = node.handle(service, (_body, { signal }) => {
      this.signals.push(signal);
      this.#called.resolve();
      signal.addEventListener("abort", () => this.#told.resolve());
      return this.#answer.promise;
    });
  }

  get calls(): number {
    return this.signals.length;
  }

  /** Waits until so many calls have arrived. */
  async has(calls: number): Promise<void> {
    await eventually(`${calls} calls are in flight`, () => this.calls === calls);
  }

  /** Answers all calls, also later ones. */
  answer(body: Json): void {
    this.#answer.resolve(body);
  }

  [Symbol.dispose](): void {
    this.#withdraw();
  }
}
