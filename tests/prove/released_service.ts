/**
 * Release 4e32e387 deploys a Compose project with a replicated PostgreSQL service, and backs it up.
 * This version must open the directory, take the project as its own, and restore the backup.
 *
 *     deno run -A tests/prove/released_service.ts
 *
 * It needs root, bubblewrap, pasta, skopeo, restic, a registry, Compose, PostgreSQL and Patroni.
 *
 * @module
 */
import { assertEquals, assertMatch } from "@std/assert";
import { inFolder } from "../support/in_folder.ts";
import { Operator } from "../support/operator.ts";
import { untilPasses } from "../support/polling.ts";
import { POSTGRES_MAJOR, postgresImage } from "../support/postgres_image.ts";
import { Registry } from "../support/registry.ts";
import { mainOf } from "../support/release.ts";
import { AS_OTHER_USER, VersionedCluster } from "../support/versioned_cluster.ts";
import { enterLoopbackNetwork } from "./support/network_lab.ts";

function composeFile(image: string): string {
  return `
services:
  web:
    image: ${image}
    command: [sh, -c, "trap exit TERM; sleep 999 & wait"]
    tmpfs: [/var/lib/postgresql/data]
    environment: { DATABASE_URL: "postgres://postgres:hunter2@db/shop" }
    depends_on: [db]
  db:
    image: ${image}
    command: postgres -c work_mem=7MB
    environment: { POSTGRES_PASSWORD: hunter2, POSTGRES_DB: shop }
    volumes: [data:/var/lib/postgresql/data]
volumes: { data: {} }
x-muster:
  web: { minHealthyMs: 0 }
  db: { replicated: true }
`;
}

// A server has fixed ports.
await enterLoopbackNetwork();
await inFolder(async (dir) => {
  await using registry = await Registry.start();
  await using site = new VersionedCluster(dir, await mainOf("4e32e387"), "--isolate");
  const sql = (statement: string): Promise<string> =>
    new Operator(site, site.main, "ada").exec("shop-web", `psql $DATABASE_URL -Atc '${statement}'`);
  const assertRows = (sum: number): Promise<void> =>
    untilPasses(async () => {
      const facts = await sql("SELECT sum(id), current_setting($$work_mem$$) FROM orders");
      assertEquals(facts, `${sum}|7MB`);
    });

  const name = `library/postgres:${POSTGRES_MAJOR}`;
  registry.push(name, postgresImage());
  Deno.mkdirSync(`${dir}/shop`);
  Deno.writeTextFileSync(`${dir}/shop/compose.yaml`, composeFile(`${registry.address}/${name}`));
  site.cluster.prefixes.set("ada", AS_OTHER_USER);
  await site.found();
  await site.ok(`deploy ${dir}/shop`);
  await sql("CREATE TABLE orders AS SELECT 1 AS id");
  await site.backUp();
  await sql("INSERT INTO orders VALUES (2)");

  await site.upgradeStopped();
  await assertRows(3);
  assertMatch(await site.ok(`deploy ${dir}/shop`), /db, web unchanged/);

  await site.recover();
  await assertRows(1);
});
console.log("Passed");
