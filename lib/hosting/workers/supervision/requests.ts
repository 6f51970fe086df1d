import type { Context } from "./context.ts";
import type { ProgramEffect } from "./interface.ts";

/** An operator command that takes time. */
export type Request = Extract<ProgramEffect, { type: "done" }>["of"];

/** The pending operator commands. A repeated command shares the outcome of the pending one. */
export class Requests {
  readonly #open = new Set<Request>();
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Begins a request, and fails those that it contradicts. */
  begin(request: Request, contradicted: readonly Request[]): void {
    for (const other of contradicted) this.end(other, `${request} was requested in the meantime`);
    this.#open.add(request);
  }

  has(request: Request): boolean {
    return this.#open.has(request);
  }

  /** Completes a request if it is pending; `error` makes it fail. */
  end(request: Request, error?: string): void {
    if (this.#open.delete(request)) this.answer(request, error);
  }

  answer(of: Request, error?: string): void {
    this.#context.emit({ type: "done", of, error });
  }
}
