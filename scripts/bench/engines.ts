import type { EtcdClient } from "../../lib/base/etcd_protocol/mod.ts";
import { SystemClock, SystemIds, SystemRandom } from "../../lib/base/io/mod.ts";
import { HttpEtcdClient } from "../../lib/base/io/etcd/mod.ts";
import { EtcdEngine } from "../../lib/messaging/etcd/engine/mod.ts";
import { ETCD_VERSION, EtcdServer } from "../../tests/support/etcd_server.ts";
import { median, medianSample, quantile } from "./statistics.ts";
import { loadWrites, type Put, type WriteSample } from "./write_load.ts";

/** Writers at once, one measurement after the other. */
const WRITERS = [1, 64] as const;
/** Milliseconds for which requests of a node without anything to do are counted. */
const IDLE_MS = 10_000;
/** Milliseconds that a master has by default until another may lead. */
const MASTER_TTL_MS = 5_000;
const WATCHED = "bench/watched";
/**
 * Turns that each round is done in, one after the other: what else the machine does for a second
 * then befalls both alike.
 */
const TURNS = 5;
/** The part of a measurement that comes before it and is not counted. */
const WARM_UP_PART = 0.5;

const text = new TextEncoder();

/** The writes of so many writers: the medians of all rounds. */
export interface EngineResult {
  clients: number;
  engine: WriteSample;
  /** etcd asked directly, over the same client: a put, and nothing else. */
  plain: WriteSample;
  rateRatio: number;
  p50Ratio: number;
}

/** What it costs to have the state on an etcd. */
export interface EngineReport {
  etcdVersion: string;
  writes: readonly EngineResult[];
  /** Milliseconds from a put to hearing of it: of the engine's watches, and of etcd's own. */
  watch: { engineP50Ms: number; plainP50Ms: number; ratio: number };
  /** Requests a second of a master with a lease, a watch and nothing to do. */
  idlePerSecond: number;
}

/** One etcd, with an engine on it and a client beside; both speak over connections of their own. */
class Contest implements AsyncDisposable {
  readonly #server: EtcdServer;
  readonly #clients: HttpEtcdClient[] = [];
  readonly plain: EtcdClient;
  readonly engine: EtcdEngine;

  constructor(server: EtcdServer) {
    this.#server = server;
    this.plain = this.#connect();
    this.engine = this.engineOn(this.#connect());
  }

  engineOn(client: EtcdClient): EtcdEngine {
    return new EtcdEngine({
      client,
      clock: new SystemClock(),
      random: new SystemRandom(),
      prefix: "/muster/",
    });
  }

  /** A client that counts what it says. */
  counted(): { client: EtcdClient; said(): number } {
    const client = this.#connect();
    let said = 0;
    const counting: EtcdClient = {
      call: (...args) => {
        said++;
        return client.call(...args);
      },
      open: (...args) => {
        const stream = client.open(...args);
        return {
          send: (request) => {
            said++;
            stream.send(request);
          },
          close: () => stream.close(),
        };
      },
      endpoints: () => client.endpoints(),
      examine: () => client.examine(),
      close: () => client.close(),
    };
    return { client: counting, said: () => said };
  }

  #connect(): HttpEtcdClient {
    const client = new HttpEtcdClient({ endpoints: this.#server.addresses });
    this.#clients.push(client);
    return client;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.engine.stop();
    for (const client of this.#clients) client.close();
    await this.#server[Symbol.asyncDispose]();
  }
}

/**
 * The state on an etcd beside that etcd itself, both asked from this process over `node:http2`:
 * what it costs that each command is done once, and that watches are told without gap.
 *
 * @returns nothing where etcd is not installed.
 */
export async function measureEngines(
  { seconds, rounds }: { seconds: number; rounds: number },
): Promise<EngineReport | undefined> {
  if (ETCD_VERSION === undefined) return undefined;
  await using contest = new Contest(await EtcdServer.start());
  const idlePerSecond = await measureIdle(contest);
  const durationMs = 1_000 * seconds / TURNS;
  const { engine, plain } = contest;
  const puts: Readonly<Record<"engine" | "plain", Put>> = {
    engine: (key, value) => engine.apply({ type: "put", key, value }),
    plain: (key, value) => plain.call("put", { key: text.encode(key), value: text.encode(value) }),
  };
  const samples: { clients: number; of: "engine" | "plain"; sample: WriteSample }[] = [];
  const watches: Record<"engine" | "plain", number[]> = { engine: [], plain: [] };
  // One writer comes first, and alone: etcd 3.4 keeps a buffer as large as a burst has made it, and
  // copies that for each later transaction, but not for a put.
  for (const clients of WRITERS) {
    for (const of of turns(`${clients} at once`, rounds)) {
      const request = { clients, warmUpMs: WARM_UP_PART * durationMs, durationMs };
      samples.push({ clients, of, sample: await loadWrites([puts[of]], request) });
    }
  }
  for (const of of turns("watches", rounds)) {
    watches[of].push(await measureWatch(contest, of, durationMs));
  }
  const [engineP50Ms, plainP50Ms] = [median(watches.engine), median(watches.plain)];
  return {
    etcdVersion: ETCD_VERSION,
    writes: WRITERS.map((clients) => {
      const of = (which: "engine" | "plain") =>
        medianSample(
          samples.filter((each) => each.clients === clients && each.of === which)
            .map(({ sample }) => sample),
        );
      const [ours, theirs] = [of("engine"), of("plain")];
      return {
        clients,
        engine: ours,
        plain: theirs,
        rateRatio: ours.writesPerSecond / theirs.writesPerSecond,
        p50Ratio: ours.p50Ms / theirs.p50Ms,
      };
    }),
    watch: { engineP50Ms, plainP50Ms, ratio: engineP50Ms / plainP50Ms },
    idlePerSecond,
  };
}

/** Who is measured next, for all rounds: both in each turn, and neither always first. */
function* turns(what: string, rounds: number): Generator<"engine" | "plain"> {
  for (let turn = 0; turn < TURNS * rounds; turn++) {
    if (turn % TURNS === 0) {
      console.error(`engines: ${what}, round ${turn / TURNS + 1} of ${rounds}`);
    }
    yield* turn % 2 === 0 ? ["engine", "plain"] as const : ["plain", "engine"] as const;
  }
}

/** The median time from a put, made directly, to one watch's hearing of it. */
async function measureWatch(
  contest: Contest,
  of: "engine" | "plain",
  durationMs: number,
): Promise<number> {
  let heard = () => {};
  const stop = await (of === "engine" ? watchByEngine : watchPlainly)(contest, () => heard());
  // The keys of the engine are below a prefix, and its values are JSON.
  const put = { key: text.encode(`/muster/k/${WATCHED}`), value: text.encode("1") };
  const tookMs: number[] = [];
  for (const end = performance.now() + durationMs; performance.now() < end;) {
    const { promise, resolve } = Promise.withResolvers<void>();
    heard = resolve;
    const startedAt = performance.now();
    const done = contest.plain.call("put", put);
    await promise;
    tookMs.push(performance.now() - startedAt);
    await done;
  }
  stop();
  return quantile(tookMs.sort((a, b) => a - b), 0.5);
}

async function watchByEngine({ engine }: Contest, heard: () => void): Promise<() => void> {
  const ending = new AbortController();
  const first = await engine.get({ op: "get", key: WATCHED });
  const follow = async () => {
    for (let fromRevision = first.revision + 1; !ending.signal.aborted;) {
      const request = { op: "watch", key: WATCHED, fromRevision } as const;
      const answer = await engine.watch(request, { signal: ending.signal });
      if (!answer.ok) throw new Error(answer.error.message);
      fromRevision = answer.nextRevision;
      if (answer.events.length > 0) heard();
    }
  };
  follow().catch((error) => {
    if (!ending.signal.aborted) throw error;
  });
  return () => ending.abort();
}

async function watchPlainly({ plain }: Contest, heard: () => void): Promise<() => void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const stream = plain.open("watch", {
    onMessage: ({ created, events }) => {
      if (created) resolve();
      if (events.length > 0) heard();
    },
    onEnd: reject,
  });
  stream.send({ createRequest: { key: text.encode(`/muster/k/${WATCHED}`) } });
  await promise;
  return () => stream.close();
}

/** What a node says that leads, has written something and follows a key, and has nothing to do. */
async function measureIdle(contest: Contest): Promise<number> {
  const { client, said } = contest.counted();
  const engine = contest.engineOn(client);
  const self = { id: new SystemIds().next(), name: "ada", address: "127.0.0.1:8001" };
  const leaderKey = engine.leaderKey({ self, ttlMs: MASTER_TTL_MS });
  const leads = new Promise<void>((resolve) =>
    leaderKey.onChange.subscribe(({ leader }) => leader === self.id && resolve())
  );
  leaderKey.start();
  await leads;
  await engine.apply({ type: "put", key: "bench/idle", value: 1 });
  const stop = await watchByEngine({ engine } as Contest, () => {});
  const before = said();
  await new Promise((resolve) => setTimeout(resolve, IDLE_MS));
  const perSecond = 1_000 * (said() - before) / IDLE_MS;
  stop();
  await leaderKey.resign();
  engine.stop();
  return perSecond;
}
