import {
  ClusterError,
  type IdSource,
  isJsonObject,
  type Json,
} from "../../../lib/base/core/mod.ts";
import type { KvClient } from "../../../lib/mod.ts";

/** The body of a request or answer. */
export type Body = Record<string, Json>;

/** Maelstrom's workloads that this node serves. */
export const WORKLOADS = [
  "broadcast",
  "echo",
  "g-counter",
  "g-set",
  "lin-kv",
  "pn-counter",
  "txn-list-append",
  "txn-rw-register",
  "unique-ids",
] as const;

/** One of them. */
export type Workload = typeof WORKLOADS[number];

/** Maelstrom's codes of errors. Of `TIMEOUT` and `CRASH` alone the request may have been done. */
export const CODE = {
  TIMEOUT: 0,
  NOT_SUPPORTED: 10,
  UNAVAILABLE: 11,
  MALFORMED: 12,
  CRASH: 13,
  NO_SUCH_KEY: 20,
  OTHER_VALUE: 22,
  CONFLICT: 30,
} as const;

/** Milliseconds for one request: Maelstrom's clients give up after a second. */
const ASK_MS = 900;
/** Times that a transaction is tried while others write its keys. */
const ROUNDS = 50;
/** Errors of Muster after which a request certainly is not, and will not be, done. */
const CERTAIN: ReadonlySet<string> = new Set([
  "NO_QUORUM",
  "NOT_A_MEMBER",
  "NOT_READY",
  "OVERLOADED",
]);

/** A request that ends in an error of Maelstrom's own. */
export class Refusal extends Error {
  /** @param code one of {@linkcode CODE}. */
  constructor(readonly code: number, message: string) {
    super(message);
  }
}

/** What a request is answered with that failed so. */
export function errorBody(error: unknown): Body {
  const text = error instanceof Error ? error.message : String(error);
  return { type: "error", code: codeOf(error), text };
}

/**
 * Which code stands for an error. A definite one (11) is said only when the request cannot have
 * been done: anything else would make Maelstrom judge falsely.
 */
function codeOf(error: unknown): number {
  if (error instanceof Refusal) return error.code;
  if (!(error instanceof ClusterError)) return CODE.CRASH;
  if (error.details?.["outcome"] === "unknown") return CODE.TIMEOUT;
  if (CERTAIN.has(error.code)) return CODE.UNAVAILABLE;
  return error.code === "TIMEOUT" || error.code === "UNREACHABLE" ? CODE.TIMEOUT : CODE.CRASH;
}

/** Does what Maelstrom's clients ask for, with the state that the nodes share. */
export class Workloads {
  readonly #kv: () => KvClient;
  readonly #ids: IdSource;
  readonly #workload: Workload;
  readonly #read: { stale: boolean; timeoutMs: number };

  /**
   * @param kv throws while the node is no member.
   * @param workload decides what is read by who names no key.
   * @param isStale plants a fault: a register is read from any copy, however old.
   */
  constructor(kv: () => KvClient, ids: IdSource, workload: Workload, isStale = false) {
    this.#kv = kv;
    this.#ids = ids;
    this.#workload = workload;
    this.#read = { stale: isStale, timeoutMs: ASK_MS };
  }

  /**
   * Answers a request.
   *
   * @throws {Refusal} or {ClusterError}: see {@linkcode errorBody}.
   */
  async answer(request: Body): Promise<Body> {
    switch (request["type"]) {
      case "echo":
        return { type: "echo_ok", echo: field(request, "echo") };
      case "generate":
        return { type: "generate_ok", id: this.#ids.next() };
      case "topology":
        return { type: "topology_ok" };
      case "broadcast":
        return await this.#add("message", field(request, "message"), "broadcast_ok");
      case "add":
        return "delta" in request
          ? await this.#add("addition", request["delta"] as Json, "add_ok", this.#ids.next())
          : await this.#add("element", field(request, "element"), "add_ok");
      case "read":
        return "key" in request
          ? { type: "read_ok", value: await this.#get(request["key"] as Json) }
          : await this.#readAll();
      case "write":
        await this.#kv().put(keyOf(field(request, "key")), field(request, "value"), ASKING);
        return { type: "write_ok" };
      case "cas":
        return await this.#compareAndSet(request);
      case "txn":
        return { type: "txn_ok", txn: await this.#transact(field(request, "txn")) };
      default:
        throw new Refusal(CODE.NOT_SUPPORTED, `There is no request "${request["type"]}"`);
    }
  }

  /** Each element has a key of its own, so that nobody waits for another. */
  async #add(kind: string, value: Json, type: string, name = JSON.stringify(value)): Promise<Body> {
    await this.#kv().put(`${kind}/${name}`, value, ASKING);
    return { type };
  }

  async #readAll(): Promise<Body> {
    switch (this.#workload) {
      case "broadcast":
        return { type: "read_ok", messages: await this.#list("message") };
      case "g-set":
        return { type: "read_ok", value: await this.#list("element") };
      case "g-counter":
      case "pn-counter": {
        const additions = await this.#list("addition");
        return { type: "read_ok", value: additions.reduce<number>((a, b) => a + Number(b), 0) };
      }
      default:
        throw new Refusal(CODE.MALFORMED, `A read in ${this.#workload} names a key`);
    }
  }

  /** All values of a kind, page by page, as they are at one revision. */
  async #list(kind: string): Promise<Json[]> {
    const kv = this.#kv();
    const now = { type: "transaction", then: [{ type: "get", key: kind }] } as const;
    const { revision } = await kv.apply({ ...now, then: [...now.then] }, ASKING);
    const values: Json[] = [];
    for (let after: string | undefined, isMore = true; isMore;) {
      const where = after === undefined ? {} : { after };
      const { entries, more } = await kv.list(`${kind}/`, { ...ASKING, ...where, revision });
      for (const { value } of entries) values.push(value);
      after = entries.at(-1)?.key;
      isMore = more;
    }
    return values;
  }

  async #get(key: Json): Promise<Json> {
    const entry = await this.#kv().get(keyOf(key), this.#read);
    if (entry === undefined) throw new Refusal(CODE.NO_SUCH_KEY, "There is no such key");
    return entry.value;
  }

  async #compareAndSet(request: Body): Promise<Body> {
    const expect = { value: field(request, "from") };
    const key = keyOf(field(request, "key"));
    const { succeeded, entry } = await this.#kv()
      .compareAndSet(key, expect, field(request, "to"), ASKING);
    if (succeeded) return { type: "cas_ok" };
    if (entry === null) throw new Refusal(CODE.NO_SUCH_KEY, "There is no such key");
    throw new Refusal(CODE.OTHER_VALUE, `It is ${JSON.stringify(entry.value)}`);
  }

  /**
   * Reads all keys of a transaction at once, does its steps here, and writes what came of them if
   * nobody has written one of the keys meanwhile; else it begins anew.
   */
  async #transact(given: Json): Promise<Json> {
    const steps = stepsOf(given);
    const keys = [...new Set(steps.map(({ key }) => key))];
    const reads = keys.map((key) => ({ type: "get", key }) as const);
    for (let round = 0; round < ROUNDS; round++) {
      const { results } = await this.#kv().transaction({ then: reads }, ASKING);
      const entries = results.map((result) => result.type === "get" ? result.entry : null);
      const values = new Map(keys.map((key, at) => [key, entries[at]?.value ?? null]));
      const written = new Set<string>();
      const done = steps.map(({ kind, key, name, value }) => {
        if (kind === "r") return [kind, name, values.get(key) ?? null];
        const before = values.get(key);
        values.set(key, kind === "w" ? value : [...Array.isArray(before) ? before : [], value]);
        written.add(key);
        return [kind, name, value];
      });
      if (written.size === 0) return done;
      const { succeeded } = await this.#kv().transaction({
        if: keys.map((key, at) => ({
          key,
          target: "modRevision",
          operator: "=",
          operand: entries[at]?.modRevision ?? 0,
        })),
        then: [...written].map((key) => ({ type: "put", key, value: values.get(key) ?? null })),
      }, ASKING);
      if (succeeded) return done;
    }
    throw new Refusal(CODE.CONFLICT, `Others wrote the same keys, ${ROUNDS} times`);
  }
}

const ASKING = { timeoutMs: ASK_MS } as const;

/** A step of a transaction: `r` reads, `w` writes, `append` adds to a list. */
interface Step {
  readonly kind: string;
  readonly key: string;
  /** The key as the client named it. */
  readonly name: Json;
  readonly value: Json;
}

function stepsOf(given: Json): Step[] {
  const steps = Array.isArray(given) ? given : [];
  return steps.map((step) => {
    const [kind, name = null, value = null] = Array.isArray(step) ? step : [];
    if (kind !== "r" && kind !== "w" && kind !== "append") {
      throw new Refusal(CODE.MALFORMED, `${JSON.stringify(step)} is not a step of a transaction`);
    }
    return { kind, key: keyOf(name), name, value };
  });
}

function keyOf(name: Json): string {
  return `key/${JSON.stringify(name)}`;
}

function field(request: Body, name: string): Json {
  const value = isJsonObject(request) ? request[name] : undefined;
  if (value === undefined) throw new Refusal(CODE.MALFORMED, `"${name}" is missing`);
  return value as Json;
}
