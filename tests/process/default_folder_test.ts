/** Nodes with a fixed port and no `--data`. */
import { assert, assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError } from "../../lib/base/core/mod.ts";
import { makeStateDirectory } from "../../lib/base/io/disk/mod.ts";
import { afterTest } from "../support/after_test.ts";
import { Child, MAIN } from "../support/child.ts";
import { freePort } from "../support/free_ports.ts";
import { inFolder } from "../support/in_folder.ts";
import { ownState } from "../support/own_state.ts";

const FOUND = ["--makeMasterOnError", "--clusterip", "127.0.0.1:1"];

function start(env: Record<string, string>, flags: string[], permissions = ["-A"]): Child {
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const deno = [Deno.execPath(), "run", "--quiet", ...permissions, MAIN];
  const child = new Child(["env", ...variables, ...deno, ...flags]);
  afterTest(() => child.kill());
  return child;
}

async function stop(node: Child): Promise<void> {
  node.signal("SIGINT");
  assertEquals((await node.ended()).code, 0);
}

Deno.test("a node keeps its keys in a private directory for its address", async () => {
  await inFolder(async (home) => {
    const env = ownState(home);
    const port = freePort();
    const flags = [...FOUND, `--myport=${port}`];
    const folder = `${env["XDG_STATE_HOME"]}/muster/${port}`;
    const kv = (...args: string[]) =>
      start(env, ["kv", ...args, "-e", `127.0.0.1:${port}`]).ended();
    const first = start(env, flags);
    assertEquals((await first.printed(/^state is in (.*)\n/m))[1], folder);
    assertEquals(Deno.statSync(folder).mode! & 0o777, 0o700);
    await kv("put", "color", "blue");
    assertStringIncludes((await start(env, flags).ended()).err, "--myport");
    const beside = start(env, [...flags, "--host=127.0.0.2"]);
    await beside.printed(/^state is in .*\/127\.0\.0\.2-\d+\n/m);
    await Promise.all([stop(first), stop(beside)]);

    const secured = await start(env, [...flags, "--secure"]).ended();
    assertStringIncludes(secured.err, "belongs to an unsecured cluster");
    assertStringIncludes(secured.out, `move ${folder} away`);

    const second = start(env, flags);
    await second.printed(/^ready /m);
    assertEquals((await kv("get", "color")).out, "blue\n");
    await stop(second);
  });
});

Deno.test("a node that cannot write stays in memory, and says why", async () => {
  await inFolder(async (home) => {
    const cases = [
      { env: ownState(home), permissions: ["--allow-net"], why: "--allow-write" },
      { env: ownState(home), permissions: ["--allow-net", "--allow-env"], why: "--allow-write" },
      { env: ownState("/dev/null"), why: "cannot create /dev/null/" },
      { env: { XDG_STATE_HOME: "relative", HOME: `${home}/gone` }, why: "cannot create" },
      { env: { XDG_STATE_HOME: "", HOME: "" }, why: "no home directory" },
    ];
    const denoDirectory = Deno.env.get("DENO_DIR") ??
      `${Deno.env.get("XDG_CACHE_HOME") ?? `${Deno.env.get("HOME")}/.cache`}/deno`;
    for (const { env, permissions, why } of cases) {
      const flags = [...FOUND, `--myport=${freePort()}`];
      const node = start({ DENO_DIR: denoDirectory, ...env }, flags, permissions);
      assertStringIncludes((await node.printed(/^state is in memory.*\n/m))[0], why);
      await node.kill();
    }
    assertEquals([...Deno.readDirSync(home)], []);
  });
});

Deno.test("a state directory that others can write to is refused", async () => {
  await inFolder((home) => {
    const env = ownState(home);
    const port = freePort();
    const root = `${env["XDG_STATE_HOME"]}/muster`;
    Deno.mkdirSync(`${root}/${port}`, { recursive: true, mode: 0o755 });
    for (const open of [root, `${root}/${port}`]) {
      Deno.chmodSync(open, 0o777);
      assertThrows(
        () => makeStateDirectory(String(port), (name) => env[name]),
        ClusterError,
        "other users can write to it",
      );
      Deno.chmodSync(open, 0o755);
    }
    return Promise.resolve();
  });
});

Deno.test("a plain node joins a cluster that runs commands, also after a restart", async () => {
  await inFolder(async (home) => {
    const env = ownState(home);
    const port = freePort();
    const own = [`--myport=${port}`, "--deploys", "--isolate=false", `--data=${home}/ada`];
    const ada = start(env, [...FOUND, ...own]);
    await ada.printed(/^ready /m);
    const flags = [`--myport=${freePort()}`, `--clusterip=127.0.0.1:${port}`];
    for (let run = 0; run < 2; run++) {
      const grace = start(env, flags);
      await grace.printed(/joined through/);
      await grace.printed(/^ready /m);
      await stop(grace);
    }
    // Anybody may have written to the directory during this run, so it is not trusted again.
    for (const more of [["--insecure"], []]) {
      const { code, err } = await start(env, [...flags, ...more]).ended();
      assert(code !== 0);
      assertStringIncludes(err, "must admit only its own user");
    }
    await stop(ada);
  });
});
