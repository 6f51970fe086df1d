import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { hashOf } from "../../../../lib/hosting/apps/files/manifest.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { DatabaseServer, needing } from "../../../support/database_server.ts";
import { ETCD_VERSION, EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { eventually } from "../../../support/eventually.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { poll, secondsUntil } from "../../../support/polling.ts";
import { ProcessCluster, type ProcessNode } from "../../../support/process_cluster.ts";
import { ask } from "../../../support/web/http_peers.ts";

const POLL_MS = 100;
/** The errors of a transfer that took too long, and of the election that can follow it. */
const ELECTION_CODES = ["TIMEOUT", "NO_QUORUM", "NOT_MASTER"];

/** A filter that answers every call with its version and what its hooks have written. */
const ANSWER = 'while read -r _; do echo "\\"$(cat version built | tr -d \'\\n\')\\""; done';

/** A web server that answers with its version. The version `sick` passes only its first check. */
const WEB = `const version = Deno.readTextFileSync("version");
  // It outlives a killed node, so it ends once the test has deleted its files.
  setInterval(() => Deno.statSync("version"), 500);
  let checks = 0;
  Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT")) }, ({ url }) => {
    const isSick = url.endsWith("/up") && version === "sick" && checks++ > 0;
    return new Response(version, { status: isSick ? 500 : 200 });
  });`;

/** Real nodes with data directories in `folder`, and an application to deploy on them. */
class Hosts implements AsyncDisposable {
  readonly cluster = new ProcessCluster();
  readonly nodes = new Map<string, ProcessNode>();
  readonly #folder: string;
  readonly #flags: readonly string[];
  readonly #ports = new Map<string, number>();

  constructor(folder: string, ...flags: string[]) {
    this.#folder = folder;
    this.#flags = flags;
  }

  async start(name: string, own = ["--deploys"]): Promise<ProcessNode> {
    const through = this.#ports.size === 0 ? undefined : { address: this.#addresses };
    if (!this.#ports.has(name)) this.#ports.set(name, freePort());
    const place = ["--myport", `${this.#ports.get(name)}`, "--data", `${this.#folder}/${name}`];
    const node = await this.cluster.start(name, through, ...place, ...own, ...this.#flags);
    this.nodes.set(name, node);
    return node;
  }

  kill(name: string): Promise<void> {
    return this.cluster.kill(this.nodes.get(name) as ProcessNode);
  }

  muster(...args: string[]): ReturnType<typeof startProgram>["done"] {
    return startProgram([...args, "--clusterip", this.#addresses]).done;
  }

  async deploy(version: string, more: object = {}, from = "shop"): ReturnType<Hosts["muster"]> {
    const directory = `${this.#folder}/${from}`;
    const programs = {
      answer: { command: ["sh", "-c", ANSWER], protocol: "plain", minHealthyMs: 0 },
    };
    const hooks = {
      install: "echo + > installed",
      build: "[ -e built ] || cp installed built",
      migrate: `echo $MUSTER_RELEASE >> ${this.#folder}/migrations`,
    };
    await Deno.mkdir(directory, { recursive: true });
    await Deno.writeTextFile(`${directory}/version`, version);
    const file = JSON.stringify({ name: "shop", ...hooks, programs, ...more });
    await Deno.writeTextFile(`${directory}/services.json`, file);
    return await this.muster("deploy", directory);
  }

  /** A successor has only one election timeout to take over, which a busy machine can miss. */
  async transfer(name: string): Promise<void> {
    await poll(`${name} is the master`, async () => {
      const { code, err } = await this.muster("transfer", name, "--json");
      assert(code === 0 || ELECTION_CODES.includes(JSON.parse(err).code), err);
      return code === 0;
    }, { timeoutMs: 60_000 });
  }

  /** Waits until each of those members answers from that version. */
  async serve(version: string, ...names: string[]): Promise<void> {
    const end = performance.now() + 60_000;
    for (const name of names) {
      while (true) {
        const { out, err } = await this.muster("call", name, "answer", "1");
        if (out.includes(`${version}+`)) break;
        assert(performance.now() < end, `${name}: ${out}${err}`);
        await delay(POLL_MS);
      }
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }

  get #addresses(): string {
    return [...this.#ports.values()].map((port) => `127.0.0.1:${port}`).join();
  }
}

function assertDone({ code, out, err }: { code: number; out: string; err: string }): string {
  assertEquals(code, 0, `${out}\n${err}`);
  return out;
}

function textOf(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}

Deno.test("real hosts catch up, return after a reboot, and leave no hook behind", () =>
  inFolder(async (folder) => {
    await using hosts = new Hosts(folder);
    const ada = await hosts.start("ada");
    await Promise.all([hosts.start("bob"), hosts.start("cy")]);
    await ada.voters(3);
    assertDone(await hosts.deploy("v1"));
    await hosts.serve("v1", "ada", "bob", "cy");

    await hosts.kill("cy");
    assertStringIncludes(assertDone(await hosts.deploy("v2")), "cy was away");
    const failed = await hosts.deploy("bad", { install: "echo out; echo err >&2; exit 7" });
    assertEquals(failed.code, 1);
    for (const text of ["status 7", "out", "err"]) assertStringIncludes(failed.err, text);
    assertDone(await hosts.deploy("v3"));

    // The hook's child ignores SIGTERM, and its node gets no chance to stop it.
    const migrate = `trap "" TERM; sleep 600 & echo $! > ${folder}/pid; wait`;
    const stuck = hosts.deploy("v4", { migrate });
    await eventually("migrate runs", () => textOf(`${folder}/pid`).endsWith("\n"));
    await Promise.all([hosts.kill("ada"), hosts.kill("bob")]);
    await eventually("the hook ends", () => !isAlive(Number(textOf(`${folder}/pid`))));

    await Promise.all(["ada", "bob", "cy"].map((name) => hosts.start(name)));
    const { code, out, err } = await stuck;
    assertEquals(code, 1);
    assertStringIncludes(err, "the outcome is unknown");
    assertStringIncludes(out, "release 4 is live");
    await hosts.serve("v3", "ada", "bob", "cy");
    assertEquals(textOf(`${folder}/migrations`), "1\n2\n4\n");

    // A release whose health check fails leaves the previous one serving.
    const command = [Deno.execPath(), "eval", "--no-config", WEB];
    const programs = { web: { command, http: { port: 0, health: "/up" }, minHealthyMs: 0 } };
    assertDone(await hosts.deploy("v5", { programs }));
    const sick = await hosts.deploy("sick", { programs });
    assertEquals(sick.code, 1);
    assertStringIncludes(sick.err, "GET /up answered 500");
    assertStringIncludes(sick.out, "release 6 is live");
    const [{ http }] = JSON.parse(assertDone(await hosts.muster("ps", "--json"))).programs;
    assertEquals(await (await fetch(`http://127.0.0.1:${http.port}`)).text(), "v5");
  }));

Deno.test("the proxy serves the assets of other releases, and no other file", () =>
  inFolder(async (folder) => {
    await using hosts = new Hosts(folder);
    await hosts.start("ada");
    const notFound = WEB.replace("isSick ? 500 : 200", "404");
    const http = { port: 0, assets: { "/static/": "./out/public/" } };
    const web = { command: [Deno.execPath(), "eval", "--no-config", notFound], http };
    const command = `v=$(cat version); mkdir -p out/public; cd out; echo secret > $v.txt; cd public
      echo $v | tee "$v é.css" .$v hidden.css; head -c 3000000 /dev/zero > $v.wasm`;
    const file = {
      build: { command, outputs: ["out"] },
      programs: { web: { ...web, minHealthyMs: 0 } },
    };
    assertDone(await hosts.deploy("v1", file));
    const { port } = JSON.parse(assertDone(await hosts.muster("ps", "--json"))).programs[0].http;
    const migrate = `echo > ${folder}/began; until [ -e ${folder}/go ]; do sleep 0.05; done`;
    const second = hosts.deploy("v2", { ...file, migrate });
    await eventually("migrate runs", () => textOf(`${folder}/began`) !== "");
    const early = await ask(port, "GET /static/v2%20%C3%A9.css?x=1");
    await Deno.writeTextFile(`${folder}/go`, "");
    assertDone(await second);
    assertEquals(early, "200 v2");

    const url = `http://127.0.0.1:${port}/static/v1.wasm`;
    for (const [method, size] of [["GET", 3e6], ["HEAD", 0], ["GET", 3e6]] as const) {
      const response = await fetch(url, { method });
      const found = [response.headers.get("content-type"), (await response.bytes()).length];
      assertEquals(found, ["application/wasm", size]);
    }
    for (
      const path of ["../v1.txt", "%2e%2e%2fv1.txt", "..\\v1.txt", ".v1", "hidden.css", "%", ""]
    ) {
      assertEquals(await ask(port, `GET /static/${path}`), "404 v2", path);
    }
    assertEquals(await ask(port, "POST /static/v1.wasm"), "404 v2");
    const hash = hashOf(new TextEncoder().encode("v1\n"));
    await Deno.writeTextFile(`${folder}/ada/apps/shop/objects/${hash}`, "bad");
    assertEquals(await ask(port, "GET /static/v1%20%C3%A9.css"), "502 The file cannot be read");
  }));

Deno.test("a broken web program in a group does not go live", () =>
  inFolder(async (folder) => {
    await using hosts = new Hosts(folder);
    await hosts.start("ada");
    const command = [Deno.execPath(), "eval", "--no-config", WEB];
    const web = { command, http: { port: 0, health: "/up" }, minHealthyMs: 0 };
    assertDone(await hosts.deploy("v1", { programs: { web } }));
    const groups = { site: { singleton: true } };
    const grouped = { ...web, group: "site", fenced: true };
    for (
      const [version, changed] of [
        ["v2", { command: "exit 1" }],
        // It passes its first health check, so only the periodic ones can fail it.
        ["sick", {}],
      ] as const
    ) {
      const programs = { web: { ...grouped, ...changed } };
      const { code, out, err } = await hosts.deploy(version, { groups, programs });
      assertEquals(code, 1, out);
      assertStringIncludes(err, version === "v2" ? "exited with code 1" : "answered 500");
      assertStringIncludes(out, "failed; release 1 is live");
      const [{ http }] = JSON.parse(assertDone(await hosts.muster("ps", "--json"))).programs;
      assertEquals(await (await fetch(`http://127.0.0.1:${http.port}`)).text(), "v1");
    }
  }));

Deno.test("a singleton ends when its node freezes, before it runs elsewhere", {
  ignore: Deno.build.os !== "linux",
}, () => freezeSingleton());

Deno.test("a frozen node's singleton also ends in time with the etcd backend", {
  ignore: Deno.build.os !== "linux" || ETCD_VERSION === undefined,
}, async () => {
  await using etcd = await EtcdServer.start();
  await freezeSingleton(etcd);
});

function freezeSingleton(etcd?: EtcdServer): Promise<void> {
  return inFolder(async (folder) => {
    await using hosts = new Hosts(
      folder,
      ...etcd ? ["--state", `etcd://${etcd.addresses[0]}`] : [],
    );
    const ada = await hosts.start("ada");
    await Promise.all([hosts.start("bob"), hosts.start("cy")]);
    if (etcd === undefined) await ada.voters(3);
    // The file lock is also held by a descendant that has left the process group.
    const command = `cd ${folder}; exec 9> lock; flock -n 9 || echo twice >> runs
      setsid sleep 600 & echo $PPID >> runs; exec sleep 600`;
    const beat = { command, protocol: "none", singleton: true, minHealthyMs: 0 };
    const runs = () => textOf(`${folder}/runs`).split("\n").slice(0, -1);
    assertDone(await hosts.deploy("v1", { programs: { beat } }));
    await secondsUntil("it runs", () => runs().length > 0, 60);
    assertDone(await hosts.muster("reload", "shop/beat"));
    await secondsUntil("it runs again", () => runs().length > 1, 60);
    const holder = Number(runs()[0]);
    Deno.kill(holder, "SIGSTOP");
    try {
      await secondsUntil("it runs elsewhere", () => Promise.resolve(runs().length > 2), 60);
    } finally {
      Deno.kill(holder, "SIGCONT");
    }
    assertDone(await hosts.muster("ps"));
    const others = runs().map((run) => run === "twice" ? run : Number(run) !== holder);
    assertEquals(others, [false, false, true]);
  });
}

Deno.test("a volume moves with all that its files have, on the etcd backend if there is one", () =>
  inFolder(async (folder) => {
    await using etcd = ETCD_VERSION === undefined ? undefined : await EtcdServer.start();
    await using hosts = new Hosts(
      folder,
      ...etcd ? ["--state", `etcd://${etcd.addresses[0]}`] : [],
    );
    hosts.cluster.hasAllPermissions = true;
    for (const name of ["ada", "bob"]) {
      await hosts.start(name, ["--deploys", "--tag", `host=${name}`]);
    }
    const on = (host: string, migrate: string) => ({
      volumes: { files: { path: "storage" } },
      programs: {
        answer: { command: ["sh", "-c", ANSWER], protocol: "plain", minHealthyMs: 0, on: { host } },
      },
      build: "cp installed built; mkdir storage; touch storage/discarded",
      migrate: `set -e; ${migrate}`,
    });
    const fill = `cd storage; [ -z "$(ls -A)" ]; head -c 5000000 /dev/urandom > big; ln big hard
      truncate -s 1T sparse; echo end >> sparse
      touch -t 200102030405 "$(printf 'odd\\377')"; ln -s ${folder} outside; mkdir -m 500 empty`;
    const describe = (to: string) => `(cd storage; ls -lnq | sed 1d; cksum big) > ${folder}/${to}`;
    assertDone(await hosts.deploy("v1", on("ada", `(${fill}); ${describe("before")}`)));
    assertDone(await hosts.muster("volume", "move", "shop/files", "bob"));
    assertDone(await hosts.muster("volume", "delete", "shop/files", "--node", "ada"));
    assertDone(await hosts.deploy("v2", on("bob", describe("after"))));
    assertStringIncludes(textOf(`${folder}/before`), "2001 odd?");
    assertEquals(textOf(`${folder}/after`), textOf(`${folder}/before`));
    await hosts.serve("v2", "bob");

    const replace = "rm storage; mkdir storage";
    const broken = await hosts.deploy("v3", on("bob", replace));
    assertStringIncludes(broken.err, "a directory has replaced its link");
    assertDone(await hosts.muster("undeploy", "shop"));
    const listed = assertDone(await hosts.muster("volume", "list", "--json"));
    const [{ state, bytes }] = JSON.parse(listed).volumes[0].copies;
    assert(state === "current" && bytes >= 5e6 && bytes < 6e6, listed);

    await hosts.kill("bob");
    await Deno.writeTextFile(`${folder}/bob/muster.db`, "damaged");
    const { out, err } = await startProgram(["--myport", "0", "--data", `${folder}/bob`]).done;
    assertStringIncludes(out + err, `keep ${folder}/bob/volumes`);
  }));

const withEtcd = needing(
  ["postgres"],
  `deploys work with etcd and PostgreSQL queues${WHY_NO_ETCD}`,
);
Deno.test(
  { ...withEtcd, ignore: withEtcd.ignore || ETCD_VERSION === undefined },
  () =>
    inFolder(async (folder) => {
      await using etcd = await EtcdServer.start();
      await using database = await DatabaseServer.start("postgres");
      const state = ["--state", `etcd://${etcd.addresses[0]}`];
      await using hosts = new Hosts(folder, ...state, "--queues", database.url);
      await hosts.start("ada");
      await hosts.start("bob");
      const declared = {
        queues: { work: { to: "answer", attempts: 4 } },
        schedules: { nightly: { cron: "0 3 * * *", queue: "work" } },
      };
      assertDone(await hosts.deploy("v1", declared));
      assertStringIncludes(assertDone(await hosts.muster("schedule", "list")), "nightly");
      const shown = assertDone(await hosts.muster("queue", "show", "work", "--json"));
      assertEquals(JSON.parse(shown).options.attempts, 4);

      // The master stops while the other member installs, which then finishes the rollout.
      const install = `until [ -e ${folder}/go ]; do sleep 0.05; done`;
      const second = hosts.deploy("v2", {
        install: `echo + | tee built ${folder}/began; ${install}`,
      });
      await eventually("install runs", () => textOf(`${folder}/began`) !== "");
      assertEquals((await hosts.cluster.leave(hosts.nodes.get("ada") as ProcessNode)).code, 0);
      await Deno.writeTextFile(`${folder}/go`, "");
      assertStringIncludes(assertDone(await second), "ada was away");
      assert(!assertDone(await hosts.muster("schedule", "list")).includes("nightly"));
      await hosts.start("ada");
      await hosts.serve("v2", "ada", "bob");
      const hung = hosts.deploy("v3", { migrate: `echo $$ > ${folder}/pid; exec sleep 600` });
      await eventually("migrate runs", () => textOf(`${folder}/pid`).endsWith("\n"));
      assertDone(await hosts.muster("rollback", "shop", "--cancel"));
      assertStringIncludes((await hung).err, "canceled");
      await eventually("the hook ends", () => !isAlive(Number(textOf(`${folder}/pid`))));
      assertDone(await hosts.muster("rollback", "shop"));
      await hosts.serve("v1", "ada", "bob");
      assertEquals(textOf(`${folder}/migrations`), "1\n2\n");
    }),
);

Deno.test("health --wait fails while a stored application cannot start", () =>
  inFolder(async (folder) => {
    await using hosts = new Hosts(folder);
    await hosts.start("ada");
    assertDone(await hosts.deploy("v1"));
    await hosts.kill("ada");
    await Deno.rename(`${folder}/ada/apps/shop/releases`, `${folder}/moved`);
    const ada = await hosts.start("ada");
    await eventually("it fails", () => JSON.stringify(ada.events).includes("cannot run the live"));
    const { code, out, err } = await hosts.muster("health", "--wait", "--timeout", "3s");
    assert(code === 1 && out.includes("its application shop has not started"), out + err);
    await Deno.rename(`${folder}/moved`, `${folder}/ada/apps/shop/releases`);
    assertDone(await hosts.muster("health", "--wait"));
  }));

Deno.test("a web program that only causes 502 goes live, but needs attention", () =>
  inFolder(async (folder) => {
    await using hosts = new Hosts(folder);
    await hosts.start("ada");
    const port = freePort();
    const fileOf = (source: string) => {
      const command = [Deno.execPath(), "eval", "--no-config", source];
      return { programs: { web: { command, http: { port }, minHealthyMs: 0 } } };
    };
    const mute = `const port = Number(Deno.env.get("PORT"));
      for await (const each of Deno.listen({ hostname: "127.0.0.1", port })) each.close();`;
    const until = (isDone: (problems: string) => boolean) =>
      secondsUntil(`${isDone}`, async () => isDone((await hosts.muster("status")).out), 60);
    const failing = "On ada: shop/web has failed its latest requests";
    assertStringIncludes(assertDone(await hosts.deploy("v1", fileOf(mute))), 'no "health" path');
    for (let count = 0; count < 3; count++) assertStringIncludes(await ask(port, "POST /"), "502");
    const listed = "shop/web has failed its latest requests with 5xx on ada";
    await until((problems) => problems.includes(listed));
    assertStringIncludes(assertDone(await hosts.muster("ps")), failing);
    assertStringIncludes(assertDone(await hosts.muster("releases", "shop")), `Warning: ${failing}`);
    assert(!assertDone(await hosts.deploy("v2", fileOf(WEB))).includes(failing));
    await until((problems) => !problems.includes(listed));
  }));

Deno.test("taking another application's host name on another member causes warnings", () =>
  inFolder(async (folder) => {
    await using hosts = new Hosts(folder);
    const http = { port: freePort(), hosts: ["shop.test"] };
    const command = [Deno.execPath(), "eval", "--no-config", WEB];
    const warning = (other: string) => `${other} also serves shop.test`;
    for (const [name, bind] of [["shop", "127.0.0.1"], ["blog", "127.0.0.2"]] as const) {
      await hosts.start(`${name}-host`, ["--deploys", "--tag", `site=${name}`]);
      const web = { command, http: { ...http, bind }, on: { site: name }, minHealthyMs: 0 };
      const out = assertDone(await hosts.deploy("v1", { name, programs: { web } }, name));
      assertEquals(out.includes(`Warning: ${warning("shop")}`), name === "blog", out);
    }
    const { out } = await hosts.muster("status");
    assertStringIncludes(out, `shop: ${warning("blog")}`);
    assertStringIncludes(out, `blog: ${warning("shop")}`);
  }));

Deno.test("a replica survives a drain and a kill, on the etcd backend if there is one", () =>
  inFolder(async (folder) => {
    await using etcd = ETCD_VERSION === undefined ? undefined : await EtcdServer.start();
    await using hosts = new Hosts(
      folder,
      ...etcd ? ["--state", `etcd://${etcd.addresses[0]}`] : [],
    );
    for (const name of ["ada", "bob", "cyd"]) await hosts.start(name);
    if (etcd === undefined) await hosts.nodes.get("ada")?.voters(3);
    const answer = {
      command: ["sh", "-c", ANSWER],
      protocol: "plain",
      minHealthyMs: 0,
      replicas: 1,
    };
    const members = async () =>
      JSON.parse(assertDone(await hosts.muster("ps", "--json"))).programs
        .map(({ member }: { member: { name: string } }) => member.name);
    assertDone(await hosts.deploy("v1", { programs: { answer } }));
    assertEquals(await members(), ["ada"]);
    await secondsUntil("all have the release", async () => {
      const { out } = await hosts.muster("releases", "shop", "--json");
      return out.match(/"state":"current"/g)?.length === 3;
    }, 60);

    let isDraining = true;
    const drain = hosts.muster("drain", "ada").finally(() => isDraining = false);
    while (isDraining) assertDone(await hosts.muster("call", "answer", "1"));
    assertStringIncludes(assertDone(await drain), "ada is drained");
    assertEquals(await members(), ["bob"]);

    await hosts.kill("bob");
    await hosts.serve("v1", "cyd");
  }));
