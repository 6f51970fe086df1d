import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import { join } from "../../../../lib/mod.ts";
import { dial, ECHO_COMMAND, exchange } from "../../../support/echo_server.ts";
import { eventually } from "../../../support/eventually.ts";
import { freePort } from "../../../support/free_ports.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { isAlive } from "../../../support/is_alive.ts";
import { MAIN } from "../../../support/main_module.ts";
import { ask } from "../../../support/web/http_peers.ts";
import { startProgram } from "../../../support/cli_harness.ts";

const PATIENCE_MS = 60_000;

/** A filter that answers with the built version and its variables. */
const ANSWER = `version=$(cat built)
  while read -r _; do echo "\\"$version $GREETING $MUSTER_CLUSTERIP/$MUSTER_TOKEN\\""; done`;
/** Has a child that ignores SIGTERM by the time it is announced. */
const PARENT = `sh -c 'trap "" TERM; echo "child $$"; exec sleep 600' & wait`;
/** A daemon that writes a file as it starts. */
const DAEMON = `echo $$ > state.txt; echo "key $KEY"; ${PARENT}`;
const web = (text: string) =>
  `require("node:http").createServer((_, response) => response.end(${text}))
    .listen(process.env.PORT, "127.0.0.1");`;

/** A `muster dev` process. */
class Dev implements AsyncDisposable {
  log = "";
  readonly child: Deno.ChildProcess;
  readonly #read: Promise<unknown>;
  #seen = 0;

  constructor(folder: string, flags: readonly string[] = [], env: Record<string, string> = {}) {
    this.child = new Deno.Command(Deno.execPath(), {
      args: ["run", "-A", MAIN, "dev", folder, "--myport", "0", "--http", "0", ...flags],
      env,
      // As in a shell, it leads a process group, which is what Ctrl-C signals.
      detached: true,
      stdin: "null",
      stdout: "piped",
    }).spawn();
    this.#read = this.child.stdout.pipeThrough(new TextDecoderStream())
      .pipeTo(new WritableStream({ write: (text) => void (this.log += text) }));
  }

  /** Waits for output since the last `save`, and returns its first group. */
  async says(shape: RegExp): Promise<string> {
    const find = () => shape.exec(this.log.slice(this.#seen));
    await eventually(String(shape), () => find() !== null, [], PATIENCE_MS)
      .catch((error) => assert(false, `${error.message}\n${this.log}`));
    return find()?.[1] ?? "";
  }

  /** The children that `PARENT` has announced, and that still run. */
  get children(): number[] {
    return [...this.log.matchAll(/child (\d+)\n/g)].map(([, pid]) => Number(pid)).filter(isAlive);
  }

  /** A killed process may need a turn on a busy machine to end. */
  async childrenEnd(): Promise<void> {
    await eventually("the children end", () => this.children.length === 0, [], PATIENCE_MS);
  }

  /** Saves a file as editors do. */
  save(path: string, content: string | object): void {
    this.#seen = this.log.length;
    save(path, content);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (isAlive(this.child.pid)) this.child.kill("SIGTERM");
    await Promise.all([this.child.status, this.#read]);
  }
}

function save(path: string, content: string | object): void {
  Deno.writeTextFileSync(
    `${path}~`,
    typeof content === "string" ? content : JSON.stringify(content),
  );
  Deno.renameSync(`${path}~`, path);
}

Deno.test("muster dev builds, reloads, survives mistakes, and ignores other clusters", () =>
  inFolder(async (folder) => {
    using other = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    let wasDialled = false;
    other.accept().then(() => wasDialled = true, () => {});
    const taken = other.addr.port;
    const application = (port: number, more = {}) => ({
      name: "shop",
      install: "echo installed",
      build: "sh -n version.sh && sh version.sh > built",
      migrate: "echo migrated",
      programs: {
        answer: { command: ANSWER, protocol: "plain", on: { role: "other" } },
        web: { command: ["node", "web.cjs"], http: { port, bind: "0.0.0.0" }, watch: ["*.cjs"] },
        ...more,
      },
      queues: { mail: { to: "answer" } },
      schedules: { digest: { cron: "0 3 * * *", queue: "mail" } },
    });
    save(`${folder}/services.json`, application(taken));
    save(`${folder}/.env`, "GREETING=hello\nMUSTER_TOKEN=from-file");
    save(`${folder}/version.sh`, "echo v1");
    save(`${folder}/web.cjs`, web('"w1"'));
    await using dev = new Dev(folder, [], {
      MUSTER_CLUSTERIP: `127.0.0.1:${taken}`,
      MUSTER_TOKEN: "inherited",
      MUSTER_HTTP: `127.0.0.1:${taken}`,
      MUSTER_DATA: `${folder}/data`,
    });
    const address = await dev.says(/^ready dev (127\.0\.0\.1:\d+) master of 1/m);
    const muster = async (...args: string[]) => {
      const { out, err } = await startProgram([...args, "--clusterip", address]).done;
      return out + err;
    };
    const answer = () => muster("queue", "put", "mail", "1", "--wait", "--timeout", "60s");
    const get = async (url: string) => await (await fetch(url)).text();
    const page = await dev.says(/status page: (\S+)/);
    assertStringIncludes(await get(page), "<html");
    const crossSite = await fetch(`${page}api/v1/members`, {
      headers: { origin: "http://a.test" },
    });
    assertStringIncludes(await crossSite.text(), "Cross-origin requests");
    const joining = { clusterip: [address], port: 0 };
    await assertRejects(async () => await (await join(joining)).leave(), Error, "muster dev");
    await (await join({ ...joining, voter: false })).leave();
    await dev.says(/in use by another process; stop that process, or change http.port/);
    assertStringIncludes(await answer(), `"v1 hello ${address}/"`);
    assertStringIncludes(await muster("schedule", "list"), "digest");

    dev.save(`${folder}/services.json`, "{");
    await dev.says(/services.json is not JSON/);
    assertStringIncludes(await answer(), "v1");
    dev.save(`${folder}/services.json`, application(0));
    const url = await dev.says(/shop\/web serves (http:\/\/127\.0\.0\.1:\d+\/)/);

    dev.save(`${folder}/version.sh`, "if");
    await dev.says(/build failed: it exited with status/);
    dev.save(`${folder}/version.sh`, "echo v2");
    await dev.says(/answer#\d is ready/);
    assertStringIncludes(await answer(), "v2 hello");
    assertEquals(dev.log.match(/web#\d is ready/g)?.length, 1);

    dev.save(`${folder}/web.cjs`, web(")"));
    await dev.says(/web#\d SyntaxError[^]*web#\d ended: .*; waiting for a file to change/);
    dev.save(`${folder}/web.cjs`, web('"w2 " + process.env.GREETING'));
    await dev.says(/web#\d is ready/);
    dev.save(`${folder}/.env`, "GREETING=bye");
    await dev.says(/web#\d is ready/);
    // The port has stayed open throughout, or it would be another.
    assertEquals(await get(url), "w2 bye");

    dev.save(`${folder}/services.json`, application(0, { tool: { command: ["no-such-tool"] } }));
    await dev.says(/Cannot run no-such-tool: .*install it/);
    const daemon = { command: DAEMON, protocol: "none", secrets: ["KEY"], stopTimeoutMs: 50 };
    dev.save(`${folder}/services.json`, application(0, { daemon }));
    await dev.says(/"daemon" needs the secret KEY: add KEY=VALUE to .env/);
    dev.save(`${folder}/.env`, "KEY=hunter2");
    await dev.says(/daemon#\d key \*\*\*/);

    await dev.says(/child \d+/);
    dev.child.kill("SIGHUP");
    assertEquals((await dev.child.status).code, 0);
    await dev.childrenEnd();
    assertEquals(dev.log.match(/ (installed|migrated)$/gm), [" installed"]);
    assertEquals(wasDialled, false);
  }));

Deno.test("muster dev stops reloading for a program's own files, and kill -9 leaves nothing", () =>
  inFolder(async (folder) => {
    save(`${folder}/services.json`, {
      install: "exit 1",
      migrate: "echo migrated",
      programs: { daemon: { command: DAEMON, protocol: "none", stopTimeoutMs: 50 } },
    });
    await using dev = new Dev(folder, ["--skip-install", "--migrate"]);
    await dev.says(/Ignoring state.txt, which a program seems to write/);
    assertEquals(dev.log.match(/ migrated$/gm)?.length, 1);
    await eventually("a child runs", () => dev.children.length > 0, [], PATIENCE_MS);
    dev.child.kill("SIGKILL");
    await dev.childrenEnd();
  }));

Deno.test("Ctrl-C during install leaves no child of a hook or of a program running", () =>
  inFolder(async (folder) => {
    const programs = { daemon: { command: PARENT, protocol: "none", stopTimeoutMs: 50 } };
    save(`${folder}/services.json`, { programs });
    await using dev = new Dev(folder);
    await dev.says(/daemon#1 child \d+\n/);
    dev.save(`${folder}/services.json`, { install: PARENT, programs });
    await dev.says(/install child \d+\n/);
    assertEquals(dev.children.length, 2);
    Deno.kill(-dev.child.pid, "SIGINT");
    assertEquals((await dev.child.status).code, 0);
    await dev.childrenEnd();
  }));

Deno.test("muster dev names the fix for a missing file, a bad flag and a port in use", () =>
  inFolder(async (folder) => {
    const errorOf = async (...flags: string[]) =>
      (await startProgram(["dev", folder, "--myport", "0", "--http", "0", ...flags]).done).err;
    assertMatch(await errorOf(), /has no services.json.*muster init/);
    assertMatch(await errorOf("--web-port", "3001"), /like web=3001/);
    save(`${folder}/services.json`, {});
    using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    for (const [flag, other] of [["--myport", "--http"], ["--http", "--myport"]] as const) {
      const args = ["dev", folder, flag, String(listener.addr.port), other, "0"];
      assertMatch((await startProgram(args).done).err, new RegExp(`already in use.*${flag}`));
    }
  }));

Deno.test("muster dev reloads for watched build output, and shows what Python prints", () =>
  inFolder(async (folder) => {
    const python = (script: string) => ({ command: ["python3", "-c", script], protocol: "none" });
    const waits = "import os, time; print(os.environ['MODE'], open('dist/out').read()); " +
      "time.sleep(600)";
    save(`${folder}/services.json`, {
      runtime: "localhost/python:3",
      env: { MODE: "shared" },
      build: 'mkdir -p dist; echo "$MODE-$(cat source)" > dist/out; echo built',
      programs: {
        app: { ...python(waits), watch: ["dist/"], env: { OWN: "1" } },
        other: python("import time; print('other'); time.sleep(600)"),
      },
    });
    save(`${folder}/source`, "v1");
    // An empty value means to Python what no value does.
    await using dev = new Dev(folder, [], { PYTHONUNBUFFERED: "" });
    await dev.says(/"runtime" is ignored here/);
    await dev.says(/app#\d shared shared-v1/);
    await dev.says(/build does not get these variables of programs: OWN;/);
    await dev.says(/other#\d other/);

    dev.save(`${folder}/dist/out`, "edited");
    await dev.says(/app#\d shared edited/);
    assertEquals(dev.log.match(/build built|other#\d other/g)?.length, 2);
    dev.save(`${folder}/source`, "v2");
    await dev.says(/app#\d shared shared-v2/);
    assertEquals(dev.log.match(/build built/g)?.length, 2);
  }));

Deno.test("muster dev has the secrets, volumes, commands, cron programs and logs of a deploy", () =>
  inFolder(async (folder) => {
    const show = 'echo "A=${A:+set}$A B=$B PORT=$PORT"';
    const application = (secrets: string | string[]) => ({
      name: "shop",
      secrets,
      build: show,
      standby: true,
      volumes: { uploads: { path: "var/uploads" } },
      programs: {
        app: { command: `${show}; exec sleep 600`, protocol: "none", env: { B: "own" } },
        nightly: {
          command: 'echo "night $A" | tee var/uploads/report',
          cron: "0 3 1 1 *",
          on: { role: "db" },
          envFile: "night.vars",
        },
      },
    });
    save(`${folder}/services.json`, application("*"));
    save(`${folder}/.env`, "A=hunter2\nB=b\nPORT=1");
    save(`${folder}/night.vars`, "A=default\nC=c");
    await using dev = new Dev(folder, [], { PORT: "" });
    const address = await dev.says(/^ready dev (\S+)/m);
    const muster = async (command: string, ...more: string[]) => {
      const args = ["run", "-A", MAIN, ...command.split(" "), "--clusterip", address, ...more];
      const { code, stdout, stderr } = await new Deno.Command(Deno.execPath(), { args }).output();
      return `${code} ${new TextDecoder().decode(new Uint8Array([...stdout, ...stderr]))}`.trim();
    };
    await dev.says(/build A=set\*\*\* B=b PORT=\n[^]*app#\d A=set\*\*\* B=own PORT=\n/);

    await dev.says(/shop\/nightly runs only by hand here: muster schedule run shop\/nightly/);
    assertMatch(await muster("schedule list"), /nightly .*paused/);
    assertMatch(await muster("schedule run shop/nightly"), /^0 /);
    await dev.says(/nightly night \*\*\*/);
    assertMatch(await muster("logs shop --grep night"), /^0 .*nightly.* night \*\*\*/s);
    const check = ["--", "sh", "-c", 'test "$(cat var/uploads/report) $C" = "night $A c"'];
    assertEquals(await muster("exec shop --program nightly", ...check), "0");
    assertEquals(await muster("exec shop", ...check), "1");
    assertMatch(await muster("exec blog", ...check), /muster dev runs shop, not blog/);

    save(`${folder}/var/uploads/photo.js`, "");
    dev.save(`${folder}/services.json`, application(["B"]));
    await dev.says(/ services.json changed\n[^]*no program gets A, PORT from .env/);
    await dev.says(/app#\d A= B=own/);
    assert(!/photo|report changed|nightly#\d is ready/.test(dev.log), dev.log);
  }));

Deno.test("muster dev gives hooks the variables of the only program", () =>
  inFolder(async (folder) => {
    const app = { command: "exec sleep 600", protocol: "none", env: { A: "a" }, envFile: "vars" };
    save(`${folder}/services.json`, {
      install: "echo B=b > vars",
      build: 'echo "got $A $B"',
      programs: { app },
    });
    await using dev = new Dev(folder);
    await dev.says(/build got a b/);
  }));

Deno.test("muster dev does not take a build's outputs for source", () =>
  inFolder(async (folder) => {
    save(`${folder}/services.json`, {
      build: { command: "mkdir -p out; cp source out/$$.js; echo built", outputs: ["./out/"] },
      programs: { app: { command: "cat source; exec sleep 600", protocol: "none" } },
    });
    save(`${folder}/source`, "v1\n");
    await using dev = new Dev(folder);
    assertEquals(await dev.says(/(out\S+|v1)( changed)?\n/), "v1");
    dev.save(`${folder}/source`, "v2\n");
    await dev.says(/app#\d v2/);
    assertEquals(dev.log.match(/build built/g)?.length, 2);
  }));

Deno.test("muster dev binds its own private ports, and only names those that it uses", () =>
  inFolder(async (folder) => {
    const [first, second] = [freePort(), freePort()];
    const file = (port: number) => ({
      name: "shop",
      uses: ["db/postgres"],
      programs: { echo: { command: ECHO_COMMAND, tcp: { port } } },
    });
    save(`${folder}/services.json`, file(first));
    await using dev = new Dev(folder);
    await dev.says(/muster tunnel db\/postgres/);
    assertEquals(await exchange(await dial("127.0.0.1", first), "hi"), "hi@127.0.0.1");
    dev.save(`${folder}/services.json`, file(second));
    await dev.says(/shop\/echo is at[^]*is ready/);
    assertEquals(await exchange(await dial("127.0.0.1", second), "hi"), "hi@127.0.0.1");
    await assertRejects(() => dial("127.0.0.1", first));
  }));

Deno.test("muster dev runs replicas, a forwarded site and a singleton with a check", () =>
  inFolder(async (folder) => {
    const http = { port: freePort(), forward: true };
    const beat = {
      command: "trap 'echo interrupted; exit' INT; echo ticking; while sleep 1; do :; done",
      protocol: "none",
      singleton: true,
      check: "true",
      stopSignal: "SIGINT",
    };
    const site = { command: ["node", "-e", web('"hello"')], replicas: 2, http };
    save(`${folder}/services.json`, { name: "shop", programs: { site, beat } });
    await using dev = new Dev(folder);
    await dev.says(/beat#\d ticking/);
    await dev.says(/site.* is ready/);
    assertEquals(await (await fetch(`http://127.0.0.1:${http.port}`)).text(), "hello");
    dev.save(`${folder}/services.json`, { name: "shop", programs: { site } });
    await dev.says(/beat#\d interrupted/);
  }));

Deno.test("muster dev does not serve what a deploy would leave out", () =>
  inFolder(async (folder) => {
    const port = freePort();
    const build = { command: "mkdir -p dist; printf built > dist/a.js", outputs: ["dist"] };
    const programs = { site: { static: ".", http: { port } } };
    for (const name of [".git", "site"]) Deno.mkdirSync(`${folder}/${name}`);
    save(`${folder}/.gitignore`, "*.sql\ndist\n");
    save(`${folder}/site/index.html`, "home");
    save(`${folder}/site/services.json`, { name: "shop", build, programs });
    await using dev = new Dev(`${folder}/site`);
    await dev.says(/shop\/site serves/);
    save(`${folder}/site/dump.sql`, "private");
    save(
      `${folder}/site/invite`,
      `muster-1-${"a".repeat(64)}-v${"b".repeat(10)}-${"c".repeat(40)}`,
    );
    const paths = ["/", "/dist/a.js", "/dump.sql", "/invite"];
    assertEquals(
      await Promise.all(paths.map((path) => ask(port, `GET ${path}`))),
      ["200 home", "200 built", "404 Not found", "404 Not found"],
    );
  }));

Deno.test("muster dev serves a static site as it is edited, beside an HTTP/2 program", () =>
  inFolder(async (folder) => {
    const http = { port: freePort(), domain: "shop.example.com" };
    const server = `require("node:http2").createServer(({ url }, response) =>
      response.writeHead(200, { "content-length": url.length }).end(url)
    ).listen(process.env.PORT, "127.0.0.1")`;
    const api = { ...http, path: "/api", stripPath: true, upstream: "h2c", health: "/" };
    const programs = {
      site: { static: "public", http: { ...http, redirectFrom: ["www.example.com"] } },
      api: { command: ["node", "-e", server], http: api },
    };
    Deno.mkdirSync(`${folder}/public`);
    save(`${folder}/public/index.html`, "one");
    save(`${folder}/services.json`, { name: "shop", programs });
    await using dev = new Dev(folder);
    await dev.says(/shop\/api serves http:\S+\/api\//);
    assertEquals([await ask(http.port), await ask(http.port, "GET /api/x")], ["200 one", "200 /x"]);
    dev.save(`${folder}/public/index.html`, "two");
    assertEquals(await ask(http.port), "200 two");
  }));
