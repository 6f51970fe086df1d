/** Has driver processes run one batch of an operation, and checks and times it. */
import { Process } from "../../../tests/support/line_process.ts";
import { untilPasses } from "../../../tests/support/polling.ts";
import { processorMsSince, processorTimes, useOf } from "../../../tests/support/process_use.ts";
import type { Operation } from "./cells.ts";
import { newOrderId, type Order } from "./order.ts";
import type { Servers } from "./servers.ts";

/** Operations that wait for their reply at any time, and a worker's concurrency. */
export const IN_FLIGHT = 16;
/** A driver that is silent for this long has lost a message. */
const REPLY_MS = 90_000;
/** These cannot offer a service from a client, so they call one on Node.js. */
const CALLERS_ONLY = ["c", "http"];

/** A line on a driver's stdin. `drivers/driver.mjs` defines every `op`. */
interface Request {
  readonly op: string;
  /** Of the service, queue, topic or key prefix. */
  readonly name: string;
  readonly count: number;
  readonly inFlight: number;
  readonly value: Order;
}

/** A driver's reply: when the work began and ended, in milliseconds since 1970. */
interface Span {
  readonly startedAt: number;
  readonly endedAt: number;
}

/** What a batch took: wall time, and the CPU time of the servers and of the measured drivers. */
export type Cost = Record<"ms" | "serverMs" | "clientMs", number>;

/** Running servers, and their drivers, which start on first use and serve all later cells. */
export class System implements AsyncDisposable {
  readonly #servers: Servers;
  readonly #commandOf: (client: string) => readonly string[];
  readonly #running = new Map<string, Process>();

  /** @param commandOf gives the driver of an interface. That of `nodejs` also prepares and checks. */
  constructor(servers: Servers, commandOf: (client: string) => readonly string[]) {
    this.#servers = servers;
    this.#commandOf = commandOf;
  }

  /** Runs `count` operations through an interface. After a failure, all drivers start again. */
  async run(client: string, op: Operation, order: Order, count: number): Promise<Cost> {
    const value = { ...order, id: newOrderId() };
    try {
      return await this.#run(client, { op, name: op, count, inFlight: IN_FLIGHT, value });
    } catch (error) {
      await this[Symbol.asyncDispose]();
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const driver of this.#running.values()) await driver[Symbol.asyncDispose]();
    this.#running.clear();
  }

  async #run(client: string, request: Request & { op: Operation }): Promise<Cost> {
    const driver = await this.#driver(client, "near");
    const helper = await this.#driver("nodejs", "far");
    const alone = (request: Request) => this.#measure([driver], () => ask(driver, request));
    switch (request.op) {
      case "write": {
        const cost = await alone(request);
        await ask(helper, { ...request, op: "checkKeys" });
        return cost;
      }
      case "read":
        await ask(helper, { ...request, op: "write", count: IN_FLIGHT });
        return await alone(request);
      case "call":
      case "streams": {
        const name = CALLERS_ONLY.includes(client) ? "nodejs" : client;
        const responder = await this.#responder(name, request);
        return await this.#measure([driver, responder], () => ask(driver, { ...request, name }));
      }
      case "put":
      case "jobs":
      case "workflows": {
        const queue = { ...request, name: `queue-${request.value.id}` };
        const isPut = request.op === "put";
        await ask(helper, { ...queue, op: "createQueue" });
        if (!isPut) await ask(helper, { ...queue, op: "put", inFlight: 4 * IN_FLIGHT });
        const cost = await alone(queue);
        await ask(helper, { ...queue, op: isPut ? "checkWaiting" : "checkDone" });
        return cost;
      }
      case "events":
        await ask(helper, { ...request, op: "subscribe" });
        return await this.#measure([driver], () => transfer(driver, helper, request));
      case "watch":
        await ask(driver, request);
        return await this.#measure(
          [driver],
          () => transfer(helper, driver, { ...request, op: "write" }),
        );
      case "locks":
        return await alone(request);
    }
  }

  async #driver(client: string, side: "near" | "far", role = "driver"): Promise<Process> {
    const key = `${client} ${side} ${role}`;
    const running = this.#running.get(key);
    if (running !== undefined) return running;
    const driver = new Process({ command: this.#commandOf(client), env: this.#servers[side] });
    this.#running.set(key, driver);
    await nextReply(driver);
    return driver;
  }

  /** The process that offers the services `NAME.echo` and `NAME.chunks`. */
  async #responder(name: string, request: Request): Promise<Process> {
    const isNew = !this.#running.has(`${name} far responder`);
    const responder = await this.#driver(name, "far", "responder");
    if (!isNew) return responder;
    await ask(responder, { ...request, op: "serve", name });
    const caller = await this.#driver("nodejs", "near");
    const probe = { ...request, op: "call", name, count: 1 };
    await untilPasses(() => ask(caller, probe), { timeoutMs: 10_000, pollMs: 20 });
    return responder;
  }

  async #measure(drivers: readonly Process[], work: () => Promise<Span>): Promise<Cost> {
    // Only this coarser clock counts threads that have ended.
    const clientMs = () => drivers.reduce((sum, { pid }) => sum + useOf(pid).cpu * 1_000, 0);
    const clientMsBefore = clientMs();
    const servers = this.#servers.pids.map((pid) => ({ pid, times: processorTimes(pid) }));
    const { startedAt, endedAt } = await work();
    return {
      ms: Math.max(1, endedAt - startedAt),
      serverMs: servers.reduce((sum, { pid, times }) => sum + processorMsSince(times, pid), 0),
      clientMs: clientMs() - clientMsBefore,
    };
  }
}

/** From the sender's start until the receiver, which has said that it is ready, has everything. */
async function transfer(sender: Process, receiver: Process, request: Request): Promise<Span> {
  const [sent, received] = await Promise.all([ask(sender, request), nextReply(receiver)]);
  return { startedAt: sent.startedAt, endedAt: received.endedAt };
}

async function ask(driver: Process, request: Request): Promise<Span> {
  await driver.write(JSON.stringify(request));
  return await nextReply(driver);
}

async function nextReply(driver: Process): Promise<Span> {
  const silence = Promise.withResolvers<never>();
  const timer = setTimeout(() => silence.reject(new Error(`No reply in ${REPLY_MS} ms`)), REPLY_MS);
  try {
    const reply = JSON.parse(await Promise.race([driver.lineLike(/^\{/), silence.promise]));
    if ("error" in reply) throw new Error(reply.error);
    return reply;
  } finally {
    clearTimeout(timer);
  }
}
