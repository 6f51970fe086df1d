/**
 * Muster from Node.js: offer services, and use a cluster. One file without dependencies: copy it.
 *
 *     serve({ greet: (name) => `Hello ${name}` }); // muster serve greet -- node greeter.mjs
 *     const cluster = new Client("127.0.0.1:8001", "127.0.0.1:8002"); // whichever answers first
 *     console.log(await cluster.call("greet", "Ada", { timeoutMs: 2_000 }));
 *
 * Deprecated: the npm package @muster/muster adds locks, exactly-once writes and types.
 * Node.js 18 or later. All that is sent is described in Muster's docs/reference/protocol.md.
 */
import { Buffer } from "node:buffer";
import { connect } from "node:net";
import process from "node:process";
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import * as tls from "node:tls";
import { inspect } from "node:util";

const MESSAGE_BYTES = 1_048_576; // of the longest message
const [DIAL_MS, SILENCE_MS] = [2_000, 30_000]; // a member that lives asks for us after 15 s
const STALL_MS = 2_000; // without a word of a member that was asked: the next call goes elsewhere
const RETRY_MS = 1_000; // between two rounds of dialling for what is offered
const BY_HAND =
  "This program waits for calls, as lines of JSON: run it with muster serve NAME -- CMD";
const EVENTS_WAITING = 1_024; // for who watches and does not read: past that it has an error
const WARNINGS = 1_024; // services in `warned`: as many as a node offers
const warned = new Set(); // services whose replies JSON has emptied

/** What went wrong: match on `code`. A handler throws one to answer with that code. */
class ClusterError extends Error {
  /** @param more `retryable`, `details`, and `started`: `false` if none of the handler has run. */
  constructor(code, message, { retryable = false, details, started } = {}) {
    super(message);
    Object.assign(this, { name: "ClusterError", code, retryable, details, started });
  }
}

/**
 * Serves the calls that `muster serve` hands to this program, until that ends its input. A handler
 * gets the body of a call, and the call: its `message`, a `signal` that is aborted when nobody
 * waits any more, and `call`, which calls other services as a `Client` does, while this call may
 * take. It returns the body of the reply, or a promise of it. What it prints goes to the log.
 * `onStart` runs before the first call, and gets `{ advertise(name, handler), withdraw(name) }`.
 */
async function serve(handlers, /** @type {any} */ { onStart } = {}) {
  if (process.stdin.isTTY) console.error(BY_HAND);
  const write = process.stdout.write.bind(process.stdout);
  process.stdout.write = process.stderr.write.bind(process.stderr);
  process.stdout.on("error", () => {}); // the node is gone: the input ends as well
  const node = Object.assign(new Peer(), {
    write: (text) => write(`${text}\n`),
    handlers,
    onStart,
  });
  let rest = "";
  for await (const text of process.stdin.setEncoding("utf8")) {
    const lines = (rest + text).split("\n");
    rest = lines.pop();
    for (const line of lines) node.receive(JSON.parse(line));
  }
  node.end();
  setTimeout(() => process.exit(), 500).unref(); // handlers that still run have as long to answer
}

/**
 * A way into a cluster, through one member at a time. It makes no call twice: it dials the next
 * address when its link was over before the call was written, and what fails later has the
 * `outcome` "unknown" in the `details` of its error.
 */
class Client {
  #addresses;
  #security;
  #link;
  #dialling; // a promise of the next one

  /**
   * Addresses, and for a secured cluster `{ token, authority }`: it shows that token, and trusts
   * the authority alone that is in the file which `muster ca --export` writes.
   */
  constructor(...given) {
    const addresses = given.filter((each) => typeof each === "string");
    const list = addresses.join() || process.env.MUSTER_CLUSTERIP || "127.0.0.1";
    // A URL or token is not quoted, since it may hold a secret.
    if (/[/@]|muster-1-[\da-f]{64}/.test(list)) throw new TypeError("Expected HOST[:PORT]");
    this.#addresses = list.split(",").map((each) => each.trim()).filter((each) => each !== "");
    this.#security = given.find((each) => typeof each === "object");
  }

  /**
   * Calls a service, and resolves to the body of the reply. Options are `timeoutMs` (5,000);
   * `signal`, which cancels it; `node`, the member that is to serve it (any by default); `key`, all
   * calls of which go to one member; `idempotent`, if it may run again when a worker is lost.
   */
  call(service, /** @type {any} */ body = null, /** @type {any} */ options = {}) {
    return this.ask({ type: "call", service, body }, options);
  }

  /**
   * Offers services from this program, whose handlers are as those of the other `serve`; through
   * the next member when its own is gone. Options are `concurrency`, how many calls run at once
   * (1), and a `signal` that withdraws them: it resolves when their calls are answered.
   */
  async serve(handlers, /** @type {any} */ { concurrency = 1, signal } = {}) {
    const offer = { type: "offer", services: Object.keys(handlers), concurrency };
    let link = await this.#dial(handlers, offer);
    while (!signal?.aborted) {
      const over = new Promise((resolve) => Object.assign(link, { onOver: resolve }));
      const aborted = new Promise((resolve) => signal?.addEventListener("abort", resolve));
      if (!link.isOver) await Promise.race([over, aborted]);
      else link = await this.#dial(handlers, offer).catch(() => pause(RETRY_MS, link));
    }
    if (!link.isOver) await link.ask({ type: "withdraw" }, { timeoutMs: 3_600_000 });
    link.close();
  }

  /** Asks the shared state, as PROTOCOL.md says: `kv("get", { key: "colour" })`. */
  async kv(op, /** @type {any} */ fields = {}) {
    const timeoutMs = 5_000 + (fields.waitMs ?? 0);
    const answer = await this.call("muster.kv", { op, ...fields }, { timeoutMs });
    return answer.ok ? answer : resultOf({ ...answer.error, type: "error" });
  }

  /** Who is here. */
  async members(after) {
    const { members, next } = await this.ask({ type: "members", after });
    return next === undefined ? members : [...members, ...await this.members(next)];
  }

  /** What happens: first the members as they are, then event after event. */
  async *watch() {
    const link = await this.#dial();
    const cancel = () => link.asked.delete(0) && link.close();
    const start = (queue) =>
      void link.asked.set(0, (message) => {
        if (queue.desiredSize > -EVENTS_WAITING) return queue.enqueue(message);
        const reason = `${EVENTS_WAITING} events were not read in time`;
        queue.error(new ClusterError("OVERLOADED", reason, { retryable: true }));
        cancel();
      });
    const messages = new ReadableStream({ start, cancel });
    link.send({ type: "watch", id: 0 });
    for await (const message of messages) yield resultOf(message);
  }

  /** Sends any request of PROTOCOL.md, and resolves to its answer. */
  async ask(message, options) {
    while (this.#link?.isOver !== false) {
      this.#dialling ??= this.#dial().finally(() => this.#dialling = undefined);
      this.#link = await this.#dialling;
    }
    const link = this.#link;
    try {
      return await link.ask(message, options);
    } catch (error) {
      if (performance.now() - link.waitingSince > STALL_MS) link.part();
      throw error;
    }
  }

  /** Ends the link, and with it what waits for an answer. */
  close() {
    this.#link?.close();
  }

  async #dial(handlers, offer) {
    const failures = [];
    for (const address of [...this.#addresses]) {
      this.#addresses.push(this.#addresses.shift()); // the next time begins with the next
      let link;
      try {
        link = Object.assign(await openLink(address, this.#security), { handlers });
        if (offer !== undefined) await link.ask(offer);
        return link;
      } catch (error) {
        link?.close();
        failures.push(`${address} (${error.message})`);
      }
    }
    const reason = `No member at ${failures.join(", ")}`;
    throw new ClusterError("NO_CLUSTER", reason, { retryable: true, started: false });
  }
}

/** The other side of a stream of messages. Either side may call the other. */
class Peer {
  lastId = 0;
  asked = new Map();
  served = new Map();
  isOver = false; // whether nothing can be asked any more
  waitingSince = Infinity; // for any word, since something was asked

  send(message, check = refuseLoss) {
    const text = JSON.stringify(message);
    if (/null|\{\}|\{"0":/.test(text)) JSON.stringify(message.body, check);
    const bytes = Buffer.byteLength(text);
    if (bytes <= MESSAGE_BYTES) return this.write(text, bytes);
    throw new ClusterError("TOO_LARGE", `${bytes} bytes; a message has ${MESSAGE_BYTES}`);
  }

  async ask(message, { timeoutMs = 5_000, signal, ...options } = {}) {
    const id = ++this.lastId;
    const lose = (...why) => this.asked.get(id)?.(lost(...why));
    const timer = setTimeout(lose, timeoutMs, "TIMEOUT", `No answer in ${timeoutMs} ms`);
    const cancel = () => {
      this.send({ type: "cancel", id });
      lose("CANCELLED", "The caller gave up");
    };
    signal?.addEventListener("abort", cancel);
    try {
      signal?.throwIfAborted();
      const answer = new Promise((resolve) => this.asked.set(id, resolve));
      this.send({ ...message, ...options, id, timeoutMs });
      this.waitingSince = Math.min(this.waitingSince, performance.now());
      return resultOf(await answer);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", cancel);
      this.asked.delete(id);
      if (this.isOver) this.part();
    }
  }

  receive(message) {
    const { type, id } = message;
    this.waitingSince = Infinity;
    if (type === "hello") this.start(message);
    else if (type === "call") this.serve(message);
    else if (type === "cancel") this.served.get(id)?.abort();
    else if (type === "ping") this.send({ type: "pong" });
    else if (type === "bye") this.part();
    else this.asked.get(id)?.(message);
  }

  async start({ services, capabilities = [] }) {
    const initial = Object.keys(this.handlers);
    const has = (name) => Object.hasOwn(this.handlers, name);
    const ask = async (type, name) => {
      if (capabilities.includes("advertise")) return await this.ask({ type, services: [name] });
      throw new ClusterError("NOT_SUPPORTED", "The node does not support advertise: upgrade it");
    };
    const advertise = async (name, handler) => {
      const isNew = !has(name);
      this.handlers[name] = handler; // a call may arrive before the node's answer
      await ask("advertise", name).catch((error) => {
        if (isNew) delete this.handlers[name];
        throw error;
      });
      this.handlers[name] = handler; // an earlier withdrawal may have removed it meanwhile
    };
    const withdraw = (name) => ask("withdraw", name).then(() => void delete this.handlers[name]);
    if (this.onStart !== undefined) {
      this.handlers = Object.assign(Object.create(null), this.handlers);
      await this.onStart({ advertise, withdraw });
    }
    const known = services.filter(has);
    const ours = known.length > 0 ? known : initial.filter(has); // refused with a reason
    this.send({ type: "ready", services: ours, ping: true });
  }

  async serve(message) {
    const { id, timeoutMs = 5_000, traceparent, tracestate } = message;
    const deadline = performance.now() + timeoutMs;
    const abort = new AbortController();
    const call = (service, body = null, options = {}) => {
      const leftMs = Math.max(1, Math.ceil(deadline - performance.now()));
      const bounds = { parent: id, timeoutMs: Math.min(options.timeoutMs ?? leftMs, leftMs) };
      const given = { signal: abort.signal, traceparent, tracestate, ...options, ...bounds };
      return this.ask({ type: "call", service, body }, given);
    };
    this.served.set(id, abort);
    try {
      const context = { message, signal: abort.signal, call };
      const body = await this.handlers[message.service](message.body, context);
      this.send({ type: "reply", id, body: body ?? null }, warnOfLoss(message.service));
    } catch (error) {
      this.fail(id, error);
    }
    this.served.delete(id);
    if (this.isOver) this.part();
  }

  fail(id, thrown) {
    const isOurs = thrown instanceof ClusterError;
    if (!isOurs) console.error(thrown);
    const message = isOurs ? thrown.message : inspect(thrown).split("\n", 1)[0];
    const { code, retryable, details } = isOurs ? thrown : { code: "HANDLER_FAILED" };
    try {
      this.send({ type: "error", id, code, message, retryable, details });
    } catch (fault) {
      this.fail(id, fault); // its details are no JSON
    }
  }

  /** Asks nothing more, and closes the link when nothing is under way. */
  part() {
    this.isOver = true;
    this.onOver?.();
    if (this.asked.size + this.served.size === 0) this.close?.();
  }

  end(reason = "The link is over") {
    this.part();
    for (const abort of this.served.values()) abort.abort();
    for (const answer of this.asked.values()) answer(lost("UNREACHABLE", reason));
  }
}

async function openLink(address, security) {
  const [, host, port = 8001] = /^\[?(.*?)\]?(?:(?<!:):(\d+))?$/.exec(address) ?? [];
  const socket = security === undefined ? connect({ host, port, noDelay: true }) : tls.connect({
    ...{ host, port, noDelay: true, ca: readFileSync(security.authority) },
    checkServerIdentity: () => undefined, // its certificates name no hosts
  });
  const link = Object.assign(new Peer(), { close: () => socket.destroy() });
  link.write = (text, bytes) => {
    const head = Uint8Array.of(0, bytes >> 16, bytes >> 8, bytes);
    socket.write(Buffer.concat([head, Buffer.from(text)]));
  };
  let rest = Buffer.alloc(0);
  socket.on("data", (chunk) => {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 4 && rest.length >= 4 + rest.readUInt32BE()) {
      const end = 4 + rest.readUInt32BE();
      link.receive(JSON.parse(rest.toString("utf8", 4, end)));
      rest = rest.subarray(end);
    }
  });
  socket.on("error", (error) => link.end(error.message)).on("close", () => link.end());
  socket.setTimeout(DIAL_MS, () => socket.destroy(new Error("it is silent")));
  const welcome = new Promise((resolve) => link.asked.set(undefined, resolve));
  const token = security?.token.trim().split("-").slice(3).join("-");
  link.send({ type: "hello", protocol: 1, role: "client", token });
  resultOf(await welcome);
  link.asked.delete(undefined);
  socket.setTimeout(SILENCE_MS);
  return link;
}

function refuseLoss(key, value) {
  const type = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const isLost = typeof value === "number"
    ? !Number.isFinite(value)
    : typeof value === "object" && !/^(Object|Array|Null|String|Number|Boolean)$/.test(type);
  if (!isLost) return value;
  throw new TypeError(`JSON cannot carry ${type === "Number" ? value : type} at "${key}"`);
}

/** Like `refuseLoss` for a reply, whose work is done: only NaN and Infinity are refused. */
function warnOfLoss(service) {
  return (key, value) => {
    try {
      return refuseLoss(key, value);
    } catch (loss) {
      if (typeof value === "number") throw loss;
      if (warned.has(service) || warned.size >= WARNINGS) return value;
      warned.add(service);
      console.error(`muster: ${loss.message} in the reply of "${service}"; this is reported once`);
      return value;
    }
  };
}

function lost(code, message) {
  const details = { outcome: "unknown" }; // what was asked may be done all the same
  return { type: "error", code, message, retryable: code !== "CANCELLED", details };
}

function resultOf(answer) {
  const { type, code, message, ...more } = answer;
  if (type === "error" || type === "refuse") throw new ClusterError(code, message, more);
  return type === "reply" ? answer.body : answer;
}

export { Client, ClusterError, serve };
