/** The scenario of the PostgreSQL proof for `undeploy --purge`, while `shop` keeps writing. */
import { assertEquals, assertMatch } from "@std/assert";
import { until } from "../support/host_nodes.ts";
import type { DatabaseLab } from "./database_lab.ts";

const FORUM = {
  name: "forum",
  secrets: "*",
  volumes: { uploads: { path: "uploads" } },
  standby: true,
  environments: { staging: {} },
  programs: { idle: { command: "sleep infinity", protocol: "none", minHealthyMs: 0 } },
};
const DATABASES = "SELECT datname FROM pg_database WHERE datname ~ '^forum'";
const SESSIONS = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'forum'";

/** Takes away the other users of an application's databases one by one, until those are deleted. */
export async function purge(lab: DatabaseLab): Promise<void> {
  const expect = async (words: string, code: number, pattern: RegExp): Promise<void> => {
    const output = await lab.run(`muster undeploy ${words} 2>&1`, code);
    console.log(output);
    assertMatch(output, pattern);
  };
  lab.laptop.write("forum", { "services.json": JSON.stringify(FORUM) });
  await lab.run("muster postgres link db forum --also cache; muster deploy forum");
  await lab.run("muster postgres link db forum-staging; muster postgres link db bot --with forum");
  await lab.run("muster postgres copy db forum-staging forum --yes");
  await lab.run("muster exec forum -- printenv DATABASE_URL | muster secret set reports SOURCE");

  await expect("db --purge --yes", 1, /Cannot purge db, because it is used by/);
  await expect("forum --purge", 2, /keeps:\n.*database forum .*DATABASE_URL of bot/);
  await expect("bot --purge --yes", 0, /belongs to forum.*Disabled the login bot/s);
  await expect("forum --purge --yes", 0, /login forum in db: .*SOURCE of reports.*: purged/s);
  assertEquals(await lab.run("muster volume list forum"), "forum has no volumes");
  await expect("reports --purge --yes", 0, /Deleted the secret SOURCE/);

  await lab.run("muster deploy forum");
  await lab.run("muster undeploy forum");
  const client = lab.laptop.start("muster postgres shell db forum -- -c 'SELECT pg_sleep(600)'");
  await until("a client is connected", async () => await lab.superuser(SESSIONS) === "1", 1_000);
  await expect("forum --purge --yes", 1, /forum_cache.*forum_replaced.*still connected/s);
  await lab.run("muster postgres unlink db forum");
  await client.ended;
  await expect("forum --purge --yes", 0, /Deleted the database forum_replaced/);
  assertEquals(await lab.superuser(DATABASES), "forum-staging");
  await lab.run("muster deploy forum --environment staging");
  await expect("forum-staging --purge --yes", 0, /Disabled the login.*Deleted the database/s);

  await lab.run("muster postgres create spare --copies 1");
  await lab.run("muster postgres link spare forum; muster postgres unlink spare forum");
  await expect("spare --purge --yes", 1, /still holds databases/);
  await expect("forum --purge --yes", 0, /Deleted the database forum in spare/);
  await expect("spare --purge --yes", 0, /Deleted the volume data/);
}
