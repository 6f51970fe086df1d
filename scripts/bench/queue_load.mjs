// The load of the queue benchmark: the same code drives Muster on Deno and BullMQ on Node.js.
// deno-lint-ignore-file explicit-module-boundary-types -- the types are in JSDoc

/**
 * @typedef {object} QueueUnderLoad
 * @property {(body: string) => Promise<unknown>} put
 * @property {(bodies: string[]) => Promise<unknown>} putMany
 * @property {(slots: number, handler: () => void) => { close(): Promise<unknown> }} work
 *
 * @typedef {{ puts: number, worked: number, cycles: number, batched: number }} QueueRates
 */

export const BODY = "x".repeat(100);
const PRODUCERS = 64;
const BATCH = Array(100).fill(BODY);

/**
 * Jobs per second: put singly for a while, then worked off; then the same in batches.
 *
 * @param {QueueUnderLoad} queue
 * @param {number} seconds
 * @returns {Promise<QueueRates>}
 */
export async function measureRates(queue, seconds) {
  const single = await produce(() => queue.put(BODY), seconds);
  const workSeconds = await consume(queue, single.count);
  const batches = await produce(() => queue.putMany(BATCH), seconds);
  await consume(queue, batches.count * BATCH.length);
  return {
    puts: single.count / single.seconds,
    worked: single.count / workSeconds,
    cycles: single.count / (single.seconds + workSeconds),
    batched: batches.count * BATCH.length / batches.seconds,
  };
}

/**
 * @param {() => Promise<unknown>} put
 * @param {number} seconds
 */
export async function produce(put, seconds) {
  const start = performance.now();
  let count = 0;
  await Promise.all(Array.from({ length: PRODUCERS }, async () => {
    for (; performance.now() - start < seconds * 1_000; count++) await put();
  }));
  return { count, seconds: (performance.now() - start) / 1_000 };
}

/**
 * Seconds until the handler has run for every job.
 *
 * @param {QueueUnderLoad} queue
 * @param {number} count
 */
export async function consume(queue, count) {
  const start = performance.now();
  const worker = await new Promise((resolve) => {
    const started = queue.work(PRODUCERS, () => void (--count === 0 && resolve(started)));
  });
  const seconds = (performance.now() - start) / 1_000;
  await worker.close();
  return seconds;
}
