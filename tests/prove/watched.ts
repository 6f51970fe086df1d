/**
 * Measures the cost of monitoring a node that serves calls: 100 open event streams, and 17 metrics
 * scrapes a second (1,000 a minute).
 *
 *     deno run --allow-all tests/prove/watched.ts [--rounds N]
 *
 * Two nodes run, and each is monitored for half of a round. In each half
 *
 * - both nodes get 20,000 calls a second;
 * - then they are saturated with calls, alternating every tenth of a second.
 *
 * The cost is the monitored node's extra CPU time for the same number of calls. A CPU-bound node
 * loses that share of its throughput.
 *
 * Swapping the roles cancels out machine noise and differences between the processes. Memory is
 * printed after each round, and must level off.
 *
 * @module
 */
import { Client } from "../../lib/messaging/client/mod.ts";
import { parseAddress } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { Process } from "../support/line_process.ts";
import { processorMsSince, processorTimes, useOf } from "../support/process_use.ts";
import { flagNumber, median } from "./support/table.ts";

/** Milliseconds between two handfuls of calls, and how many calls that is. */
const [TICK_MS, HANDFUL] = [2, 40];
/** Calls that wait for an answer at any time of a turn, and how long that is. */
const [OUTSTANDING, TURN_MS] = [64, 100];
/** Seconds of calls before the first watchers come to a node, and with its first ones. */
const WARM_UP_S = 5;
/** Seconds after the watchers have moved that are not counted. */
const SETTLING_S = 1;
/** Seconds in which both nodes are called alike, and then turns that each of them has. */
const [ALIKE_S, TURNS] = [4, 20];

/** A node that is called, in a process of its own. */
class CalledNode {
  /** Where its page is. */
  readonly page: string;
  /** Calls that were counted, how long that took, and how long its process was busy then. */
  calls = 0;
  ms = 0;
  processorMs = 0;
  readonly #process: Process;
  readonly #client: Client;

  private constructor(process: Process, client: Client, page: string) {
    this.#process = process;
    this.#client = client;
    this.page = page;
  }

  static async start(): Promise<CalledNode> {
    const process = new Process(["tests/prove/watched/watched_node.ts"]);
    const [, address = "", page = ""] = (await process.lineLike(/^ready /)).split(" ");
    const client = await Client.connect(systemPorts(), [parseAddress(address)]);
    return new CalledNode(process, client, page);
  }

  get memory(): string {
    return `${Math.round(useOf(this.#process.pid).memory / 1_048_576)} MB`;
  }

  /** Keeps it on one processor, where that can be done. */
  pin(processor: number): void {
    pin(this.#process.pid, processor);
  }

  call(service: "echo" | "work"): Promise<unknown> {
    return this.#client.call({ service, node: this.#client.node.id, body: null });
  }

  /** Counts its processor time while something is done that calls it so many times. */
  async count(work: () => Promise<number>): Promise<void> {
    const [before, startedAt] = [processorTimes(this.#process.pid), performance.now()];
    this.calls += await work();
    this.ms += performance.now() - startedAt;
    this.processorMs += processorMsSince(before, this.#process.pid);
  }

  /** Gives it as many calls as it can answer for a while; how many there were. */
  async fill(forMs: number): Promise<number> {
    const endAt = performance.now() + forMs;
    let calls = 0;
    await Promise.all(Array.from({ length: OUTSTANDING }, async () => {
      for (; performance.now() < endAt; calls++) await this.call("work");
    }));
    return calls;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client.close();
    await this.#process[Symbol.asyncDispose]();
  }
}

/** Keeps a process on one processor, where that can be done: the figures vary more without. */
function pin(pid: number, processor: number): void {
  if (navigator.hardwareConcurrency === 1) return;
  const args = ["--all-tasks", "--cpu-list", "--pid", String(processor), String(pid)];
  try {
    new Deno.Command("taskset", { args, stdout: "null" }).outputSync();
  } catch {
    // There is none.
  }
}

const rounds = flagNumber("rounds", 8);

await using ada = await CalledNode.start();
await using bob = await CalledNode.start();
await using crowd = new Process(["tests/prove/watched/watcher.ts"]);
for (const node of [ada, bob]) node.pin(0);
for (const pid of [crowd.pid, Deno.pid]) pin(pid, 1);

/** Calls both nodes as often. A machine that has no time is asked for less, of both alike. */
async function callBoth(seconds: number): Promise<number> {
  const endAt = performance.now() + seconds * 1_000;
  let calls = 0;
  for (; performance.now() < endAt; calls += HANDFUL) {
    const tick = new Promise<void>((resolve) => setTimeout(resolve, TICK_MS));
    const answers = Array.from({ length: HANDFUL }, () => [ada.call("echo"), bob.call("echo")]);
    await Promise.all([tick, ...answers.flat()]);
  }
  return calls;
}

async function callAlike(): Promise<void> {
  const calls = callBoth(ALIKE_S);
  await Promise.all([ada.count(() => calls), bob.count(() => calls)]);
}

async function fillInTurns(): Promise<void> {
  for (let turn = 0; turn < TURNS; turn++) {
    for (const node of turn % 2 === 0 ? [ada, bob] : [bob, ada]) {
      await node.count(() => node.fill(TURN_MS));
    }
  }
}

let watched: CalledNode | undefined;
/** Has the crowd watch a node, and no other. */
async function watch(node: CalledNode): Promise<void> {
  if (watched === node) return;
  watched = node;
  await crowd.write(node.page);
  await crowd.lineLike(/^watching$/);
  await callBoth(SETTLING_S);
}

/** The share of a processor that the watched one of two nodes takes beyond the other meanwhile. */
async function costOf(
  node: CalledNode,
  other: CalledNode,
  act: () => Promise<void>,
): Promise<number> {
  for (const each of [node, other]) each.calls = each.ms = each.processorMs = 0;
  await act();
  return (node.processorMs - node.calls * other.processorMs / other.calls) / node.ms;
}

console.log(`memory at first: ${ada.memory}, ${bob.memory}`);
await callBoth(WARM_UP_S);
await fillInTurns();
console.log(`memory after calls alone: ${ada.memory}, ${bob.memory}`);
// The first requests of a kind have a node compile code for them, once in its life.
for (const node of [ada, bob]) {
  await watch(node);
  await callBoth(WARM_UP_S);
}

const percent = (share: number) => `${(100 * share).toFixed(2)} %`;
const [costs, costsWhenFull]: [number[], number[]] = [[], []];
for (let round = 1; round <= rounds; round++) {
  let [cost, costWhenFull] = [0, 0];
  const pairs = [[ada, bob], [bob, ada]] as const;
  // The last to be watched is the first of the next round: watchers move once a round.
  for (const [node, other] of round % 2 === 0 ? pairs : pairs.toReversed()) {
    await watch(node);
    cost += await costOf(node, other, callAlike) / 2;
    costWhenFull += await costOf(node, other, fillInTurns) / 2;
  }
  costs.push(cost);
  costsWhenFull.push(costWhenFull);
  console.log(
    `round ${round}: ${percent(cost)}, ${percent(costWhenFull)}; ${ada.memory}, ${bob.memory}`,
  );
}

/** The median of what was found in each round, with the least and the most. */
function summary(shares: readonly number[]): string {
  const [least, most] = [Math.min(...shares), Math.max(...shares)].map(percent);
  return `${percent(median(shares))} (${least} to ${most})`;
}
console.log(`
to be watched costs, of a processor:
  at 20,000 calls a second          ${summary(costs)}
  at as many as the node can answer ${summary(costsWhenFull)}`);
