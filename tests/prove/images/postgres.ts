import { assertEquals } from "@std/assert";
import { until } from "../machines/shell.ts";
import { postgres } from "./catalog.ts";
import type { Fleet } from "./fleet.ts";

const DATABASE = {
  secrets: ["POSTGRES_PASSWORD"],
  volumes: { data: { path: "/var/lib/postgresql/data", backup: { database: "postgres" } } },
  programs: { postgres: { tcp: { port: 15432 }, check: "pg_isready -h 127.0.0.1" } },
};

/**
 * Proves that a PostgreSQL container image works: it requires its password, another application
 * reaches it, and its rows survive a move of its volume and a restore from a backup.
 */
export async function provePostgres(fleet: Fleet): Promise<void> {
  const { lab, laptop } = fleet;
  await Promise.all([fleet.server("ada"), fleet.server("grace")]);
  await fleet.machine("init ada");
  await laptop.run("echo sesame | muster secret set db POSTGRES_PASSWORD");
  const image = fleet.push("postgres:17", postgres());
  await fleet.deploy("db", { image, ...DATABASE });
  await laptop.run(psql("sesame", "CREATE TABLE kept AS SELECT 42"));
  await laptop.refused(psql("wrong", "TABLE kept"), /password authentication failed/);
  lab.passed("PostgreSQL accepts its password on a private port, and refuses a wrong one");

  // The client uses the same image for its `psql`. `ephemeral` says that the image's `VOLUME` need
  // not be kept.
  const programs = { client: { command: "sleep infinity", protocol: "none" } };
  await fleet.deploy("client", {
    image,
    ephemeral: [DATABASE.volumes.data.path],
    env: { POSTGRES_PASSWORD: "unused" },
    uses: ["db/postgres"],
    programs,
  });
  assertEquals(await laptop.run(psql("sesame", "TABLE kept", "client")), "42");
  await laptop.run("muster undeploy client");
  lab.passed('another image reaches it through "uses"');

  await fleet.registry.stop();
  await fleet.machine("add grace");
  await laptop.run("muster volume move db/data grace");
  await assertRowKept();
  lab.passed("its volume moves to a new host");

  await fleet.recoverAs("grace");
  await assertRowKept();
  lab.passed("a backup brings back the image and the rows");

  async function assertRowKept(): Promise<void> {
    assertEquals(await until(() => fleet.laptop.run(psql("sesame", "TABLE kept"))), "42");
  }
}

function psql(password: string, sql: string, app = "db"): string {
  return `muster exec ${app} -- psql postgres://postgres:${password}@127.0.0.1:15432 -Atc '${sql}'`;
}
