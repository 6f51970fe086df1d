import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { TextLineStream } from "@std/streams/text-line-stream";
import { existsSync } from "node:fs";
import process from "node:process";
import ts from "typescript";
import { VERSION } from "../../lib/base/core/mod.ts";
import * as library from "../../lib/mod.ts";
import MANIFEST from "../../package.json" with { type: "json" };
import { installedCommand } from "../../scripts/package/installed.ts";
import { assertServesConsole } from "../support/console_assets.ts";
import { eventually } from "../support/eventually.ts";
import { moduleGraph } from "../support/loaded_modules.ts";
import { deadAddress, LocalCluster } from "../support/local_cluster.ts";
import { installedPackage } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";
import { secondsUntil } from "../support/polling.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { answerOfPackagedProxy } from "../hosting/web/packaged_proxy.ts";

const TOP = new URL("../../", import.meta.url);
const MUSTER = "../node_modules/.bin/muster";

/** Starts the installed command in a subdirectory of the project. */
function start(cwd: string, ...args: string[]) {
  return startProgram(cwd, [`${cwd}/${MUSTER}`, ...args]);
}

function startProgram(cwd: string, [program = "", ...args]: string[]) {
  const env = { NO_COLOR: "1", XDG_CONFIG_HOME: cwd };
  const options = { args, cwd, env, stdin: "null", stdout: "piped" } as const;
  const child = new Deno.Command(program, options).spawn();
  const lines = child.stdout.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
  let log = "";
  const read = Array.fromAsync(lines, (line) => void (log += `${line}\n`));
  return {
    child,
    async printed(pattern: RegExp) {
      await eventually(`it prints ${pattern}`, () => pattern.test(log), [], 30_000);
      return pattern.exec(log)?.[1] ?? "";
    },
    async [Symbol.asyncDispose]() {
      await child[Symbol.asyncDispose]();
      await read;
    },
  };
}

Deno.test("package.json has this version, and the Deno that CI tests", async () => {
  assertEquals(MANIFEST.version, VERSION);
  const ci = await Deno.readTextFile(new URL(".ci/run", TOP));
  for (const version of Object.values(MANIFEST.optionalDependencies)) {
    assertStringIncludes(ci, `version=${version}\n`);
  }
});

Deno.test("the installed npm package", async (test) => {
  const project = await installedPackage();
  const cwd = await Deno.makeTempDir({ dir: project });
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => Deno.remove(cwd, { recursive: true }));
  const page = await Deno.readTextFile(new URL("docs/nodejs.md", TOP));
  for (const [, name, code = ""] of page.matchAll(/^```[jt]s [^\n]+\n\/\/ (\S+)\n(.*?)^```/gms)) {
    await Deno.writeTextFile(`${cwd}/${name}`, code);
  }

  await test.step("has types that need no casts and catch mistakes", async () => {
    await Deno.writeTextFile(
      `${cwd}/wrong.mts`,
      `import { type ClusterError, connect } from "@muster/muster";
      import { ClusterError as Same, serve } from "@muster/muster/client";
      export const error: ClusterError = new Same("BAD_REQUEST", "The types are the same too");
      await serve({ size: (body: { name: string }, { service }) => body.name + service });
      export const wrong: number = await (await connect()).call<string>("a");`,
    );
    const options = {
      strict: true,
      target: ts.ScriptTarget.ES2022,
      module: ts.ModuleKind.NodeNext,
      types: [],
      skipDefaultLibCheck: true,
    };
    const program = ts.createProgram([`${cwd}/typed.mts`, `${cwd}/wrong.mts`], options);
    assertEquals(
      ts.getPreEmitDiagnostics(program).map(({ messageText }: ts.Diagnostic) => messageText),
      [
        "Type 'string' is not assignable to type 'number'.",
      ],
    );
    program.emit();
  });

  for (const secure of [false, true]) {
    await test.step(`runs the manual's examples, ${secure ? "secured" : "plain"}`, async () => {
      const found = ["--myport", "0", "--clusterip", deadAddress(), "--makeMasterOnError"];
      await using node = start(
        cwd,
        ...found,
        "--http",
        "0",
        ...secure ? ["--secure", "--data", "data"] : [],
      );
      const address = await node.printed(/^ready .*?(127\.0\.0\.1:\d+)/m);
      await assertServesConsole(await node.printed(/status page: (\S+)\n/));
      const join = ["--myport", "0", "--clusterip", address];
      const env = { NO_COLOR: "1", MUSTER_CLUSTERIP: address, MUSTER_TOKEN: "" };
      if (secure) {
        await eventually(
          "the token is written",
          () => existsSync(`${cwd}/data/admin.token`),
          [],
          30_000,
        );
        env.MUSTER_TOKEN = "@data/admin.token";
        join.push(
          "--token",
          await outputOf([`${cwd}/${MUSTER}`, "token", "create", "--join"], cwd, env),
        );
      }
      await using worker = start(cwd, "serve", "greet", ...join, "--", "node", "greeter.mjs");
      await worker.printed(/greet#1 is (ready)/);
      const services = () => outputOf([`${cwd}/${MUSTER}`, "services"], cwd, env);
      await secondsUntil("greet is offered", async () => /greet/.test(await services()), 30);
      assertEquals(await outputOf(["node", "app.mjs"], cwd, env), "42\nblue\nput config/color");
      assertEquals(await outputOf(["node", "typed.mjs"], cwd, env), "HELLO ADA 2");
      for (const { child, printed } of [worker, node]) {
        child.kill("SIGTERM");
        await printed(/stopped: .*(SIGTERM)/);
        assertEquals((await child.status).code, 0);
      }
    });
  }

  await test.step("has the JSON Schema of services.json", () => {
    const path = `${project}/node_modules/@muster/muster/dist/bundle/services.schema.json`;
    assert("programs" in JSON.parse(Deno.readTextFileSync(path)).properties);
  });

  await test.step("starts the HTTP proxy, also after an upgrade", async () => {
    const top = `${cwd}/global`;
    const libc = process.platform === "linux" ? "-glibc" : "";
    const runtime = `${top}/node_modules/@deno/${process.platform}-${process.arch}${libc}`;
    const installDeno = async () => {
      await Deno.mkdir(runtime, { recursive: true });
      await Deno.copyFile(Deno.execPath(), `${runtime}/deno`);
    };
    await outputOf(["cp", "-R", `${project}/node_modules/@muster/muster`, top], cwd);
    await installDeno();
    // npm moves the old version aside, and deletes it. The new one has chunks with other names.
    const upgrade = async () => {
      await Deno.rename(top, `${top}-old`);
      await installDeno();
      await Deno.remove(`${top}-old`, { recursive: true });
    };
    const muster = `${top}/${MANIFEST.bin.muster}`;
    assertEquals(await answerOfPackagedProxy(muster, cwd, upgrade), "200 ok");
  });

  await test.step("starts a node without Node.js built-ins or the database drivers", async () => {
    const bundle = `${project}/node_modules/@muster/muster/dist/bundle`;
    const names = Array.from(Deno.readDirSync(bundle), ({ name }) => name);
    const command = names.find((name) => name.startsWith("node_command-"));
    assert(command !== undefined);
    for (const start of ["mysql-", "secured_start-"]) {
      assert(names.some((name) => name.startsWith(start)), start);
    }
    const node = await moduleGraph(`${bundle}/${command}`, "--no-config");
    assertEquals(node.loaded.filter((url) => url.startsWith("node:")), []);
    const main = await moduleGraph(`${bundle}/main.js`, "--no-config");
    const isUnused = (url: string) =>
      /\/(mysql|postgres|top_command|secured_start)-\w+\.js$/.test(url);
    assertEquals([...main.all, ...node.all].filter(isUnused), []);
  });

  await test.step("loads features on first use after an upgrade has removed its files", async () => {
    const top = `${cwd}/upgraded/node_modules/@muster/muster`;
    await Deno.mkdir(`${cwd}/upgraded/node_modules/@muster`, { recursive: true });
    await outputOf(["cp", "-R", `${project}/node_modules/@muster/muster`, top], cwd);
    const main = `${top}/dist/bundle/main.js`;
    await using processes = new ProcessCluster(main);
    const plain = await processes.start("plain");
    const flags = ["--secure", "--data", `${cwd}/secured`, "--http", "127.0.0.1:0"];
    const secured = await processes.start("secured", undefined, ...flags);
    const page = () => secured.events.find(({ event }) => event["event"] === "page")?.event["url"];
    const joinToken = `${cwd}/secured/join.token`;
    await eventually("it has started", () => !!page() && existsSync(joinToken));
    const token = (await Deno.readTextFile(`${cwd}/secured/admin.token`)).trim();
    const create = ["token", "create", "--join", "--clusterip", secured.address];
    const second = await outputOf([`${cwd}/${MUSTER}`, ...create], cwd, { MUSTER_TOKEN: token });

    // This one is still waiting for its cluster when the files go.
    const later = await deadAddress();
    await using waiting = startProgram(cwd, [
      ...[...installedCommand(main), "serve", "--deploys", "--isolate=false", "--data", "waiting"],
      ...["--token", second, "--clusterip", later],
    ]);
    await waiting.printed(/still waiting/);
    await Deno.remove(top, { recursive: true });
    const joinLater = ["--clusterip", secured.address, "--myport", later.split(":")[1] ?? ""];
    await using member = start(cwd, ...joinLater, "--token", `@${joinToken}`);
    await member.printed(/^ready /m);
    await waiting.printed(/^ready /m);

    for (const path of ["members", "openapi.json"]) {
      const headers = { authorization: `Bearer ${token}` };
      const response = await fetch(new URL(`/api/v1/${path}`, String(page())), { headers });
      assertEquals(response.status, 200, await response.text());
    }
    for (const [{ address }, env] of [[plain, {}], [secured, { MUSTER_TOKEN: token }]] as const) {
      const run = (command: string) =>
        outputOf([`${cwd}/${MUSTER}`, ...command.split(" "), "--clusterip", address], cwd, env);
      await run("queue create reports");
      await run("schedule set nightly --cron @daily --queue reports");
      await run("releases");
      await run("publish news 1 --wait");
      await run("tx list");
      await run("ps");
      await run("top --once");
    }
  });

  await test.step("sets the heap flags, and lets DENO_V8_FLAGS override them", async () => {
    const env = { DENO_V8_FLAGS: "--print-flag-values,--heap-growing-percent=77" };
    const launcher = `${project}/node_modules/@muster/muster/${MANIFEST.bin.muster}`;
    for (const command of [[`${cwd}/${MUSTER}`], ["node", launcher]]) {
      const values = (await outputOf([...command, "--version"], cwd, env)).split("\n");
      assert(values.includes("--heap-growing-percent=77"), command[0]);
      assert(values.includes("--max-semi-space-size=8"), command[0]);
    }
  });

  await test.step("starts without Node.js after its first run, and can be moved", async () => {
    const top = `${cwd}/it's $here/node_modules/muster`;
    await Deno.mkdir(top, { recursive: true });
    await outputOf(["cp", "-R", `${project}/node_modules/@muster/muster/.`, top], cwd);
    const source = new URL(MANIFEST.bin.muster, TOP);
    await Deno.copyFile(source, `${top}/${MANIFEST.bin.muster}`);
    await Deno.chmod(`${top}/${MANIFEST.bin.muster}`, 0o755);
    await Deno.symlink(`${top}/${MANIFEST.bin.muster}`, `${cwd}/link`);
    assertStringIncludes(await outputOf([`${cwd}/link`, "--version"], cwd), `muster ${VERSION}`);
    const version = (from: string, env = {}) =>
      outputOf([`${from}/${MANIFEST.bin.muster}`, "--version"], cwd, env);
    assertStringIncludes(await version(top, { PATH: cwd }), `muster ${VERSION}`);
    await Deno.rename(top, `${top}-moved`);
    assertStringIncludes(await version(`${top}-moved`), `muster ${VERSION}`);
    // Node.js has a flag of this name, and looks for it after the script too.
    const help = [`${top}-moved/${MANIFEST.bin.muster}`, "serve", "--env-file", "none", "--help"];
    assertStringIncludes(await outputOf(help, cwd), "--env-file FILE");
  });

  await test.step("passes on signals and the exit code when it starts through Node.js", async () => {
    const packages = `${cwd}/it's $here/node_modules`;
    const binary = `${packages}/@muster/${process.platform}-${process.arch}`;
    await Deno.mkdir(binary, { recursive: true });
    await Deno.writeTextFile(
      `${binary}/muster`,
      `#!/bin/sh
      trap 'exit 7' $1; kill -$1 $PPID
      for _ in $(seq 300); do kill -0 $PPID && sleep 0.1; done 2>/dev/null`,
      { mode: 0o755 },
    );
    for (const signal of ["TERM", "ALRM", "USR1"]) {
      const args = ["--inspect-port=0", `${packages}/muster-moved/${MANIFEST.bin.muster}`, signal];
      assertEquals((await new Deno.Command("node", { args }).output()).code, 7, signal);
    }
  });

  await test.step("passes on a pipe that an argument names when it starts through Node.js", async () => {
    const packages = `${cwd}/it's $here/node_modules`;
    const binary = `${packages}/@muster/${process.platform}-${process.arch}/muster`;
    await Deno.writeTextFile(binary, '#!/bin/sh\ncat "${1#@}"');
    const launcher = `${packages}/muster-moved/${MANIFEST.bin.muster}`;
    const script = 'node "$0" @/dev/fd/11 11< <(echo piped)';
    assertStringIncludes(await outputOf(["bash", "-c", script, launcher], cwd), "piped");
  });

  await test.step("exports what Deno gets, and says why it cannot join or connect", async () => {
    await using cluster = new LocalCluster();
    let [token, foreign] = ["", ""];
    const plain = await cluster.found();
    const secured = await cluster.found({ secure: true, onTokens: ({ admin }) => token = admin });
    await cluster.found({ secure: true, onTokens: ({ admin }) => foreign = admin });
    await Deno.writeTextFile(`${cwd}/token`, `${token}\n`);
    const attempts = {
      connected: { clusterip: secured.address, token: "@token" },
      NOT_PERMITTED: { clusterip: secured.address, token: "@missing" },
      WRONG_AUTHORITY: { clusterip: secured.address, token: foreign },
      SECURED: secured.address,
      NOT_SECURED: { clusterip: plain.address, token },
      NO_CLUSTER: deadAddress(),
    };
    const script = `
      import * as muster from "@muster/muster";
      const outcomes = [await muster.join({ port: 0, clusterip: [] }).catch(({ code }) => code)];
      for (const options of ${JSON.stringify(Object.values(attempts))}) {
        const closed = muster.connect(options).then((client) => client.close());
        outcomes.push(await closed.then(() => "connected", ({ code }) => code));
      }
      console.log(JSON.stringify([Object.keys(muster), outcomes]));`;
    assertEquals(JSON.parse(await outputOf(["node", "--input-type=module", "-e", script], cwd)), [
      Object.keys(library),
      ["NOT_SUPPORTED", ...Object.keys(attempts)],
    ]);
  });
});
