import { GARBAGE_BYTES, GARBAGE_REST_FACTOR } from "../limits.ts";

/**
 * Frees dead buffers sooner than V8 would. It lets them pile up to three times what is live, which
 * is a gigabyte when the waiting uploads are at their bound.
 */
export class GarbageCollector {
  #collect: Promise<() => void> | undefined;
  /** The least memory in buffers since the last collection. */
  #leastBytes = Infinity;
  #nextAllowedAt = 0;

  /** Collects if enough has piled up. That pauses the process, so call it only under pressure. */
  async sweep(): Promise<void> {
    const collect = await (this.#collect ??= exposeCollector());
    const { external } = Deno.memoryUsage();
    this.#leastBytes = Math.min(this.#leastBytes, external);
    const startedAt = performance.now();
    if (external - this.#leastBytes < GARBAGE_BYTES || startedAt < this.#nextAllowedAt) return;
    collect();
    const now = performance.now();
    this.#nextAllowedAt = now + GARBAGE_REST_FACTOR * (now - startedAt);
    this.#leastBytes = Deno.memoryUsage().external;
  }
}

/** A compiled binary takes no flags for V8, so this sets the flag at run time. */
async function exposeCollector(): Promise<() => void> {
  const { setFlagsFromString } = await import("node:v8");
  const { runInNewContext } = await import("node:vm");
  setFlagsFromString("--expose-gc");
  return runInNewContext("globalThis.gc ?? (() => {})");
}
