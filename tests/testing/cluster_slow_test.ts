import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { type ClusterClient, connect, join } from "../../lib/mod.ts";
import { startCluster } from "../../lib/testing/mod.ts";
import { afterTest } from "../support/after_test.ts";
import { eventually } from "../support/eventually.ts";
import { inFolder, namesIn } from "../support/in_folder.ts";
import { isAlive } from "../support/is_alive.ts";
import { installedPackage } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";
import { needingPython, PYTHON } from "../support/python_environment.ts";
import { Background, GO_OFFLINE, MUSTER } from "./background.ts";

const PROGRAMS = fileURLToPath(new URL("programs", import.meta.url));
const SERVICES = `${PROGRAMS}/services.json`;
/** Milliseconds for processes to end, on a busy machine. */
const PATIENCE_MS = 60_000;

/**
 * The variables of a developer who has a cluster of their own. Its member is a socket that fails
 * the test if anything dials it.
 */
function developersVariables(directory: string): Record<string, string> {
  const member = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const dialled = member.accept().then((connection) => (connection.close(), true), () => false);
  afterTest(async () => {
    member.close();
    assert(!await dialled, "the developer's cluster was dialled");
  });
  return {
    MUSTER_BIN: MUSTER,
    MUSTER_CLUSTERIP: `127.0.0.1:${member.addr.port}`,
    MUSTER_MYPORT: String(member.addr.port),
    MUSTER_TOKEN: "not a token",
    MUSTER_CONTEXT: "production",
    MUSTER_DATA: `${directory}/data`,
    MUSTER_RESOURCES: `${directory}/absent.json`,
  };
}

/** The process ids of a node that runs `SERVICES`, and of its workers. */
async function processesOf(
  client: Pick<ClusterClient, "call">,
): Promise<{ node: number; workers: number[] }> {
  const { programs } = await client.call<{ programs: { workers: { pid: number }[] }[] }>(
    "muster.serving",
    { op: "ps" },
  );
  const workers = programs.flatMap(({ workers }) => workers.map(({ pid }) => pid));
  assertEquals(workers.filter(isAlive).length, 3);
  const node = Number(await outputOf(["ps", "-o", "ppid=", "-p", String(workers[0])], PROGRAMS));
  return { node, workers };
}

/** Kills a test that hangs with a cluster, with its process group, and looks for what is left. */
async function crash(command: readonly string[], env: Record<string, string>): Promise<void> {
  await inFolder(async (temporary) => {
    await using test = new Background(command, PROGRAMS, { ...env, HANG: "1", TMPDIR: temporary });
    const [, address] = await test.printed(/hanging at (\S+)\n/);
    await using client = await connect({ clusterip: address, context: "none" });
    const { node, workers } = await processesOf(client);
    Deno.kill(-test.pid, "SIGKILL");
    const haveEnded = () => ![node, ...workers].some(isAlive);
    await eventually("the node and its programs end", haveEnded, [], PATIENCE_MS);
    assertEquals(namesIn(temporary), []);
  });
}

Deno.test("two clusters of one project are isolated, admit no voter, and leave nothing", async () => {
  const start = (COLOR: string) => startCluster({ services: SERVICES, env: { COLOR } });
  const clusters = await Promise.all([start("blue"), start("red")]);
  await using blue = clusters[0];
  await using red = clusters[1];
  assertEquals(await blue.call("environment", null), `${blue.address} blue`);
  assertEquals(await red.call("environment", null), `${red.address} red`);
  await blue.kv.put("key", 1);
  assertEquals(await red.kv.get("key"), undefined);
  const copies = red.queue("copies");
  assertEquals(await copies.result((await copies.put("tea")).id), "tea");
  assertEquals(await red.schedules(), []);
  await red.close();
  await assertRejects(() => connect({ clusterip: red.address, context: "none" }));

  const joining = { clusterip: [blue.address], port: 0 };
  await assertRejects(async () => await (await join(joining)).leave(), Error, "only observers");
  await (await join({ ...joining, voter: false })).leave();

  const { node, workers } = await processesOf(blue);
  Deno.kill(node, "SIGKILL");
  await eventually("the programs end", () => !workers.some(isAlive), [], PATIENCE_MS);
});

Deno.test("a project is built first, and its web program gets a free port", async () => {
  await inFolder(async (directory) => {
    using taken = Deno.listen({ hostname: "127.0.0.1", port: 0 });
    const command = ["python3", "-m", "http.server", "--bind", "127.0.0.1", "$PORT"];
    const site = { command, http: { port: taken.addr.port, hosts: ["example.com"] } };
    const services = `${directory}/services.json`;
    const file = { install: "exit 1", build: "echo built > index.html", programs: { site } };
    await Deno.writeTextFile(services, JSON.stringify(file));
    await using cluster = await startCluster({ services });
    assertEquals(await (await fetch(String(cluster.web["site"]))).text(), "built\n");
  });
});

Deno.test("a cluster that cannot start says why", async () => {
  await inFolder(async (directory) => {
    const services = `${directory}/services.json`;
    const cases: [object, string][] = [
      [{ programs: { a: { comand: ["cat"] } } }, "comand"],
      [{ programs: { a: { command: ["absent-program"] } } }, "Cannot run absent-program"],
      [{ programs: { a: { command: "exit 3" } } }, '"a" failed to start'],
      [{ build: "echo typo; exit 1", programs: { a: { command: ["cat"] } } }, "status 1\n  typo"],
    ];
    for (const [file, message] of cases) {
      await Deno.writeTextFile(services, JSON.stringify(file));
      await assertRejects(() => startCluster({ services }), Error, message);
    }
    const resources = `${directory}/resources.json`;
    await Deno.writeTextFile(resources, "{,}");
    await assertRejects(() => startCluster({ resources }), Error, "resources.json: Invalid JSON");
  });
});

Deno.test("a sandbox ends if its test dies while it starts", async () => {
  // Its stdin is closed from the beginning. `timeout` turns a hang into a failure.
  await outputOf(["timeout", "-s", "KILL", "60", MUSTER, "sandbox"], PROGRAMS);
});

Deno.test("Deno and Node.js: isolation, a crash, and a missing command", async () => {
  const directory = await Deno.makeTempDir({ dir: await installedPackage() });
  afterTest(() => Deno.remove(directory, { recursive: true }));
  await Deno.copyFile(`${PROGRAMS}/hang.mjs`, `${directory}/hang.mjs`);
  const env = { ...developersVariables(directory), MUSTER_BIN: "" };
  const bundled = `${directory}/../node_modules/@muster/muster/dist/bundle/lib/testing/mod.js`;
  await crash([Deno.execPath(), "run", "-A", "--no-config", `${directory}/hang.mjs`, bundled], env);
  const node = ["node", `${directory}/hang.mjs`, "@muster/muster/testing"];
  await crash(node, env);
  const missing = outputOf(node, PROGRAMS, { MUSTER_BIN: `${directory}/absent` });
  await assertRejects(() => missing, Error, "install the muster command on the PATH");
  assertEquals(namesIn(directory), ["hang.mjs"]);
});

Deno.test(needingPython("pytest: isolation, a crash, and a missing command"), async () => {
  await inFolder(async (directory) => {
    const env = {
      ...developersVariables(directory),
      PYTHONPATH: fileURLToPath(new URL("../../scripts/clients/python", import.meta.url)),
      PYTHONDONTWRITEBYTECODE: "1",
    };
    const plugins = ["-p", "muster.testing.pytest_plugin", "-p", "no:cacheprovider"];
    const pytest = [PYTHON, "-m", "pytest", ...plugins, "--rootdir=.", "-s", "pytest_cases.py"];
    assertStringIncludes(await outputOf(pytest, PROGRAMS, env), "3 passed");
    await crash([...pytest, "-k", "hangs"], env);
    assertEquals(namesIn(directory), []);
  });
});

Deno.test("Go: isolation, a crash, and a missing command", async () => {
  await inFolder(async (directory) => {
    const binary = `${directory}/cases`;
    await outputOf(["go", "test", "-vet=off", "-c", "-o", binary], `${PROGRAMS}/go`, GO_OFFLINE);
    const env = developersVariables(directory);
    assertStringIncludes(await outputOf([binary, "-test.v"], PROGRAMS, env), "PASS: TestParallel");
    await crash([binary, "-test.run=Hangs"], env);
    const missing = outputOf([binary], PROGRAMS, { MUSTER_BIN: `${directory}/absent` });
    await assertRejects(() => missing, Error, "install the muster command on the PATH");
    assertEquals(namesIn(directory), ["cases"]);
  });
});
