import { EtcdError } from "../../../lib/base/etcd_protocol/mod.ts";
import { HttpEtcdClient } from "../../../lib/base/io/etcd/mod.ts";
import { EtcdServer } from "../../support/etcd_server.ts";
import { DurableCluster, type Launcher, type Place } from "../../support/durable_cluster.ts";

const PATIENT = { timeoutMs: 60_000 };

/** A connection to a {@linkcode KeyStore}. */
export interface KeyClient extends AsyncDisposable {
  put(key: string, value: string): Promise<unknown>;
  /** Writes the keys in one transaction. */
  putAll(keys: readonly string[], value: string): Promise<unknown>;
  /** Reads a key in a transaction. */
  read(key: string): Promise<unknown>;
  /** Deletes a prefix in a transaction, and returns the number of keys. */
  deleteAll(prefix: string): Promise<number>;
  /** Starts a watch. `events` resolves to the number of events of the next revision. */
  watch(prefix: string): Promise<{ events: Promise<number> }>;
  /** Compacts the history, unless the store does that by itself. */
  compact(): Promise<unknown>;
}

/** Three durable members of Muster or etcd, for scripts that compare the two. */
export interface KeyStore extends AsyncDisposable {
  readonly pids: readonly number[];
  /** Connects to any member, or only to those that do not lead. */
  connect(to: "any" | "followers"): Promise<KeyClient>;
  /** The Raft term. */
  term(): Promise<number>;
  /** Stops the leader and returns the milliseconds until a write succeeds. Then restarts it. */
  failOver(): Promise<number>;
}

/** Starts three nodes. */
export async function startMuster(launcher: Launcher): Promise<KeyStore> {
  const cluster = new DurableCluster(launcher);
  await cluster.startThree();
  const without = (leader: Place): Place[] => cluster.places.filter((place) => place !== leader);
  return {
    get pids() {
      return Array.from(cluster.running.values(), ({ pid }) => pid);
    },
    connect: async (to) =>
      musterClient(cluster, to === "any" ? cluster.places : without(await cluster.allVote())),
    async term() {
      await using client = await cluster.connect();
      return (await client.members()).term;
    },
    async failOver() {
      const leader = await cluster.allVote();
      await using survivor = await cluster.connect(without(leader));
      const stoppedAt = performance.now();
      Deno.kill(cluster.running.get(leader)?.pid as number, "SIGSTOP");
      await survivor.kv.put("failover", 0, PATIENT);
      const tookMs = performance.now() - stoppedAt;
      await cluster.kill(leader);
      await cluster.start(leader);
      return tookMs;
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

async function musterClient(cluster: DurableCluster, places: Place[]): Promise<KeyClient> {
  const client = await cluster.connect(places);
  const { kv } = client;
  return {
    put: (key, value) => kv.put(key, value, PATIENT),
    putAll: (keys, value) =>
      kv.transaction({ then: keys.map((key) => ({ type: "put", key, value })) }, PATIENT),
    read: (key) => kv.transaction({ then: [{ type: "get", key }] }, PATIENT),
    async deleteAll(prefix) {
      const { results } = await kv.transaction({ then: [{ type: "delete", prefix }] }, PATIENT);
      return results[0]?.type === "delete" ? results[0].deleted : 0;
    },
    async watch(prefix) {
      const { revision } = await kv.apply({ type: "transaction" }, PATIENT);
      const count = async (): Promise<number> => {
        for await (const { events } of kv.watch({ prefix }, { fromRevision: revision + 1 })) {
          return events.length;
        }
        return 0;
      };
      return { events: count() };
    },
    compact: () => Promise.resolve(),
    [Symbol.asyncDispose]: async () => await client[Symbol.asyncDispose](),
  };
}

/** Starts three members of the installed etcd, with its default settings. */
export async function startEtcd(): Promise<KeyStore> {
  const server = await EtcdServer.start({ members: 3 });
  const without = (leader: number): string[] => server.addresses.toSpliced(leader, 1);
  return {
    get pids() {
      return server.pids;
    },
    connect: async (to) =>
      etcdClient(to === "any" ? server.addresses : without(await server.leader())),
    async term() {
      const client = new HttpEtcdClient({ endpoints: server.addresses });
      return (await client.call("status", {}, PATIENT).finally(() => client.close())).raftTerm;
    },
    async failOver() {
      const leader = await server.leader();
      const survivor = new HttpEtcdClient({ endpoints: without(leader) });
      const stoppedAt = performance.now();
      server.signal(leader, "SIGSTOP");
      // A write that was forwarded to the stopped leader is lost, so each attempt is short.
      const write = (): Promise<unknown> =>
        survivor.call("put", { key: "failover" }, { timeoutMs: 100 }).catch((error) => {
          if (error instanceof EtcdError && performance.now() < stoppedAt + PATIENT.timeoutMs) {
            return write();
          }
          throw error;
        });
      await write().finally(() => survivor.close());
      const tookMs = performance.now() - stoppedAt;
      await server.kill(leader);
      server.restart(leader);
      await server.ready();
      return tookMs;
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}

function etcdClient(endpoints: readonly string[]): KeyClient {
  const client = new HttpEtcdClient({ endpoints });
  return {
    put: (key, value) => client.call("put", { key, value }, PATIENT),
    putAll: (keys, value) =>
      client.call("txn", { success: keys.map((key) => ({ requestPut: { key, value } })) }, PATIENT),
    read: (key) => client.call("txn", { success: [{ requestRange: { key } }] }, PATIENT),
    async deleteAll(prefix) {
      const success = [{ requestDeleteRange: rangeOf(prefix) }];
      const { responses: [response] } = await client.call("txn", { success }, PATIENT);
      return response !== undefined && "responseDeleteRange" in response
        ? response.responseDeleteRange.deleted
        : 0;
    },
    watch(prefix) {
      const started = Promise.withResolvers<{ events: Promise<number> }>();
      const ended = Promise.withResolvers<number>();
      // Without `fragment`, with which etcd 3.4 is very slow to deliver a large revision.
      client.open("watch", {
        onMessage({ created, events }) {
          if (created) started.resolve({ events: ended.promise });
          else ended.resolve(events.length);
        },
        onEnd(error) {
          started.reject(error);
          ended.resolve(0);
        },
      }).send({ createRequest: rangeOf(prefix) });
      return started.promise;
    },
    async compact() {
      const { header: { revision } } = await client.call("status", {}, PATIENT);
      return await client.call("compact", { revision }, PATIENT);
    },
    [Symbol.asyncDispose]: () => Promise.resolve(client.close()),
  };
}

/** The range of the keys with an ASCII prefix. */
function rangeOf(prefix: string): { key: string; rangeEnd: Uint8Array } {
  const bytes = new TextEncoder().encode(prefix);
  return { key: prefix, rangeEnd: bytes.with(-1, (bytes.at(-1) as number) + 1) };
}
