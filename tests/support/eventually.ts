/** Calls a listener at each event, until the returned function is called. */
interface Emitter {
  on(listener: () => void): () => void;
}

/** How often a condition that no event announces is looked at, in milliseconds. */
const LOOK_MS = 10;

/**
 * Waits until a condition holds, looking at every event of the sources and now and then besides.
 *
 * @param what the condition in words, for the error.
 * @param sources nodes, or anything else whose events may make the condition true.
 * @param timeoutMs when it is given up. Default 20,000: a machine may be busy.
 * @returns how long it took, in milliseconds.
 * @throws {Error} when it does not hold in time.
 */
export function eventually(
  what: string,
  condition: () => boolean,
  sources: readonly Emitter[] = [],
  timeoutMs = 20_000,
): Promise<number> {
  const startedAt = performance.now();
  return new Promise((resolve, reject) => {
    const stops: Array<() => void> = [];
    const end = (settle: () => void) => {
      clearInterval(interval);
      clearTimeout(timeout);
      for (const stop of stops) stop();
      settle();
    };
    const look = () => {
      if (condition()) end(() => resolve(performance.now() - startedAt));
    };
    const interval = setInterval(look, LOOK_MS);
    const timeout = setTimeout(() => {
      end(() => reject(new Error(`Not within ${timeoutMs} ms: ${what}`)));
    }, timeoutMs);
    for (const source of sources) stops.push(source.on(look));
    look();
  });
}
