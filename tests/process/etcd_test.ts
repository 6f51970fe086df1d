import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { type ClusterClient, ClusterError, connect, join } from "../../lib/mod.ts";
import { Child, PROGRAM } from "../support/child.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/local_cluster.ts";
import { ETCD_VERSION, EtcdServer, WHY_NO_ETCD } from "../support/etcd_server.ts";
import { ProcessCluster, type ProcessNode, run } from "../support/process_cluster.ts";

const ignore = ETCD_VERSION === undefined;
/** With this timing a master's lease is 2 s, the shortest that etcd grants. */
const QUICK = ["--profile", "local"];

/** When each node led, as it said itself, with the time at which it was killed as an end. */
function reigns(node: ProcessNode, endedAt = Infinity): { from: number; until: number }[] {
  const told = node.events.filter(({ event }) => event["event"] === "master");
  return told.flatMap(({ at, event }, index) =>
    event["master"] === node.id ? [{ from: at, until: told[index + 1]?.at ?? endedAt }] : []
  );
}

/** Puts one key after another, each once, and knows which were acknowledged. */
class Writer implements Disposable {
  readonly #client: ClusterClient;
  readonly #acknowledged: string[] = [];
  readonly #writing: Promise<void>;
  #isOver = false;

  constructor(client: ClusterClient) {
    this.#client = client;
    this.#writing = this.#write();
  }

  /** Waits until twenty more were acknowledged. */
  async goesOn(): Promise<void> {
    const wanted = this.#acknowledged.length + 20;
    await eventually("writes go on", () => this.#acknowledged.length >= wanted, [], 15_000);
  }

  /** Ends it, and sees that nothing is missing, and nothing was done twice. */
  async check(): Promise<void> {
    this.#isOver = true;
    await this.#writing;
    const versions = new Map<string, number>();
    let isMore = true;
    while (isMore) {
      const after = [...versions.keys()].at(-1);
      const where = after === undefined ? {} : { after };
      const { entries, more } = await this.#client.kv.list("k/", where);
      for (const { key, version } of entries) versions.set(key, version);
      isMore = more;
    }
    assertEquals(this.#acknowledged.filter((key) => !versions.has(key)), []);
    assertEquals([...versions].filter(([, version]) => version !== 1), []);
  }

  /** Else it would go on for ever when a test fails: a client that is closed fails at once. */
  [Symbol.dispose](): void {
    this.#isOver = true;
  }

  async #write(): Promise<void> {
    for (let number = 0; !this.#isOver; number++) {
      const key = `k/${number}`;
      try {
        await this.#client.kv.put(key, number);
        this.#acknowledged.push(key);
      } catch (error) {
        assert(error instanceof ClusterError && error.retryable, String(error));
      }
    }
  }
}

/** Waits until one of the nodes says that it leads, and has not since a moment. */
async function leaderOf(nodes: readonly ProcessNode[], since = 0): Promise<ProcessNode> {
  const find = () =>
    nodes.find((node) =>
      reigns(node).some(({ from, until }) => from >= since && until === Infinity)
    );
  await eventually("one of them leads", () => find() !== undefined, [], 15_000);
  return find() as ProcessNode;
}

Deno.test({
  name: `a tour of three nodes whose state is on etcd${WHY_NO_ETCD}`,
  ignore,
  async fn() {
    await using etcd = await EtcdServer.start();
    await using cluster = new ProcessCluster();
    const state = ["--state", `etcd://${etcd.addresses.join()}`, ...QUICK];
    const first = await cluster.start("one", undefined, ...state);
    const second = await cluster.start("two", first, ...state);
    const third = await cluster.start("three", second, ...state);
    await leaderOf([first]);
    const at = ["--clusterip", third.address];
    const members = JSON.parse((await run("members", "--json", ...at)).out);
    assertEquals(members.members.map(({ role }: { role: string }) => role), [
      ...["master", "member", "member"],
    ]);
    assertStringIncludes((await run("kv", "put", "colour", "blue", ...at)).out, "version 1");
    const read = await run("kv", "get", "colour", "--clusterip", first.address);
    assertEquals(read.out, "blue\n");
    assertStringIncludes((await run("health", ...at)).out, "etcd answers");
    const { out: status } = await run("status", "--verbose", ...at);
    assertStringIncludes(status, "in etcd, under /muster/");
    assertStringIncludes(status, "(answers, leads etcd)");
    const backup = await run("backup", "-", ...at);
    assertEquals([backup.code, backup.err], [
      4,
      "muster: The state is stored in etcd: use etcdctl snapshot\n",
    ]);
    const alone = ["--myport", "0", "--clusterip", "127.0.0.1:1"];
    const other = await run(...alone, "--makeMasterOnError", ...state);
    assertEquals(other.code, 4);
    assertStringIncludes(other.err, `--clusterip ${first.address}`);

    // Killed, it leads on until its lease ends: then the next one does, and never two.
    const killedAt = performance.now();
    await cluster.kill(first);
    const next = await leaderOf([second, third]);
    const [reign] = reigns(next);
    assert(reign !== undefined && reign.from > killedAt);
    assert(reign.from - killedAt < 6_000, `${reign.from - killedAt} ms`);
    const all = [...reigns(first, killedAt), ...reigns(second), ...reigns(third)]
      .toSorted((a, b) => a.from - b.from);
    for (const [index, { until }] of all.entries()) {
      assert(until <= (all[index + 1]?.from ?? Infinity), "two led at once");
    }
  },
});

Deno.test({
  name: `a secured cluster has its tokens and members on etcd, too${WHY_NO_ETCD}`,
  ignore,
  async fn() {
    await using etcd = await EtcdServer.start();
    const state = `etcd://${etcd.addresses.join()}/secured`;
    const tokens = Promise.withResolvers<{ admin: string; voter: string }>();
    const about = { port: 0, profile: "local", state } as const;
    const founding = { secure: true, makeMasterOnError: true, onTokens: tokens.resolve };
    await using first = await join({ ...about, ...founding, clusterip: [], name: "one" });
    const { admin, voter: token } = await tokens.promise;
    const clusterip = [first.address];
    await using second = await join({ ...about, token, clusterip, name: "two" });
    await using client = await connect({ clusterip: [second.address], token: admin });
    await client.kv.put("colour", "blue");
    assertEquals((await first.kv.get("colour"))?.value, "blue");
    const about1 = { op: "token-list" };
    const listed = JSON.stringify(await client.call("muster.security", about1));
    assertStringIncludes(listed, "admin");
    const wrong = await failureOf(
      connect({ clusterip, token: admin.replace(/.{8}$/, "00000000") }),
    );
    assertEquals(wrong.code, "TOKEN_INVALID");

    // A master that is removed hands over first, and is out for good.
    await eventually("one leads", () => second.master === first.id, [first, second]);
    await second.removeMember("one");
    assertEquals((await first.stopped).error?.code, "REMOVED");
    await eventually("two leads", () => second.master === second.id, [second]);
  },
});

Deno.test({
  name: `an etcd that is stopped, killed and started again loses nothing${WHY_NO_ETCD}`,
  ignore,
  async fn() {
    await using etcd = await EtcdServer.start();
    await using cluster = new ProcessCluster();
    const state = ["--state", `etcd://${etcd.addresses.join()}`, ...QUICK];
    const first = await cluster.start("one", undefined, ...state);
    const second = await cluster.start("two", first, ...state);
    await leaderOf([first]);
    const program = 'echo "begins $MUSTER_TERM"; trap "echo ends; exit" TERM; ' +
      "for _ in $(seq 1200); do sleep 0.05; done";
    const permissions = [Deno.execPath(), "run", "--allow-net", "--allow-run"];
    const beside = ({ address }: ProcessNode) =>
      new Child([
        ...[...permissions, PROGRAM.at(-1) as string, "run", "--on-master"],
        ...["--clusterip", address, "--", "sh", "-c", program],
      ]);
    const singletons = [beside(first), beside(second)];
    await using client = await connect({ clusterip: [second.address] });
    const lock = await client.lock("job", { ttlMs: 10_000 });
    await singletons[0]?.printed(/begins/);

    using writer = new Writer(client);
    await writer.goesOn();
    etcd.signal(0, "SIGSTOP");
    // Its master cannot keep its lease alive, and says so before it could end.
    const stoppedAt = performance.now();
    await first.resigned(stoppedAt);
    etcd.signal(0, "SIGCONT");
    await writer.goesOn();
    await etcd.kill(0);
    etcd.restart(0);
    await writer.goesOn();
    await writer.check();
    assertEquals(lock.isHeld, true);
    assertEquals(await lock.release(), true);

    // Whoever leads in the end runs the program, in a later term, and the other does not.
    await leaderOf([first, second], stoppedAt);
    const isRunning = ({ out }: Child) => /begins \d+\n$/.test(out);
    await eventually("one runs", () => singletons.filter(isRunning).length === 1, [], 15_000);
    const runs = singletons.flatMap(({ out }) =>
      [...out.matchAll(/begins (\d+)/g)].map(([, term]) => Number(term))
    );
    assertEquals(new Set(runs).size, runs.length);
    for (const singleton of singletons) {
      singleton.signal("SIGTERM");
      await singleton.ended();
    }
  },
});

Deno.test({
  name: `an etcd leader change causes a short pause, and the master stays`,
  ignore,
  async fn() {
    await using etcd = await EtcdServer.start({ members: 3 });
    await using cluster = new ProcessCluster();
    const state = ["--state", `etcd://${etcd.addresses.join()}`];
    const first = await cluster.start("one", undefined, ...state);
    await cluster.start("two", first, ...state);
    await leaderOf([first]);
    await using client = await connect({ clusterip: [first.address] });
    const lock = await client.lock("job");
    using writer = new Writer(client);
    await writer.goesOn();
    const killed = await etcd.leader();
    await etcd.kill(killed);
    await writer.goesOn();
    etcd.restart(killed);
    await etcd.ready();
    await writer.goesOn();
    await writer.check();
    assertEquals(lock.isHeld, true);
    assertEquals(reigns(first).map(({ until }) => until), [Infinity]);
  },
});
