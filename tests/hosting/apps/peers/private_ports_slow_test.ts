import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { RELAY_WAIT_MS } from "../../../../lib/hosting/web/limits.ts";
import { installedMain } from "../../../../scripts/package/installed.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { childrenOf } from "../../../support/process_use.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { dial, ECHO_COMMAND, exchange } from "../../../support/echo_server.ts";
import { ETCD_VERSION, EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { answerToNobody, NEEDS_ROOT } from "../../../support/other_user.ts";
import { ProcessCluster, type ProcessNode, runProgram } from "../../../support/process_cluster.ts";

/** Other systems have only one loopback address. */
const ignore = Deno.build.os !== "linux";
const [ADA, BOB] = ["127.0.0.2", "127.0.0.3"];

/** The voter ada, which runs `db/echo`, and the `--join` machine bob, which runs `shop`. */
class Pair {
  readonly port = freePort();
  readonly #nodePorts = { ada: freePort(), bob: freePort() };
  ada!: ProcessNode;
  bob!: ProcessNode;
  token = "";

  constructor(
    readonly cluster: ProcessCluster,
    readonly folder: string,
    readonly flags: string[],
  ) {}

  static async with(flags: string[], body: (pair: Pair) => Promise<void>): Promise<void> {
    await inFolder(async (folder) => {
      await using cluster = new ProcessCluster(await installedMain());
      const pair = new Pair(cluster, folder, flags);
      await pair.start("ada", "--secure");
      pair.token = Deno.readTextFileSync(`${folder}/ada/admin.token`).trim();
      await pair.start("bob", "--token", await pair.newToken("--join"));
      const tcp = { port: pair.port };
      const echo = { command: ECHO_COMMAND, tcp, minHealthyMs: 0 };
      pair.write({ name: "db", volumes: { data: { path: "data" } }, programs: { echo } });
      const command = `trap '${pair.visit("stop")}; exit' TERM; ${pair.visit("start")}; ` +
        "sleep 600 & wait";
      const on = { name: "bob" };
      pair.write({
        name: "shop",
        uses: ["db/echo"],
        env: { DB: `/dev/tcp/$MUSTER_TCP_HOST/${pair.port}` },
        install: pair.visit("install"),
        migrate: pair.visit("migrate"),
        programs: {
          jobs: { command, protocol: "none", minHealthyMs: 0 },
          report: { command: pair.visit("cron"), cron: "0 0 29 2 *", on },
        },
      });
      await pair.muster(`deploy ${folder}/db`);
      await body(pair).finally(async () => {
        for (const node of cluster.nodes.toReversed()) await cluster.leave(node);
      });
    });
  }

  get access(): string[] {
    return ["--clusterip", this.ada.address, "--token", this.token];
  }

  async start(name: "ada" | "bob", ...flags: string[]): Promise<void> {
    flags.push("--deploys", "--host", "127.0.0.1", "--data", `${this.folder}/${name}`);
    flags.push("--tcp-host", name === "ada" ? ADA : BOB, "--tag", `name=${name}`, ...this.flags);
    flags.push("--myport", `${this.#nodePorts[name]}`, "--proxy-listen", "0");
    this[name] = await this.cluster.start(name, name === "ada" ? undefined : this.ada, ...flags);
  }

  write(file: { name: string; [field: string]: unknown }): void {
    const directory = `${this.folder}/${file.name}`;
    const script = `exec 3<>$DB; echo $1 $MUSTER_TCP_HOST >&3; head -1 <&3 >>${this.folder}/visits`;
    Deno.mkdirSync(directory, { recursive: true });
    Deno.writeTextFileSync(`${directory}/services.json`, JSON.stringify(file));
    Deno.writeTextFileSync(`${directory}/visit`, script);
  }

  /** A command that sends a line through the private port, and records the echo. */
  visit(who: string): string {
    return `bash visit ${who}`;
  }

  async visited(line: string, times = 1): Promise<void> {
    const count = () => Deno.readTextFileSync(`${this.folder}/visits`).split(line).length - 1;
    await secondsUntil(`${line} has visited`, () => count() === times, 30);
  }

  async muster(words: string, refusal?: string): Promise<string> {
    const { code, out, err } = await startProgram([...words.split(" "), ...this.access]).done;
    assertEquals(code === 0, refusal === undefined, `${words}: ${out}\n${err}`);
    assertStringIncludes((out + err).replace(/\s+/g, " "), refusal ?? "");
    return out;
  }

  async newToken(flags: string): Promise<string> {
    return (await this.muster(`token create ${flags}`)).match(/muster-1-\S+/)![0];
  }

  async echo(host: string): Promise<string> {
    return await exchange(await dial(host, this.port), "hi");
  }
}

Deno.test(
  "a private port serves hooks, programs, commands and tunnels",
  { ignore },
  (t) =>
    Pair.with([], async (pair) => {
      const { folder, port, cluster } = pair;
      const deploy = `deploy ${folder}/shop --approve bob`;
      const taken = `Cannot listen on ${BOB}:${port} for db/echo`;

      await t.step("each kind of process reaches it, on the members that use it", async () => {
        await assertRejects(() => dial(BOB, port));
        await pair.muster(deploy);
        await pair.visited(`start ${BOB}`);
        await pair.muster("schedule run shop/report");
        await pair.visited(`cron ${BOB}`);
        const exec = `exec shop --node bob ${pair.access.join(" ")} -- ${pair.visit("exec")}`;
        assertEquals((await runProgram(await installedMain(), ...exec.split(" "))).err, "");
        for (const who of ["install", "exec"]) await pair.visited(`${who} ${BOB}`);
        await pair.visited("migrate");
        assertEquals(await pair.echo(BOB), `hi@${ADA}`);
        await pair.muster("undeploy db", "which is used by shop");
      });

      await t.step("commands accept a program's name as muster ps prints it", async () => {
        assertStringIncludes(await pair.muster("ps"), "db/echo#1");
        assertStringIncludes(await pair.muster("why db/echo#1"), "db/echo");
        assertStringIncludes(await pair.muster("start db/echo#1"), "db/echo is started");
        await pair.muster("stop db/echo#2", "muster stop db/echo applies to all of them");
        const main = await installedMain();
        const exec = (name: string) =>
          runProgram(main, "exec", name, ...pair.access, "--", "printenv", "MUSTER_APP");
        for (const name of ["db/echo#1", "echo#1", "echo"]) {
          const { out, err } = await exec(name);
          assertEquals((out + err).trim(), "db", name);
        }
        for (const name of ["echo/", "nothing"]) assertEquals((await exec(name)).code, 1, name);
      });

      await t.step("a tunnel carries it, for those who may run commands", async () => {
        await pair.muster("tunnel shop/jobs", 'is not a program with "tcp"');
        const local = freePort();
        const tunnel = startProgram(["tunnel", "echo#1", `${local}`, ...pair.access]);
        await tunnel.line(/db\/echo is at 127/);
        const [idle, text] = [await dial("127.0.0.1", local), "0123456789".repeat(300_000)];
        assert(await exchange(await dial("127.0.0.1", local), text) === `${text}@${ADA}`);
        await pair.muster(`tunnel db/echo ${local}`, "the port is in use");
        if (!NEEDS_ROOT.ignore) assertEquals(await answerToNobody(`127.0.0.1:${local}`), "");
        tunnel.signal("SIGINT");
        assertEquals(await Array.fromAsync(idle.readable), []);
        const { code, err } = await tunnel.done;
        assertEquals([code, err.includes("Refused another user")], [0, !NEEDS_ROOT.ignore]);
        const admin = pair.token;
        pair.token = await pair.newToken("--role operator");
        await pair.muster("tunnel db/echo 0", "does not let you deploy db").finally(() =>
          pair.token = admin
        );
      });

      await t.step("a proxy that was killed gets its ports and workers back", async () => {
        const proxy = childrenOf(pair.ada.pid).find((pid) =>
          Deno.readTextFileSync(`/proc/${pid}/cmdline`).includes("internal-http-proxy")
        );
        Deno.kill(proxy!, "SIGKILL");
        for (const host of [ADA, BOB]) {
          await secondsUntil(host, async () => await pair.echo(host).catch(String) === `hi@${ADA}`);
        }
      });

      await t.step("after a restart, a port in use is named and blocks the programs", async () => {
        await cluster.leave(pair.bob);
        await pair.visited(`stop ${BOB}`);
        {
          using stranger = Deno.listen({ hostname: BOB, port });
          let wasVisited = false;
          stranger.accept().then(() => wasVisited = true, () => {});
          await pair.start("bob");
          const isNamed = async () => (await pair.muster("releases shop --json")).includes(taken);
          await secondsUntil("the port is named", isNamed, 30);
          assert(!wasVisited);
        }
        await pair.visited(`start ${BOB}`, 2);
      });

      await t.step("a node stops the server after its clients, and ends a tunnel", async () => {
        const tunnel = startProgram(["tunnel", "db/echo", "0", ...pair.access]);
        await tunnel.line(/is at/);
        await cluster.leave(pair.bob);
        await cluster.leave(pair.ada);
        await pair.visited(`stop ${ADA}`);
        assertStringIncludes((await tunnel.done).err, "Lost the connection to ada");
      });
    }),
);

Deno.test(
  "no client waits for a program whose host is dead",
  { ignore },
  () =>
    Pair.with([], async (pair) => {
      await pair.muster(`deploy ${pair.folder}/db --approve bob`);
      await pair.muster("volume move db/data bob");
      assertEquals(await pair.echo(ADA), `hi@${BOB}`);
      await pair.cluster.kill(pair.bob);
      await secondsUntil("bob is dead", async () => /dead/.test(await pair.muster("members")), 40);
      const startedAt = performance.now();
      await pair.echo(ADA).catch(String);
      assert(performance.now() - startedAt < RELAY_WAIT_MS);
      await pair.start("bob");
      const isBack = async () => await pair.echo(ADA).catch(String) === `hi@${BOB}`;
      await secondsUntil("it is back", isBack, 40);
    }),
);

Deno.test(`with etcd, a private port follows its volume and has one owner${WHY_NO_ETCD}`, {
  ignore: ignore || ETCD_VERSION === undefined,
}, async () => {
  await using etcd = await EtcdServer.start();
  await Pair.with(["--state", `etcd://${etcd.addresses[0]}`], async (pair) => {
    await pair.muster(`deploy ${pair.folder}/db --approve bob`);
    assertEquals(await pair.echo(BOB), `hi@${ADA}`);
    await pair.muster("volume move db/data bob");
    for (const from of [ADA, BOB]) assertEquals(await pair.echo(from), `hi@${BOB}`);
    await pair.muster("undeploy db");
    for (const host of [ADA, BOB]) {
      await secondsUntil("it closes", () => pair.echo(host).then(() => false, () => true));
    }
    using _stranger = Deno.listen({ hostname: ADA, port: pair.port });
    const deploy = (name: string, port: number) => {
      pair.write({
        name,
        programs: { echo: { command: ECHO_COMMAND, tcp: { port }, minHealthyMs: 0 } },
      });
      return pair.muster(`deploy ${pair.folder}/${name}`);
    };
    await assertRejects(() => deploy("kv", pair.port), Error, `listen on ${ADA}:${pair.port}`);
    const port = freePort();
    const raced = await Promise.all(["a", "b"].map((name) => deploy(name, port).catch(String)));
    assertEquals(raced.filter((text) => text.includes("it is the private port of")).length, 1);
  });
});
