/** The steps of `installed_slow_test.ts` for the Go package and the example, which reuse its builds. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Node } from "../../lib/mod.ts";
import { CLIENTS } from "../support/clients/language.ts";
import { DatabaseServer } from "../support/database_server.ts";
import { outputOf } from "../support/output_of.ts";
import { until } from "../support/polling.ts";
import { ProcessCluster } from "../support/process_cluster.ts";
import { FIELD_TABLES, PROGRAMS } from "../support/xatmi/programs.ts";

const EXAMPLE = fileURLToPath(new URL("../../scripts/examples/xatmi", import.meta.url));
/** The cases of `client.c` for which `go/server_test.go` has the services. */
const C_CASES = ["calls", "exact", "conversations", "transactions"];
const GO_ENV = {
  FLDTBLDIR32: `${FIELD_TABLES.FLDTBLDIR32}:${PROGRAMS}/../go`,
  FIELDTBLS32: `${FIELD_TABLES.FIELDTBLS32},Exfields,embedded.fd`,
  // `checkRecords` has compiled it.
  VIEWFILES: "other_account.V",
  GORACE: "halt_on_error=1 atexit_sleep_ms=0",
};
const ENDUROX_GO = `${CLIENTS}endurox-go`;
/** Without a proxy or cgo, a build shows that the module needs nothing but itself. */
const SELF_CONTAINED = { GOPROXY: "off", CGO_ENABLED: "0" };

/** A cluster that runs the services of `client.c`. */
export interface XatmiCluster {
  readonly node: Node;
  /** The member that clients use. */
  readonly entry: Node;
  readonly cwd: string;
  /** The variables by which a client finds the cluster. */
  readonly env: Record<string, string>;
  /** Runs a case of `client.c`. */
  run(name: string): Promise<string>;
  /** Stops the server and starts another, by default that of `server.c`. */
  replaceServer(command?: string[], env?: typeof FIELD_TABLES): Promise<void>;
  checkJsonCallers(): Promise<void>;
}

/** Builds `interop` and `ported` in `cwd`. Without a cache, the race detector takes 40 s more. */
export async function buildGo(cwd: string): Promise<void> {
  const race = Deno.env.get("MUSTER_TEST_RACE") ? ["-race"] : [];
  const flags = ["-c", "-vet=off", "-buildvcs=false", "-ldflags=-s -w", ...race];
  await outputOf(["go", "test", ...flags, "-o", `${cwd}/interop`], new URL("go", import.meta.url));
  const env = { ...SELF_CONTAINED, ...race.length > 0 && { CGO_ENABLED: "1" } };
  const ported = new URL("go-endurox", import.meta.url);
  await outputOf(["go", "test", ...flags, "-o", `${cwd}/ported`], ported, env);
}

/** Runs a client and a server that are written for endurox-go, with the C servers. */
async function checkEnduroxGo({ node, entry, cwd, env }: XatmiCluster): Promise<void> {
  const conversions = ["UBF2JSON", "JSON2VIEW", "VIEW2JSON"].flatMap((to) => ["-x", `${to}:${to}`]);
  const command = ["./ported", "-i", "12", "-xDOUBLE:JSON2UBF", ...conversions, "--", "serve"];
  const [started, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<null>()];
  using _ending = { [Symbol.dispose]: () => ended.resolve(null) };
  const occupy = () => (started.resolve(), ended.promise);
  node.handle("occupied", occupy, { concurrency: 1, queue: 0 });
  node.handle("deaf", async function* () {
    yield "ready";
    await ended.promise;
  });
  node.call("occupied", null, { timeoutMs: 300_000 }).catch(started.reject);
  await Promise.all([started.promise, node.queue("ported").create()]);
  const server = await node.serve("GO_ACT", { command, cwd, env: GO_ENV, concurrency: 2 });
  await until(() => entry.call("GO_ACT", "ready?").then(() => true, () => false));
  const client = ["./ported", "-test.timeout=3m", "-test.shuffle=on"];
  assertMatch(await outputOf(client, cwd, { ...GO_ENV, ...env }), /^PASS$/m);
  const impatient = { ...env, XATMI_TIMEOUT: "1" };
  assertMatch(
    await outputOf([...client, "-test.v", "-test.run=Silent"], cwd, impatient),
    /--- PASS/,
  );
  await outputOf(["./caller", "cancel", "GO_ACT", "from C"], cwd, env);
  await until(async () => (await node.queue("seen").peek()).jobs.length === 20);
  await node.queue("seen").purge({ state: "ready" });
  await server.stop();
  assert(existsSync(`${cwd}/ported.done`), "TpRun calls its second function");
}

/** Resolves the imports of a program under the other paths that programs use. */
async function checkImportPaths(cwd: string): Promise<void> {
  for (const path of ["atmi", "github.com/endurox-dev/endurox-go"]) {
    const root = Deno.makeTempDirSync({ dir: cwd });
    const source = `package p\nimport atmi "${path}"\nvar _ atmi.ATMICtx\n`;
    Deno.writeTextFileSync(`${root}/p.go`, source);
    const module = `module p\nrequire ${path} v1.0.0\nreplace ${path} => "${ENDUROX_GO}"\n`;
    Deno.writeTextFileSync(`${root}/go.mod`, module);
    const list = ["go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}"];
    assertEquals(await outputOf(list, root, SELF_CONTAINED), `${path}\np`);
  }
}

/**
 * Runs Go and C clients against servers in both languages. To save time, the plain cluster has most
 * cases across languages, and the secured one those within Go.
 */
export async function checkGo(cluster: XatmiCluster, test: Deno.TestContext): Promise<void> {
  const { node, entry, cwd, env } = cluster;
  const isSecured = env["MUSTER_TOKEN"] !== "";
  const READ_ONLY_TOKEN = isSecured ? await readOnlyToken(node) : "";
  const runGo = async (tests: string) => {
    const command = ["./interop", "-test.timeout=3m", `-test.run=${tests}`];
    assertEquals(await outputOf(command, cwd, { ...GO_ENV, ...env, READ_ONLY_TOKEN }), "PASS");
  };
  for (const name of ["jobs", "seen"]) await node.queue(name).purge({ state: "ready" });

  const records = await node.serve("KEEP", { command: ["./record_server"], cwd, env: GO_ENV });
  await until(() => entry.members.some(({ services }) => services.includes("KEEP")));
  await test.step("programs for endurox-go", () => checkEnduroxGo(cluster));
  if (!isSecured) {
    await test.step("one replace line suffices under any path", () => checkImportPaths(cwd));
  }
  await test.step("a Go client calls the C server", () =>
    runGo(isSecured ? "Calls$" : "^Test[^O]"));
  await test.step("a fielded buffer passes from C through Go and Python to C", async () => {
    await node.serve("CHAIN", { command: ["./interop", "chain"], cwd, env: GO_ENV });
    await node.serve("python", {
      command: ["python3", "-B", `${PROGRAMS}/chain.py`],
      services: ["python", "python-jobs"],
      env: { PYTHONPATH: `${CLIENTS}python` },
    });
    await node.queue("to-python").create({ to: "python-jobs" });
    await until(() => entry.members.some(({ services }) => services.includes("CHAIN")));
    await outputOf(["./chain"], cwd, { ...FIELD_TABLES, ...env });
  });
  await cluster.replaceServer(["./interop", "serve"], GO_ENV);
  for (const name of isSecured ? C_CASES.slice(0, 1) : C_CASES) {
    await test.step(`a C client calls Go: ${name}`, async () => void await cluster.run(name));
  }
  await test.step("a JSON client calls Go", cluster.checkJsonCallers);
  await test.step("a Go client calls Go", () => runGo(isSecured ? "." : "^TestOnce"));
  await records.stop();
  await cluster.replaceServer();
}

async function readOnlyToken(node: Node): Promise<string> {
  const request = { op: "token-create", kind: "client", roles: ["read-only"] };
  return (await node.call<{ token: string }>("muster.security", request)).token;
}

/** Builds a copy of the example with `shell`, and runs the commands of its README. */
export async function checkExample(
  cwd: string,
  shell: (script: string) => Promise<string>,
): Promise<void> {
  const copy = `${cwd}/examples/xatmi`;
  Deno.mkdirSync(`${cwd}/examples`);
  Deno.symlinkSync(CLIENTS, `${cwd}/clients`);
  await outputOf(["cp", "-r", EXAMPLE, copy], cwd);
  await shell('cd examples/xatmi; rm -rf build; CXXFLAGS="$CFLAGS" make -j2');
  await using savings = await DatabaseServer.start("postgres");
  await savings.query(Deno.readTextFileSync(`${copy}/savings.sql`));
  await using cluster = new ProcessCluster();
  const urls = ["PG_URL", "SAVINGS_URL"].map((name) => `${name}=${savings.url}?sslmode=disable`);
  cluster.prefixes.set("bank", ["env", "-C", copy, ...urls]);
  const files = ["--resources", `${copy}/resources.json`, "--services", `${copy}/services.json`];
  const node = await cluster.start("bank", undefined, "--data", `${copy}/build/node`, ...files);
  const env = { MUSTER_CLUSTERIP: node.address, MUSTER_TOKEN: "" };
  const run = (command: string) => outputOf(["sh", "-c", `${command} 2>&1 || true`], copy, env);
  await until(async () => (await run("build/transfer ada 0")).startsWith("Committed"));

  const session = /```console\n([^]*?)```/.exec(Deno.readTextFileSync(`${copy}/README.md`))?.[1];
  const steps = (session ?? "").split("$ ").slice(1).map((step) => step.trim().split("\n"));
  assertEquals(steps.length, 5);
  for (const [command = "", ...shown] of steps) assertEquals(await run(command), shown.join("\n"));
  // Bob still has all of his 100, so only the deposit is refused.
  const refused = "DEPOSIT refused: bob has no savings account\nRolled back";
  assertEquals(await run("build/transfer bob 100"), refused);
  await cluster.leave(node);
}
