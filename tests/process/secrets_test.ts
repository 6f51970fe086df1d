import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { readFileSync } from "node:fs";
import { join } from "../../lib/mod.ts";
import { run } from "../support/cli_harness.ts";
import { EtcdServer, WHY_NO_ETCD } from "../support/etcd_server.ts";
import { eventually } from "../support/eventually.ts";
import { inFolder } from "../support/in_folder.ts";
import { failureOf } from "../support/local_cluster.ts";
import { ProcessCluster, type ProcessNode } from "../support/process_cluster.ts";
import { SecuredCluster } from "../support/secured_cluster.ts";
import { TmuxTerminal, WHY_NO_TMUX } from "../support/tmux.ts";
import { MAIN } from "../support/main_module.ts";

const WAIT_MS = 60_000;
/** Every value has this in each of its lines, also on both sides of a cut. */
const CANARY = /canary/i;
const [FIRST, WRONG, SECOND] = ["canary-1-canary", "canary-wrong-canary", "canary-2-canary"];
const ENV_FILE =
  `\ufeffexport PASSWORD=${FIRST} # the database\r\nTLS_KEY="canary one\r\ncanary two"\r\n`;

/** A secured cluster with an application that has secrets. */
class Site extends SecuredCluster {
  /** Waits until the program on a member has that password. */
  async runsWith(name: string, password: string): Promise<void> {
    await this.until(`call ${name} vault "tell"`, new RegExp([...password].reverse().join("")));
  }

  /** Writes the application, and returns its directory. */
  async application(): Promise<string> {
    const directory = `${this.folder}/shop`;
    await Deno.mkdir(directory);
    await Deno.copyFile(
      new URL("../hosting/secrets/telltale.ts", import.meta.url),
      `${directory}/main.ts`,
    );
    const command = [Deno.execPath(), "run", "--no-config", "--allow-env", "main.ts"];
    const programs = {
      vault: { command, secrets: ["PASSWORD", "TLS_KEY"], startTimeoutMs: 60_000 },
      parrot: { command: ["cat"], protocol: "plain", minHealthyMs: 0 },
    };
    const migrate = ["sh", "-c", 'echo "$PASSWORD"; test -n "$PASSWORD"'];
    const file = JSON.stringify({ name: "shop", migrate, programs });
    await Deno.writeTextFile(`${directory}/services.json`, file);
    return directory;
  }

  /** Searches the output, the nodes' logs, the process arguments and all files for a value. */
  async assertNoLeak(...directories: string[]): Promise<void> {
    const places = new Map(this.shown.map((text, at) => [`output ${at}`, text]));
    for (const [at, { events }] of this.started.entries()) {
      places.set(`node log ${at}`, JSON.stringify(events));
    }
    const pids = this.cluster.nodes.map(({ pid }) => pid);
    const listed = await new Deno.Command("ps", { args: ["-eww", "-o", "pid=,ppid=,args="] })
      .output();
    const ours = new TextDecoder().decode(listed.stdout).split("\n")
      .filter((line) => line.trim().split(/ +/, 2).some((pid) => pids.includes(Number(pid))));
    assert(ours.length > pids.length, "the programs are listed");
    places.set("process arguments", ours.join("\n"));
    for (const path of [this.folder, ...directories].flatMap(filesUnder)) {
      places.set(path, textOf(path));
    }
    for (const [place, text] of places) {
      const at = text.search(CANARY);
      assert(at < 0, `${place}: ${text.slice(Math.max(0, at - 80), at + 80)}`);
      assert(!text.includes(btoa(FIRST)), place);
    }
  }
}

function filesUnder(directory: string): string[] {
  return [...Deno.readDirSync(directory)].flatMap(({ name, isDirectory, isFile }) =>
    isDirectory ? filesUnder(`${directory}/${name}`) : isFile ? [`${directory}/${name}`] : []
  );
}

/** A file's bytes as characters, without the zeros with which etcd preallocates its log. */
function textOf(path: string): string {
  const bytes = readFileSync(path);
  const zeros = new Uint8Array(65_536);
  let end = bytes.length;
  while (end >= zeros.length && bytes.subarray(end - zeros.length, end).equals(zeros)) {
    end -= zeros.length;
  }
  return bytes.toString("latin1", 0, end);
}

/** Waits until a text matches, and returns it. */
async function shows(read: () => string, wanted: RegExp): Promise<string> {
  await eventually(`${wanted}`, () => wanted.test(read()), [], WAIT_MS);
  return read();
}

Deno.test("secrets reach the programs that name them, and nothing else", () =>
  inFolder(async (folder) => {
    let traces = "";
    await using collector = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen() {} },
      async (request) => {
        traces += await request.text();
        return Response.json({});
      },
    );
    await using site = new Site(folder, "--trace", `http://127.0.0.1:${collector.addr.port},1`);
    await site.found("--deploys", "--http", "0");
    await Promise.all([
      site.join("grace", "--voter"),
      site.join("alan", "--voter"),
      site.join("edsger", "--join", "--deploys"),
    ]);
    await site.first.voters(3);
    const shop = await site.application();

    assertStringIncludes((await site.run(`deploy ${shop}`)).err, "lacks the secrets");
    assertEquals((await site.run(`secret set shop PASSWORD ${FIRST}`)).code, 2);
    assertEquals((await site.run(`secret set shop PASSWORD=${FIRST}`)).code, 2);
    assertMatch((await site.run("secret import shop -", `A=${FIRST}\n${FIRST}`)).err, /line 2/);
    assertEquals(await site.ok("secret list"), "The cluster has no secrets");
    await site.ok("secret import shop -", ENV_FILE);
    await site.ok(`deploy ${shop}`);
    await site.runsWith("ada", FIRST);
    assert(!(await site.ok("ps")).includes("edsger"), "an unapproved machine runs nothing");
    await site.ok(`deploy ${shop} --approve edsger`);
    await site.runsWith("edsger", FIRST);
    {
      const token = await site.ok("token create --join");
      await using unapproved = await join({ port: 0, clusterip: [site.first.address], token });
      for (const name of ["ada", "grace", "alan"]) {
        const body = { app: "shop", versions: { PASSWORD: 1 } };
        const asking = unapproved.call("muster.secret-values", body, { node: name });
        assertEquals((await failureOf(asking)).code, "FORBIDDEN");
      }
      const files = unapproved.stream("muster.files-read", { app: "shop" }, { node: "ada" });
      assertStringIncludes((await failureOf(Array.fromAsync(files))).message, "may not have");
    }
    assertStringIncludes((await site.run('call vault "fail" --json')).err, "denied: ***");
    const logs = await site.ok("logs shop/vault");
    for (const line of ["password ***", "key ***", "stray ***", "logged ***", "x*** end"]) {
      assertStringIncludes(logs, line);
    }

    const failed = await site.run("secret set shop PASSWORD", `${WRONG}\n`);
    assertEquals(failed.code, 1);
    assertMatch(failed.err, /keeps the previous value[^]*cannot log in with \*\*\*/);
    assertStringIncludes(await site.ok("secret list shop"), "programs get version 1");
    assertStringIncludes((await site.run("secret delete shop PASSWORD")).err, "is in use");

    // After a power cut, the machine without the key is back first. It needs no operator.
    const before = new Map(site.nodes);
    for (const node of before.values()) await site.cluster.kill(node);
    const restart = (name: string, ...flags: string[]) => {
      const port = before.get(name)?.address.split(":")[1] as string;
      // On a busy machine, members that have just started can stall for a LAN's election timeout.
      return site.start(name, before.get("grace"), "--myport", port, "--profile", "wan", ...flags);
    };
    await restart("edsger", "--deploys");
    const logOf = (name: string) => () => JSON.stringify(site.nodes.get(name)?.events);
    await shows(logOf("edsger"), /vault is waiting for its secrets: No member that holds/);
    await shows(logOf("edsger"), /"shop\/parrot"[^}]*is ready/);
    await Promise.all([
      restart("ada", "--deploys", "--http", "0"),
      restart("grace"),
      restart("alan"),
    ]);
    for (const name of ["ada", "edsger"]) await site.runsWith(name, FIRST);
    // Programs return without a master. A rotation needs one, and leaves absent members behind.
    await site.ok(`health --wait --may-fail 1 --timeout ${WAIT_MS}ms`);
    await site.until("releases shop", /^edsger +\d+ +current/m);

    const stolen = await site.run("ca --rotate --stolen");
    assertStringIncludes(stolen.err, "shop: PASSWORD, TLS_KEY");
    site.admin = stolen.out;
    await site.until("secret list", /TLS_KEY.*exposed/);
    assertMatch(await site.ok("secret set shop PASSWORD", SECOND), /now runs with the new value$/);
    await site.runsWith("edsger", SECOND);
    assertMatch(await site.ok("secret list"), /PASSWORD .* live\n/);

    await site.ok(`backup ${folder}/backup`);
    const restored = await run(["restore", `${folder}/backup`, "--data", `${folder}/restored`]);
    assertMatch(restored.out, /set these again.*\n {2}shop: PASSWORD, TLS_KEY$/m);
    for (const typed of ["ps", "status", "releases shop", "logs shop/vault", "secret list"]) {
      await site.ok(`${typed} --json`);
    }
    const url = /http:\/\/127[\d.:]+/.exec(await shows(logOf("ada"), /http:\/\/127/))?.[0];
    const statuses: number[] = [];
    for (
      const [path, body] of [
        ["programs"],
        ["status"],
        ["call/vault", "1"],
        ["call/muster.secrets", '{"op":"list"}'],
        ["call/muster.secret-values", '{"app":"shop","versions":{"TLS_KEY":1}}'],
      ]
    ) {
      const headers = { authorization: `Bearer ${site.admin}`, "content-type": "application/json" };
      const request = body === undefined ? { headers } : { headers, method: "POST", body };
      const response = await fetch(`${url}/api/v1/${path}`, request);
      statuses.push(response.status);
      site.shown.push(await response.text());
    }
    assertEquals(statuses.map((status) => status === 200), [true, true, false, true, false]);
    site.shown.push(await shows(() => traces, /vault/));
    await site.assertNoLeak();
  }));

Deno.test({
  name: `with the etcd backend, etcd holds neither a value nor the key${WHY_NO_ETCD}`,
  ignore: WHY_NO_ETCD !== "",
  fn: () =>
    inFolder(async (folder) => {
      await using etcd = await EtcdServer.start();
      await using site = new Site(folder, "--state", `etcd://${etcd.addresses.join()}/shop`);
      await site.found("--deploys");
      await site.ok("secret import shop -", ENV_FILE);
      await site.ok(`deploy ${await site.application()}`);
      await site.join("grace", "--voter", "--deploys");
      await site.runsWith("grace", FIRST);
      await site.ok("ca --rotate");
      await site.until("ca --json", /"step":null/);
      await site.ok("secret set shop PASSWORD", SECOND);
      // The first member made every key, and is now gone.
      await site.cluster.kill(site.first);
      site.nodes.set("ada", site.nodes.get("grace") as ProcessNode);
      await site.until("secret set shop PASSWORD", /^unchanged/, SECOND);
      await site.assertNoLeak(etcd.folder);

      const text = (directory: string) => filesUnder(directory).map(textOf).join();
      const keys = [...text(`${folder}/grace`).matchAll(/"sealKeys":\[(.*?)\]/g)]
        .flatMap(([, list]) => list?.match(/[0-9a-f]{64}/g) ?? []);
      const stored = text(etcd.folder);
      assert(keys.length > 0 && stored.includes("TLS_KEY"), "both were found");
      assertEquals(keys.filter((key) => stored.includes(key)), []);
    }),
});

Deno.test({
  name: `the prompt hides what is typed, and an open cluster takes no secret${WHY_NO_TMUX}`,
  ignore: WHY_NO_TMUX !== "",
  async fn() {
    await using cluster = new ProcessCluster();
    const { address } = await cluster.start("open");
    const command =
      `${Deno.execPath()} run -q --allow-net ${MAIN} secret set --clusterip ${address} shop`;
    await using terminal = await TmuxTerminal.open(
      200,
      10,
      `${command} A; ${command} B; read done`,
    );
    await terminal.shows(/Value of A:/);
    await terminal.type(FIRST, "Enter");
    const lines = await terminal.shows(/not secured: it cannot store secrets/);
    assert(!CANARY.test(lines.join()));
    // The rest of a pasted key must not reach the shell.
    await terminal.shows(/Value of B:/);
    await terminal.type(`${FIRST}\r${SECOND}\r`);
    assert(!CANARY.test((await terminal.shows(/takes one line/)).join()));
  },
});

Deno.test("a certificate from secrets reaches the proxy, and no program, hook or command", () =>
  inFolder(async (folder) => {
    await using site = new Site(folder, "--deploys");
    await site.found();
    const output = async (command: string) => {
      const { stdout } = await new Deno.Command("sh", { args: ["-c", command] }).output();
      return new TextDecoder().decode(stdout);
    };
    const issue = (name: string) =>
      output(
        `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${name} -keyout -`,
      );
    const server = 'Deno.serve({ hostname: "127.0.0.1", port: +Deno.env.get("PORT") }, ' +
      '() => new Response(`has ${["PEM", "OTHER"].filter((name) => Deno.env.has(name))}.`))';
    const http = { port: 0, tls: { certSecret: "PEM", keySecret: "PEM" } };
    const web = { command: [Deno.execPath(), "eval", server], http, minHealthyMs: 0 };
    const migrate = ["sh", "-c", 'test -z "$PEM"'];
    await Deno.mkdir(`${folder}/shop`);
    const file = JSON.stringify({ name: "shop", secrets: "*", migrate, programs: { web } });
    await Deno.writeTextFile(`${folder}/shop/services.json`, file);
    await site.until(`deploy ${folder}/shop`, /lacks the secret PEM/);
    await site.ok("secret set shop PEM", await issue("first"));
    await site.ok("secret set shop OTHER", "other");
    await site.ok(`deploy ${folder}/shop`);
    const [, port] = /"port":(\d+)/.exec(await site.ok("ps --json")) ?? [];
    const visit = () => output(`curl -skv --noproxy '*' https://127.0.0.1:${port}/ 2>&1`);
    assertMatch(await visit(), /CN=first.*has OTHER\./s);
    const access = `-e ${site.first.address} --token @${folder}/ada/admin.token`;
    const exec = `${Deno.execPath()} run -A ${MAIN} exec shop --program web ${access}`;
    assertEquals(await output(`${exec} -- printenv PEM OTHER 2>&1`), "other\n");
    await site.ok("secret set shop PEM", await issue("second"));
    assertStringIncludes((await site.run("secret set shop PEM", "garbage")).err, "not a PEM");
    assertMatch(await visit(), /CN=second/);
    await site.ok("undeploy shop");
  }));
