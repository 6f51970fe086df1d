/**
 * Replicates a real PostgreSQL container on one node, and then makes mistakes in the Compose file.
 * It needs a network of its own, since a server has fixed ports. `--all` adds the slow steps, which
 * start or change a server again.
 */
import { assertEquals, assertMatch, assertNotMatch, assertRejects } from "@std/assert";
import { Host } from "../../../hosting/apps/host.ts";
import { giveOwnTun } from "../../../hosting/apps/images/own_tun.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { POSTGRES_MAJOR, postgresImage } from "../../../support/postgres_image.ts";
import { Registry } from "../../../support/registry.ts";

const PASSWORD = "hunter2-a";
const COMPOSE_FILE = `
services:
  web:
    image: IMAGE
    command: sleep 100000
    tmpfs: [/var/lib/postgresql/data]
    environment: { DATABASE_URL: "postgres://postgres:\${PASSWORD}@db/shop" }
    depends_on: [db]
  db:
    image: IMAGE
    command: postgres -c work_mem=7MB
    environment: { POSTGRES_PASSWORD: "\${PASSWORD}", POSTGRES_DB: shop }
    volumes: [data:/var/lib/postgresql/data, ./init:/docker-entrypoint-initdb.d]
    healthcheck: { test: pg_isready -h 127.0.0.1 }
volumes: { data: {} }
x-muster:
  web: { minHealthyMs: 0 }
  db: { minHealthyMs: 0, OPTIONS }
`;

const RENAME = [/\bdb\b(?!\.)/g, "store"] as const;

interface Edit {
  readonly options?: string;
  /** Replaces all matches in the file. */
  readonly replace?: readonly [RegExp, string];
  readonly flags?: readonly string[];
  readonly token?: string;
}

await Host.with(async (host) => {
  giveOwnTun(host);
  await host.start("--isolate");
  await using registry = await Registry.start();
  const name = `library/postgres:${POSTGRES_MAJOR}`;
  registry.push(name, postgresImage());
  host.write("shop/.env", `PASSWORD=${PASSWORD}`);
  host.write("shop/init/1.sql", "CREATE TABLE seeds AS SELECT 'once' AS seed");

  await deploy(0, { options: "" }, /replicated: true \} \} for a failover/);
  await sql("shop", "CREATE TABLE orders AS SELECT 1 AS id");
  await plansAndRefusals();
  await move();
  await tokenDeploys();
  await mistakes();
  if (!Deno.args.includes("--all")) return;
  await changes();
  await newProject();
  await unusedServer();

  async function plansAndRefusals(): Promise<void> {
    const plan = await deploy(0, { flags: ["--dry-run"] }, /^The site may pause for about/);
    assertMatch(plan, /^db +\(muster postgres\) +db:5432 +moves +stops$/m);
    assertMatch(plan, /^web +\S+ +\S+ +none +stops/m);
    assertMatch(plan, /no superuser/);
    const json = await deploy(0, { flags: ["--dry-run", "--json"] }, /^\{/);
    assertEquals(JSON.parse(json).moves[0].server, "pg-shop-db");
    const options = "replicated: true, extensions: [no_such]";
    await deploy(2, { options }, /extension no_such is not installed on ada: run muster machine/);
    assertNotMatch(await host.muster("releases"), /pg-shop-db/);
  }

  async function move(): Promise<void> {
    const edit = { replace: [/100000/g, "300000"] } as const;
    assertNotMatch(await deploy(0, edit, /db, web deployed$/), /starts empty/);
    await sql("shop", "INSERT INTO orders VALUES (2)");
    const facts =
      "SELECT sum(id), current_setting($$work_mem$$), current_setting($$is_superuser$$)";
    assertEquals(await sql("shop", `${facts} FROM orders`), "3|7MB|off");
    await deploy(0, edit, /db, web unchanged$/);
  }

  async function tokenDeploys(): Promise<void> {
    await host.muster("role ci deploy:shop-*");
    const token = /muster-1-\S+/.exec(await host.muster("token create --role ci"))![0];
    await deploy(0, { token, replace: [/100000/g, "200000"] }, /web deployed; db unchanged$/);
    await deploy(4, { token, replace: [/7MB/g, "8MB"] }, /db: only an admin/);
  }

  async function mistakes(): Promise<void> {
    const flags = ["--prune", "--allow-empty", "db"];
    await deploy(2, { options: "", flags }, /its data is in pg-shop-db.*missing -f/);
    await deploy(2, { replace: [/POSTGRES_DB: shop/g, "POSTGRES_DB: b"] }, /POSTGRES_DB must stay/);
    await deploy(2, { replace: RENAME, flags: ["--prune"] }, /application: shop-db/);
  }

  async function changes(): Promise<void> {
    await deploy(2, { replace: [/7MB/g, "much"] }, /setting work_mem.*nothing has changed/s);
    await deploy(0, { replace: [/7MB|\$\{PASSWORD}/g, "9MB"] }, /db, web deployed$/);
    assertEquals(await sql("shop", "SHOW work_mem"), "9MB");
    await assertRejects(() => host.muster("rollback --project shop"), Error, "a new password");
    assertEquals(await sql("shop", "SELECT 1"), "1");
    const options = "replicated: true, application: shop-db";
    await deploy(0, { replace: RENAME, options, flags: ["--prune"] }, /store, web deployed$/);
    assertEquals(await sql("shop", "SELECT sum(id) FROM orders"), "3");
    const removal = [/ {4}depends_on.*(?=\nvolumes:)| {2}db: \{.*/gs, ""] as const;
    await deploy(0, { replace: removal, flags: ["--prune"] }, /pg-shop-db undeployed$/);
    await deploy(2, { options: "" }, /its data is in pg-shop-db/);
    await deploy(0, {}, /db, web deployed$/);
    await host.muster("undeploy --project shop");
    const json = await deploy(0, { flags: ["--json"] }, /^\{/);
    assertEquals(JSON.parse(json).applications[0].outcome, "deployed");
    assertEquals(await sql("shop", "SELECT sum(id) FROM orders"), "3");
  }

  async function newProject(): Promise<void> {
    const flags = ["--project", "new"];
    host.write("shop/init/2.sql", "TABLE missing");
    await deploy(1, { flags }, /2.sql, line 1.*db failed; web not started/s);
    // The server has a volume now, but must not complete its setup without a script.
    host.write("shop/init/3.sh", "true");
    await deploy(2, { flags }, /must be .sql or .sql.gz, since pg-new-db has no data yet/);
    Deno.removeSync(`${host.folder}/shop/init/3.sh`);
    host.write("shop/init/2.sql", "TABLE seeds");
    await deploy(0, { flags }, /These run once: 1.sql.*db, web deployed$/s);
    assertEquals(await sql("new", "TABLE seeds"), "once");
  }

  /** Follows the advice for a server that a first deploy has left behind. */
  async function unusedServer(): Promise<void> {
    const flags = ["--project", "late"];
    host.write("shop/init/2.sql", "TABLE missing");
    await deploy(1, { flags }, /db failed; web not started/);
    await deploy(0, { flags, options: "" }, /db, web deployed$/);
    await sql("late", "CREATE TABLE orders AS SELECT 7 AS id");
    await host.muster("undeploy pg-late-db");
    await host.muster("volume delete pg-late-db/data");
    await deploy(0, { flags }, /db deployed; web unchanged$/);
    const facts = "SELECT id, current_setting($$is_superuser$$) FROM orders";
    assertEquals(await sql("late", facts), "7|off");
  }

  async function deploy(code: number, edit: Edit, expected: RegExp): Promise<string> {
    const { options = "replicated: true", replace = [/^/g, ""], token = host.token } = edit;
    const file = COMPOSE_FILE.replace(...replace).replace("OPTIONS", options);
    host.write("shop/compose.yaml", file.replaceAll("IMAGE", `${registry.address}/${name}`));
    const access = ["--clusterip", host.node.address, "--token", token];
    const args = ["deploy", `${host.folder}/shop`, ...edit.flags ?? [], ...access];
    const result = await startProgram(args).done;
    const output = `${result.err}\n${result.out}`.trim();
    console.log(`${output}\n${Math.round(performance.now() / 1000)} s\n`);
    assertEquals(result.code, code);
    assertMatch(output, expected);
    assertNotMatch(output, new RegExp(PASSWORD));
    return output;
  }

  async function sql(project: string, statement: string): Promise<string> {
    return (await host.shell(`${project}-web`, `psql $DATABASE_URL -Atc '${statement}'`)).trim();
  }
});
console.log("Passed");
