/**
 * Tests the HTTP gateway that offers Patroni a subset of etcd's v3 JSON API. The first test sends
 * the same random requests to the gateway and to a real etcd, and compares the responses.
 */
import { assert, assertEquals } from "@std/assert";
import { TextLineStream } from "@std/streams/text-line-stream";
import { EtcdGateway } from "../../../../lib/hosting/apps/patroni_store/gateway/mod.ts";
import { GATEWAY_APP_REQUESTS } from "../../../../lib/hosting/apps/patroni_store/limits.ts";
import { APP_STORE_POLL_MS } from "../../../../lib/hosting/apps/limits.ts";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { eventually } from "../../../support/eventually.ts";
import { StoreWorld } from "./store_world.ts";

const GRPC_STATUS = { invalidArgument: 3, unimplemented: 12, unavailable: 14 };
const key = btoa("a");
/** etcd's notation for all keys: a zero byte, in base64, at both ends of the range. */
const ALL_KEYS = { key: "AA==", range_end: "AA==" };

/**
 * A client of the JSON API that makes two servers' responses comparable. It drops the servers' IDs,
 * and uses the aliases `LEASE0`, `LEASE1` and so on for lease IDs, also in requests.
 */
class EtcdClient implements AsyncDisposable {
  token = "";
  readonly #leases: string[] = [];
  readonly #streams = new AsyncDisposableStack();

  constructor(readonly address: string) {}

  async call(method: string, request: unknown) {
    const response = await this.#post(method, request);
    const text = await response.text();
    if (method === "lease/grant" && response.ok) this.#leases.push(JSON.parse(text).ID);
    return { http: response.status, ...this.#parse(text) };
  }

  /** Starts a watch, and returns a function that reads its next message. */
  async watch(create_request: object) {
    const { body } = await this.#post("watch", { create_request });
    const lines = body!.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream())
      .getReader();
    this.#streams.defer(() => lines.cancel());
    return async () => this.#parse((await lines.read()).value ?? "null");
  }

  [Symbol.asyncDispose]() {
    return this.#streams.disposeAsync();
  }

  #post(method: string, request: unknown) {
    return fetch(`http://${this.address}/v3/${method}`, {
      method: "POST",
      headers: this.token ? { authorization: this.token } : {},
      body: JSON.stringify(request).replace(/LEASE(\d)/g, (_, index) => this.#leases[index]!),
    });
  }

  #parse(text: string) {
    return JSON.parse(text, (name, value) => {
      if (["cluster_id", "member_id", "raft_term"].includes(name)) return undefined;
      return this.#leases.includes(value) ? `LEASE${this.#leases.indexOf(value)}` : value;
    });
  }
}

async function startGateway() {
  const world = new StoreWorld();
  const gateway = await EtcdGateway.start((call, _timeoutMs, signal) =>
    world.stores.serve(world.member, call, signal)
  );
  const login = async (name: string, password = gateway.passwordOf(name)) => {
    const api = new EtcdClient(gateway.address);
    api.token = (await api.call("auth/authenticate", { name, password })).token;
    return api;
  };
  return { world, gateway, login, [Symbol.asyncDispose]: () => gateway.stop() };
}

interface ApiCall {
  readonly method: string;
  readonly request: object;
}

/** A call on a few overlapping keys. Lease 77 does not exist. */
function randomCall(random: SeededRandom, revision: number): ApiCall {
  const pick = <T>(...all: T[]) => all[Math.floor(random.next() * all.length)]!;
  const anyKey = () => btoa(pick("a", "a/", "a/b", "\xff"));
  const value = () => btoa(pick("", "x", "\0\xfe"));
  const range = () => ({ key: anyKey(), ...pick({}, {}, { range_end: pick(anyKey(), "AA==") }) });
  const put = () => ({ key: anyKey(), value: value(), lease: pick("0", "LEASE0", "LEASE0", "77") });
  const recent = () => pick<unknown>("0", revision, `${revision - 1}`);
  const comparison = () => ({
    key: anyKey(),
    ...pick<object>(
      { target: "CREATE", create_revision: recent() },
      { target: "MOD", mod_revision: recent() },
      { target: "VALUE", value: value() },
    ),
  });
  const branch = (canNest: boolean): object[] =>
    pick<object[]>(
      [{ request_put: put() }],
      [{ request_delete_range: range() }],
      canNest ? [{ request_txn: txn(false) }] : [],
    );
  const txn = (canNest: boolean) => ({
    compare: pick([], [comparison()], [comparison()], [comparison(), comparison()]),
    success: branch(canNest),
    failure: branch(canNest),
  });
  return pick<ApiCall>(
    { method: "kv/range", request: { ...range(), serializable: true } },
    { method: "kv/put", request: put() },
    { method: "kv/deleterange", request: range() },
    { method: "kv/txn", request: txn(true) },
    { method: "kv/txn", request: txn(false) },
    { method: "lease/keepalive", request: { ID: pick("LEASE0", "77") } },
  );
}

Deno.test(`the gateway answers as etcd does${WHY_NO_ETCD}`, { ignore: !!WHY_NO_ETCD }, async () => {
  await using server = await EtcdServer.start();
  await using started = await startGateway();
  await using ours = await started.login("db");
  await using theirs = new EtcdClient(server.addresses[0]!);
  let revision = 1;
  const compare = async (method: string, request: object) => {
    const expected = await theirs.call(method, request);
    assertEquals(await ours.call(method, request), expected, JSON.stringify(request));
    revision = Number(expected.header?.revision ?? revision);
  };
  const watches = [await ours.watch(ALL_KEYS), await theirs.watch(ALL_KEYS)];
  assertEquals(await watches[0]!(), await watches[1]!());
  await compare("lease/grant", { TTL: 600 });
  await compare("kv/put", { key: "" });
  const random = new SeededRandom(1);
  for (let round = 0; round < 400; round++) {
    const { method, request } = randomCall(random, revision);
    await compare(method, request);
  }
  assert(revision > 100);

  await compare("kv/put", { key });
  const replayed = { key, range_end: btoa("b"), start_revision: "50", filters: [] };
  watches.push(await ours.watch(replayed), await theirs.watch(replayed));
  const [ourLive, theirLive, ourReplay, theirReplay] = await Promise.all(
    watches.map(async (next) => {
      const events = [];
      while (events.at(-1)?.kv.mod_revision !== `${revision}`) {
        events.push(...(await next()).result.events ?? []);
      }
      return events;
    }),
  );
  assertEquals(ourLive, theirLive);
  assertEquals(ourReplay, theirReplay);
});

Deno.test("a password opens only its application's store, and bad requests change nothing", async () => {
  await using started = await startGateway();
  const db = await started.login("db");
  await db.call("kv/put", { key });
  assertEquals((await (await started.login("other")).call("kv/range", ALL_KEYS)).kvs, undefined);
  const password = started.gateway.passwordOf("other");
  const wrong = await started.login("db", password);
  assertEquals((await wrong.call("kv/range", ALL_KEYS)).error, "etcdserver: user name is empty");
  wrong.token = `db.${password}`;
  assertEquals(
    (await wrong.call("kv/deleterange", ALL_KEYS)).error,
    "etcdserver: invalid auth token",
  );
  for (const request of [[], { key, prev_kv: true }, { key, value: "A".repeat(200_000) }]) {
    assertEquals((await db.call("kv/put", request)).code, GRPC_STATUS.invalidArgument);
  }
  assertEquals((await db.call("kv/compaction", {})).code, GRPC_STATUS.unimplemented);
  assertEquals((await db.call("kv/range", ALL_KEYS)).header, { revision: "2" });
});

Deno.test("without a quorum, every request is unavailable and a watch ends", async () => {
  await using started = await startGateway();
  await using db = await started.login("db");
  await db.call("lease/grant", { TTL: 20 });
  const next = await db.watch(ALL_KEYS);
  assert((await next()).result.created);
  started.world.hasQuorum = false;
  const requests = {
    "kv/range": { key, serializable: true },
    "kv/txn": { compare: [{ key, target: "MOD", mod_revision: 9 }] },
    "lease/keepalive": { ID: "LEASE0" },
  };
  for (const [method, request] of Object.entries(requests)) {
    const expected = {
      http: 503,
      code: GRPC_STATUS.unavailable,
      error: "No quorum",
      message: "No quorum",
    };
    assertEquals(await db.call(method, request), expected);
  }
  await started.world.pass(APP_STORE_POLL_MS);
  assertEquals([(await next()).error.grpc_code, await next()], [GRPC_STATUS.unavailable, null]);
});

Deno.test("an application's watches are limited, and end when their clients leave", async () => {
  await using started = await startGateway();
  const statusOf = async (app: string) =>
    (await (await started.login(app)).call("kv/range", ALL_KEYS)).http;
  {
    await using db = await started.login("db");
    for (let count = 0; count < GATEWAY_APP_REQUESTS; count++) await db.watch(ALL_KEYS);
    assertEquals([await statusOf("db"), await statusOf("other")], [503, 200]);
  }
  // The gateway serves a watch by polling the master, where each waiting poll has a timer.
  await eventually("the polls end", () => started.world.clock.due.length === 0);
  assertEquals(await statusOf("db"), 200);
});
