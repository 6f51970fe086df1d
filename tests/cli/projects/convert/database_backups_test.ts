import { assert, assertEquals, assertMatch } from "@std/assert";
import {
  backupCommandFor,
  type BackupSubject,
} from "../../../../lib/cli/projects/convert/database_backups.ts";
import type { ImageConfig } from "../../../../lib/hosting/apps/protocol/mod.ts";

const PG = "/var/lib/postgresql";
const MYSQL = "/var/lib/mysql";
const EXTENDS_POSTGRES: ImageConfig = {
  entrypoint: ["docker-entrypoint.sh"],
  cmd: ["postgres"],
  env: { PG_VERSION: "18.1", PGDATA: `${PG}/18/docker` },
  workingDir: "/",
  user: "",
  stopSignal: "SIGINT",
  ports: [5432],
  volumes: [PG],
  hasHealthcheck: false,
};

function backupOf(fields: Partial<BackupSubject>): ReturnType<typeof backupCommandFor> {
  const volumes = [PG, MYSQL];
  return backupCommandFor({ host: "db", environment: {}, command: [], volumes, ...fields });
}

Deno.test("a backup command gets the server's port, volume and data directory", () => {
  const rows: (Partial<BackupSubject> & { expected: string })[] = [
    { image: "postgres:16", volumes: [`${PG}/data`], expected: `5432 ${PG}/data ${PG}/data` },
    { image: "docker.io/library/postgres:18-alpine", expected: `5432 ${PG} ${PG}/18/docker` },
    { image: "pgvector/pgvector:0.8.1-pg18", expected: `5432 ${PG} ${PG}/18/docker` },
    { config: EXTENDS_POSTGRES, expected: `5432 ${PG} ${PG}/18/docker` },
    {
      image: "postgres",
      environment: { PGDATA: "/data/pg/", PGPORT: "5433" },
      volumes: ["/data/p", "/data"],
      expected: "5433 /data /data/pg",
    },
    {
      image: "postgres:17",
      command: ["sh", "-c", "mkdir -p /run/x && exec docker-entrypoint.sh postgres -c port=6000"],
      expected: `6000 ${PG} ${PG}/data`,
    },
    { image: "mariadb@sha256:00", command: ["--port=3307"], expected: `3307 ${MYSQL} ${MYSQL}` },
    {
      image: "mysql:8",
      command: ["mysqld", "--datadir", `${MYSQL}/db`],
      environment: { MYSQL_ROOT_HOST: "%" },
      expected: `3306 ${MYSQL} ${MYSQL}/db`,
    },
  ];
  for (const { expected, ...fields } of rows) {
    const backup = backupOf(fields);
    assert(backup && "command" in backup, expected);
    assertEquals(backup.command.slice(-4).join(" "), `db ${expected}`);
  }
});

Deno.test("a database that gets no backup command gets the reason", () => {
  const rows: (Partial<BackupSubject> & { reason: RegExp })[] = [
    { image: "mariadb", environment: { MYSQL_RANDOM_ROOT_PASSWORD: "no" }, reason: /_RANDOM_/ },
    { image: "mariadb", environment: { MARIADB_ROOT_HOST: "localhost" }, reason: /ROOT_HOST/ },
    { image: "mysql:5.7", reason: /no clone plugin/ },
    { image: "postgres:9.6", reason: /PostgreSQL 9/ },
    { image: "postgres", command: ["-c", "wal_level=minimal"], reason: /wal_level/ },
    { image: "bitnami/postgresql", reason: /not the official one/ },
    { image: "mongo:7", reason: /may be corrupt/ },
  ];
  for (const { reason, ...fields } of rows) {
    const backup = backupOf(fields);
    assert(backup && "reason" in backup, reason.source);
    assertMatch(backup.reason, reason);
  }
});

Deno.test("a service that keeps no database server in a volume needs no backup command", () => {
  const rows: Partial<BackupSubject>[] = [
    { image: "redis:7" },
    { image: "postgres", volumes: ["/dumps"] },
    { image: "postgres", command: ["sh", "-c", "pg_dump -h postgres -U postgres >/dumps/all"] },
    { config: { ...EXTENDS_POSTGRES, entrypoint: ["/dump-daily"] } },
  ];
  for (const fields of rows) assertEquals(backupOf(fields), undefined);
});
