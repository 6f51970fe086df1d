// driver.mjs muster|http|peers [PATH]: the matrix's driver on Node.js and Deno. The named module
// adapts a client, so that Muster and its peers run the same loads.
//
// Every driver prints `{}` once it is connected. It then answers each line of stdin, which is a
// `Request` of ../system.ts, with `{startedAt, endedAt}` or `{error}`. One that is to receive
// prints `{}` first, once it listens. A driver checks the id of every value that it gets, and
// compares the last one in full after the clock has stopped.
import { deepStrictEqual, ok, strictEqual } from "node:assert";
import process from "node:process";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";

const STEPS = ["reserve", "charge", "ship"];
const SETTLE_MS = 10_000;

const [adapter, path] = process.argv.slice(2);
const client = await (await import(`./${adapter}.mjs`)).connect(path);

/** Counts and checks the values that a batch receives. */
class Tally {
  startedAt = Date.now();
  endedAt;
  /** Resolves with the last value, and rejects with the first wrong one. */
  complete;
  #request;
  #received = 0;
  #last;
  #resolve;
  #reject;

  constructor(request) {
    this.#request = request;
    this.complete = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.complete.catch(() => {});
  }

  add = (value) => {
    if (value?.id !== this.#request.value.id) this.fail(new Error("Received a wrong value"));
    this.#last = value;
    if (++this.#received !== this.#request.count) return;
    this.endedAt = Date.now();
    this.#resolve();
  };

  fail = (error) => this.#reject(error);

  async check() {
    strictEqual(this.#received, this.#request.count, `Received ${this.#received} values`);
    await this.complete;
    checkValue(this.#last, this.#request);
    return { startedAt: this.startedAt, endedAt: this.endedAt };
  }
}

function checkValue(received, { value }) {
  deepStrictEqual(received, value, "Received a changed value");
}

/** Runs an action `count` times, in `inFlight` loops. The action gets its loop's number. */
async function repeat({ count, inFlight }, action) {
  const startedAt = Date.now();
  let left = count;
  await Promise.all(Array.from({ length: inFlight }, async (_, slot) => {
    while (left-- > 0) await action(slot);
  }));
  return { startedAt, endedAt: Date.now() };
}

async function collect(request, fetchValue) {
  const tally = new Tally(request);
  await repeat(request, async (slot) => tally.add(await fetchValue(slot)));
  return tally.check();
}

/** `listen` resolves to a function that stops listening. */
async function receive(request, listen, onListening) {
  const tally = new Tally(request);
  const stop = await listen(tally);
  onListening?.();
  await tally.complete.finally(stop);
  return tally.check();
}

/** Waits until a queue's counts are right, because the last settlements may still be in flight. */
async function checkQueue(name, expected) {
  const deadline = Date.now() + SETTLE_MS;
  while (true) {
    const counts = await client.countJobs(name);
    if (Object.keys(counts).every((state) => counts[state] === expected[state])) return;
    ok(Date.now() < deadline, `The queue has ${JSON.stringify(counts)}`);
    await delay(10);
  }
}

const say = (reply = {}) => console.log(JSON.stringify(reply));

const LOADS = {
  write: (request) =>
    repeat(request, (slot) => client.put(`${request.name}/${slot}`, request.value)),
  read: (request) => collect(request, (slot) => client.get(`${request.name}/${slot}`)),
  call: (request) => collect(request, () => client.call(`${request.name}.echo`, request.value)),
  put: (request) => repeat(request, () => client.enqueue(request.name, request.value)),
  jobs: (request) =>
    receive(request, ({ add, fail }) => client.work(request.name, request.inFlight, add, fail)),
  workflows: (request) =>
    receive(
      request,
      ({ add, fail }) =>
        client.work(request.name, request.inFlight, async (body, job) => {
          for (const step of STEPS) strictEqual(await job.step(step, () => body.id), body.id);
          add(body);
        }, fail),
    ),
  async events({ name, count, value }) {
    const startedAt = Date.now();
    await client.publishAll(name, value, count);
    return { startedAt };
  },
  locks: (request) => repeat(request, (slot) => client.lockAndRelease(`${request.name}/${slot}`)),
  watch: (request) =>
    receive(request, ({ add, fail }) => client.watch(request.name, add, fail), say),
  async streams(request) {
    const tally = new Tally(request);
    const { name, count, value } = request;
    await client.stream(`${name}.chunks`, { count, value }, tally.add);
    return tally.check();
  },
  async serve({ name, inFlight }) {
    await client.serve(name, inFlight);
  },

  // The rest prepares and checks the batches of all interfaces.
  subscribe: (request) =>
    receive(request, ({ add, fail }) => client.subscribe(request.name, add, fail), say),
  async checkKeys(request) {
    // A loop that started late may have found no work left, so not every key need be new.
    const keys = Array.from({ length: request.inFlight }, (_, slot) => `${request.name}/${slot}`);
    const values = await Promise.all(keys.map((key) => client.get(key)));
    const written = values.filter((value) => value?.id === request.value.id);
    ok(written.length > 0, "No key was written");
    for (const value of written) checkValue(value, request);
  },
  async createQueue({ name }) {
    await client.createQueue(name);
  },
  async checkWaiting(request) {
    await checkQueue(request.name, { unfinished: request.count, done: 0 });
    checkValue(await client.firstJob(request.name), request);
    await client.deleteQueue(request.name);
  },
  async checkDone({ name, count }) {
    await checkQueue(name, { unfinished: 0, done: count });
    await client.deleteQueue(name);
  },
};

say();
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  say(await LOADS[request.op](request).catch((error) => ({ error: String(error) })));
}
process.exit();
