/**
 * Deploys Gitea, which locks its data directory, to one of three secured members, and replaces it
 * in every way while clients list and create issues. Exits with 1 if a request fails, or an issue
 * is lost or created twice. It needs root, git, and micromamba to install Gitea.
 * Everything runs in a network with only loopback.
 *
 *     deno run -A tests/prove/stop_first.ts [--short]
 *
 * `--short` runs only one deploy that succeeds and one that fails.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { run } from "../support/cli_harness.ts";
import { outputOf } from "../support/output_of.ts";
import { whenReady } from "../support/polling.ts";
import { enterLoopbackNetwork, isInLab } from "./support/network_lab.ts";
import { installGitea, PACKAGES_PATH } from "./real_apps/packages.ts";
import { SecuredVoters } from "./support/secured_voters.ts";
import { Load } from "../support/web_load.ts";

const ADDRESS = { hostname: "127.0.0.1", port: 3000 };
const ISSUES = "/api/v1/repos/ada/notes/issues";
const REQUEST_PAUSE_MS = 100;
const WAIT_MS = 120_000;

const isShort = Deno.args.includes("--short");
if (!isInLab()) await installGitea();
await enterLoopbackNetwork();
Deno.env.set("PATH", `${PACKAGES_PATH}:${Deno.env.get("PATH")}`);
await using stack = new AsyncDisposableStack();
const directory = await Deno.makeTempDir({ prefix: "muster-gitea-" });
stack.defer(() => Deno.remove(directory, { recursive: true }));
const [source, data] = [`${directory}/forge`, `${directory}/data`];
for (const path of [source, data]) Deno.mkdirSync(path);
const voters = stack.use(new SecuredVoters(directory, []));
await voters.startAll("--deploys");

const authorization = await install();
const confirmed: string[] = [];
await whenReady(() => muster("secret set forge METRICS_TOKEN", 0, "first"));
await deploy("Edition 1", {});
await api("/api/v1/user/repos", { name: "notes" });

if (!isShort) {
  await underLoad("a second deploy side by side fails, and names the remedy", async () => {
    const report = await deploy("Edition 2", {}, 1);
    console.log(report.replace(/^/gm, "    "));
    assertStringIncludes(report, '"replace": "stop-first"');
    await shows("Edition 1");
  });
}
await underLoad("a deploy with stop-first", async () => {
  await deploy("Edition 3");
  await shows("Edition 3");
});
await underLoad("a broken release", async () => {
  const env = { DATABASE_TYPE: "no such type" };
  await deploy("Edition 4", { replace: "stop-first", env }, 1);
  await shows("Edition 3");
});
if (!isShort) {
  await underLoad("a secret changes", async () => {
    await muster("secret set forge METRICS_TOKEN", 0, "second");
    await get("/metrics", "Bearer second");
  });
  await underLoad("a reload", () => replacing(() => muster("reload forge/web")));
  await underLoad("a deploy and its rollback", async () => {
    await deploy("Edition 5");
    await shows("Edition 5");
    await muster("rollback forge");
    await shows("Edition 3");
  });
  await underLoad("two of three members are down", async () => {
    const before = await pid();
    await voters.kill(1, 2);
    // Longer than the lock of a singleton group would last.
    await delay(20_000);
    assertEquals(await pid(), before);
    await replacing(() => muster("reload forge/web --node n0"));
  });
}

const titles: string[] = [];
for (let page = 1; titles.length === (page - 1) * 50; page++) {
  const issues: { title: string }[] = JSON.parse(await get(`${ISSUES}?limit=50&page=${page}`));
  titles.push(...issues.map(({ title }) => title));
}
assertEquals(titles.toSorted(), confirmed.toSorted());
console.log(`Passed: each of ${titles.length} issues exists once`);

/** Creates the database and a user. Returns that user's `Authorization` header. */
async function install(): Promise<string> {
  const settings = `cat > app.ini <<END
APP_NAME = $EDITION
RUN_USER = root
WORK_PATH = ${data}
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $PORT
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = \${DATABASE_TYPE:-sqlite3}
SQLITE_TIMEOUT = 20000
[security]
INSTALL_LOCK = true
[metrics]
ENABLED = true
TOKEN = $METRICS_TOKEN
[log]
LEVEL = Warn
[cron.update_checker]
ENABLED = false
END
HOME=${data} exec gitea --config "$PWD/app.ini" "$@"`;
  Deno.writeTextFileSync(`${source}/gitea.sh`, settings);
  const gitea = (typed: string) =>
    outputOf(["sh", `${source}/gitea.sh`, ...typed.split(" ")], data);
  await gitea("migrate");
  await gitea("admin user create --admin --username ada --random-password --email ada@a.test");
  const token = await gitea("admin user generate-access-token --username ada --scopes all --raw");
  return `token ${token.trim().split("\n").at(-1)}`;
}

function deploy(
  edition: string,
  fields: object = { replace: "stop-first" },
  expectedCode = 0,
): Promise<string> {
  const web = {
    command: ["sh", "gitea.sh", "web"],
    http: { port: ADDRESS.port, health: "/api/healthz" },
    secrets: ["METRICS_TOKEN"],
    minHealthyMs: 2_000,
    startTimeoutMs: WAIT_MS,
    ...fields,
  };
  const file = { name: "forge", env: { EDITION: edition }, programs: { web } };
  Deno.writeTextFileSync(`${source}/services.json`, JSON.stringify(file));
  return muster(`deploy ${source}`, expectedCode);
}

async function underLoad(what: string, work: () => Promise<unknown>): Promise<void> {
  console.log(what);
  const load = new Load(ADDRESS, ["GET", "POST", "GET"], REQUEST_PAUSE_MS, {
    path: `${ISSUES}?limit=1`,
    headers: [`Authorization: ${authorization}`],
    post: { type: "application/json", body: (title) => JSON.stringify({ title }) },
    reconnects: true,
    timeoutMs: WAIT_MS,
  });
  try {
    await load.progress();
    await work();
    await load.progress();
  } catch (error) {
    voters.printEvents();
    throw error;
  } finally {
    await load.stop();
  }
  const slowest = `the slowest took ${(load.slowestMs / 1_000).toFixed(1)} s`;
  console.log(`  ${load.requests} requests, ${load.failures.length} failed, ${slowest}`);
  assertEquals(load.failures.slice(0, 5), []);
  confirmed.push(...load.confirmed);
}

async function replacing(work: () => Promise<unknown>): Promise<void> {
  const before = await pid();
  await work();
  assert(await pid() !== before, "The same process still runs");
}

async function pid(): Promise<number> {
  const reply = await voters.admin.call<{ programs: { workers: { pid: number }[] }[] }>(
    "muster.serving",
    { op: "ps" },
    { node: "n0" },
  );
  const [worker, ...others] = reply.programs.flatMap(({ workers }) => workers);
  assert(worker !== undefined && others.length === 0, JSON.stringify(reply));
  return worker.pid;
}

async function shows(edition: string): Promise<void> {
  assertStringIncludes(await get("/"), edition);
}

function get(path: string, header = authorization): Promise<string> {
  return send(path, { headers: { authorization: header } });
}

function api(path: string, body: object): Promise<string> {
  const headers = { authorization, "content-type": "application/json" };
  return send(path, { method: "POST", headers, body: JSON.stringify(body) });
}

async function send(path: string, init: RequestInit): Promise<string> {
  const response = await fetch(`http://${ADDRESS.hostname}:${ADDRESS.port}${path}`, init);
  const text = await response.text();
  assert(response.ok, `${path}: ${response.status} ${text}`);
  return text;
}

/** Runs a command as the admin, checks its exit code, and returns its output. */
async function muster(typed: string, expectedCode = 0, input = ""): Promise<string> {
  const token = (await Deno.readTextFile(`${directory}/n0/admin.token`)).trim();
  const environment = { MUSTER_CLUSTERIP: voters.addresses.join(), MUSTER_TOKEN: token };
  const { code, out, err } = await run(typed.split(" "), { environment, input });
  assertEquals(code, expectedCode, `muster ${typed}\n${out}\n${err}`);
  return `${out}\n${err}`.trim();
}
