import type { Context } from "./context.ts";
import type { ProgramEffect } from "./interface.ts";

/** What operators ask for that takes time. */
export type Request = Extract<ProgramEffect, { type: "done" }>["of"];

/**
 * What operators asked for that is not done yet; a second request for the same waits for the same
 * end.
 */
export class Requests {
  readonly #open = new Set<Request>();
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Begins a request, and ends those that it contradicts. */
  begin(request: Request, contradicted: readonly Request[]): void {
    for (const other of contradicted) this.end(other, `${request} was requested in the meantime`);
    this.#open.add(request);
  }

  /** Whether it is not done yet. */
  has(request: Request): boolean {
    return this.#open.has(request);
  }

  /** Answers a request that is open; `error`: why it is not done. */
  end(request: Request, error?: string): void {
    if (this.#open.delete(request)) this.answer(request, error);
  }

  /** Answers a request. */
  answer(of: Request, error?: string): void {
    this.#context.emit({ type: "done", of, error });
  }
}
