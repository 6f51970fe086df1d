/** A promise that was not kept: what a simulation is run to find. */
export class Violation extends Error {
  override readonly name = "Violation";
}

/** Fails the run. */
export function fail(message: string): never {
  throw new Violation(message);
}

/**
 * Fails the run unless the promise was kept.
 *
 * @param what what became of it; a function where that takes long to tell.
 */
export function promise(isKept: boolean, what: string | (() => string)): asserts isKept {
  if (!isKept) throw new Violation(typeof what === "string" ? what : what());
}
