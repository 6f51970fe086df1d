/** Restores a project with a replicated PostgreSQL, on a real node. `database_slow_test.ts` runs it. */
import { assertEquals, assertMatch } from "@std/assert";
import { Host } from "../../../hosting/apps/host.ts";
import { succeeds } from "../../../hosting/apps/images/needs.ts";
import { giveOwnTun } from "../../../hosting/apps/images/own_tun.ts";
import { createCheapRepository } from "../../../support/cheap_repository.ts";
import { startProgram } from "../../../support/cli_harness.ts";
import { secondsUntil } from "../../../support/polling.ts";
import { POSTGRES_MAJOR, postgresImage } from "../../../support/postgres_image.ts";
import { Registry } from "../../../support/registry.ts";

const REPOSITORY_PASSWORD = "given by the user";
const COMPOSE_FILE = `
services:
  web:
    image: IMAGE
    command: sleep 100000
    tmpfs: [/var/lib/postgresql/data]
    volumes: [uploads:/uploads]
    environment: { DATABASE_URL: "postgres://postgres:hunter2@db/postgres" }
    depends_on: [db]
  db:
    image: IMAGE
    environment: { POSTGRES_PASSWORD: hunter2 }
    volumes: [data:/var/lib/postgresql/data]
volumes: { data: {}, uploads: {} }
x-muster:
  web: { minHealthyMs: 0 }
  db: { replicated: true }
`;

await Host.with(async (host) => {
  giveOwnTun(host);
  await host.start("--isolate");
  await using registry = await Registry.start();
  const name = `library/postgres:${POSTGRES_MAJOR}`;
  registry.push(name, postgresImage());
  host.write("shop/compose.yaml", COMPOSE_FILE.replaceAll("IMAGE", `${registry.address}/${name}`));
  await host.muster(`deploy ${host.folder}/shop`);
  await sql("CREATE TABLE orders AS SELECT 1 AS id", "CREATE DATABASE extra");
  await host.shell("shop-web", "echo old >/uploads/file");
  await setUpBackups();

  await sql("DELETE FROM orders", "DROP DATABASE extra");
  await host.shell("shop-web", "echo new >/uploads/file");
  const output = await host.muster("volume restore --project shop --yes");
  // No earlier base backup exists, from which a replay could reach the beginning of this one.
  assertMatch(output, /The archive of pg-shop-db begins during this backup/);
  assertMatch(output, /The previous database is kept as postgres_replaced_/);
  const extra = "SELECT datname FROM pg_database WHERE datname = $$extra$$";
  assertEquals(await sql("TABLE orders", extra), "1\nextra\n");
  assertEquals(await host.shell("shop-web", "cat /uploads/file"), "old\n");

  async function setUpBackups(): Promise<void> {
    const repository = `${host.folder}/repository`;
    createCheapRepository(repository, REPOSITORY_PASSWORD);
    if (Deno.uid() === 0) assertEquals(succeeds(`chown -R 65534 ${repository}`), true);
    const access = ["--clusterip", host.node.address, "--token", host.token];
    const environment = { RESTIC_PASSWORD: REPOSITORY_PASSWORD };
    const setup = startProgram(["backups", "setup", repository, ...access], { environment });
    assertEquals((await setup.done).code, 0);
    const isComplete = async () => /"completeAt":\d/.test(await host.muster("status --json"));
    await secondsUntil("the first backup is complete", isComplete, 300);
  }

  function sql(...statements: string[]): Promise<string> {
    const flags = statements.map((statement) => `-c '${statement}'`).join(" ");
    return host.shell("shop-web", `psql $DATABASE_URL -At ${flags}`);
  }
});
console.log("Passed");
