import type { StepScope } from "./step_scope.ts";

/** What is needed of `AsyncLocalStorage`. */
interface Storage {
  getStore(): StepScope | undefined;
  run(scope: StepScope, action: () => unknown): unknown;
  disable(): void;
}

/** For Node.js before 20.16, which cannot load a module on demand: it ends at the first `await`. */
class SynchronousStorage implements Storage {
  #scope: StepScope | undefined;

  getStore(): StepScope | undefined {
    return this.#scope;
  }

  run(scope: StepScope, action: () => unknown): unknown {
    const outer = this.#scope;
    this.#scope = scope;
    try {
      return action();
    } finally {
      this.#scope = outer;
    }
  }

  disable(): void {}
}

/**
 * One for the process, and enabled only while an action runs: before Node.js 24, each enabled
 * storage slows down every `await`.
 */
const ACTIONS: { storage?: Storage; running: number } = { running: 0 };

/** The scope of the action that the calling code belongs to, if any. */
export function currentScope(): StepScope | undefined {
  return ACTIONS.storage?.getStore();
}

/** Calls a step's action, so that `currentScope` finds its scope also after an `await`. */
export async function runInScope(scope: StepScope, action: () => unknown): Promise<unknown> {
  const storage = ACTIONS.storage ??= newStorage();
  ACTIONS.running++;
  try {
    return await storage.run(scope, action);
  } finally {
    scope.isRunning = false;
    scope.onEnded?.();
    if (--ACTIONS.running === 0) storage.disable();
  }
}

function newStorage(): Storage {
  const hooks = globalThis.process?.getBuiltinModule?.("node:async_hooks");
  return hooks === undefined ? new SynchronousStorage() : new hooks.AsyncLocalStorage<StepScope>();
}
