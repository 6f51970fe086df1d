import { assert, assertEquals, assertMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import {
  type BackupSubject,
  databaseOf,
} from "../../../../lib/cli/projects/convert/database_backups.ts";
import type { ImageConfig } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { testRows, volume } from "./examples.ts";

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

const EXTENDS_VALKEY: ImageConfig = {
  ...EXTENDS_POSTGRES,
  entrypoint: ["tini", "--", "docker-entrypoint.sh"],
  cmd: ["valkey-server"],
  env: { VALKEY_VERSION: "8.1.0" },
  ports: [6379],
};

const WITH_PASSWORD = ["valkey-server", "--requirepass", "secret"];

function backupOf(fields: Partial<BackupSubject>): ReturnType<typeof databaseOf> {
  const volumes = [PG, MYSQL];
  return databaseOf({ environment: {}, command: [], volumes, ...fields });
}

Deno.test("a database is found with its port, volume and data directory", () => {
  const rows: (Partial<BackupSubject> & { expected: string })[] = [
    { image: "postgres:16", volumes: [`${PG}/data`], expected: `5432 ${PG}/data ${PG}/data` },
    { image: "docker.io/library/postgres:18-alpine", expected: `5432 ${PG} ${PG}/18/docker` },
    { image: "pgvector/pgvector:0.8.1-pg18", expected: `5432 ${PG} ${PG}/18/docker` },
    { config: EXTENDS_POSTGRES, expected: `5432 ${PG} ${PG}/18/docker` },
    {
      config: {
        ...EXTENDS_POSTGRES,
        entrypoint: ["/usr/local/bin/immich-docker-entrypoint.sh"],
        cmd: ["postgres", "-c", "config_file=/etc/postgresql/postgresql.conf"],
        env: { PG_MAJOR: "14" },
      },
      expected: `5432 ${PG} ${PG}/data`,
    },
    { config: EXTENDS_VALKEY, volumes: ["/data"], expected: "6379 /data /data" },
    {
      config: { ...EXTENDS_VALKEY, cmd: WITH_PASSWORD },
      environment: { REDISCLI_AUTH: "secret" },
      volumes: ["/data"],
      expected: "6379 /data /data",
    },
    {
      image: "redis",
      command: ["--save", "", "--appendonly", "yes"],
      volumes: ["/data"],
      expected: "6379 /data /data",
    },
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
    assert(backup && "backup" in backup, expected);
    assertEquals(`${backup.port} ${backup.path} ${backup.directory}`, expected);
  }
});

Deno.test("a database that gets no backup command gets the reason", () => {
  const rows: (Partial<BackupSubject> & { reason: RegExp })[] = [
    {
      image: "mariadb",
      environment: { MARIADB_RANDOM_ROOT_PASSWORD: "1" },
      command: ["--init-file=/init.sql"],
      reason: /--init-file/,
    },
    { image: "mysql:5.7", reason: /no clone plugin/ },
    { image: "postgres:9.6", reason: /PostgreSQL 9/ },
    { image: "postgres", command: ["-c", "wal_level=minimal"], reason: /wal_level/ },
    { image: "bitnami/postgresql", reason: /not extend the official one/ },
    { image: "mongo:7", reason: /pause it to copy its files/ },
  ];
  for (const { reason, ...fields } of rows) {
    const backup = backupOf(fields);
    assert(backup && "reason" in backup, reason.source);
    assertMatch(backup.reason, reason);
  }
});

Deno.test("a service that keeps no database server in a volume needs no backup command", () => {
  const rows: Partial<BackupSubject>[] = [
    { image: "redis:7", volumes: ["/data"], command: ["--aclfile", "/etc/users.acl"] },
    { image: "redis:7", volumes: ["/data"], command: ["--save", "", "--appendonly", "no"] },
    { image: "redis:7", volumes: ["/data"], command: ["sh", "-c", 'redis-server --save ""'] },
    { config: { ...EXTENDS_VALKEY, cmd: WITH_PASSWORD }, volumes: ["/data"] },
    { config: { ...EXTENDS_VALKEY, entrypoint: WITH_PASSWORD, cmd: [] }, volumes: ["/data"] },
    { config: { ...EXTENDS_POSTGRES, cmd: ["node", "server.js"] } },
    { config: { ...EXTENDS_POSTGRES, cmd: [], ports: [3000] } },
    { image: "postgres", volumes: ["/dumps"] },
    { image: "postgres", command: ["sh", "-c", "pg_dump -h postgres -U postgres >/dumps/all"] },
    { config: { ...EXTENDS_POSTGRES, entrypoint: ["/dump-daily"] } },
  ];
  for (const fields of rows) assertEquals(backupOf(fields), undefined);
});

const RANDOM_ROOT = {
  image: "mysql:8",
  environment: { MYSQL_RANDOM_ROOT_PASSWORD: "1" },
  volumes: [volume("rows", MYSQL)],
};
const POSTGRES = { image: "postgres:17", volumes: [volume("rows", `${PG}/data`)] };
const REDIS = {
  image: "redis",
  command: ["--appendonly", "yes"],
  volumes: [volume("rows", "/data")],
};
const COMMAND_OF_0_8 = [
  "bash",
  "-ec",
  "SCRIPT",
  "backup",
  "db",
  "5432",
  `${PG}/data`,
  `${PG}/data`,
];

function deployedWith(backup?: string[]): Record<string, JsonObject> {
  return { "shop-db": { programs: { db: {} }, volumes: { rows: backup ? { backup } : {} } } };
}

testRows([
  {
    name: "a database with a random root password is backed up by name",
    services: { db: RANDOM_ROOT },
    fields: { "shop-db.volumes.rows": { path: MYSQL, backup: { database: "mysql" } } },
    noted: /^(?![^]*backup)/,
  },
  {
    name: "a new Redis is backed up by name",
    services: { db: REDIS },
    fields: { "shop-db.volumes.rows.backup": { database: "redis" } },
  },
  {
    name: "a database keeps the command that version 0.8.0 gave it",
    services: { db: POSTGRES },
    liveFiles: deployedWith(COMMAND_OF_0_8),
    fields: { "shop-db.volumes.rows": { path: `${PG}/data`, backup: COMMAND_OF_0_8 } },
  },
  {
    name: "a new port replaces that command",
    services: { db: { ...POSTGRES, environment: { PGPORT: "6000" }, expose: ["6000"] } },
    liveFiles: deployedWith(COMMAND_OF_0_8),
    fields: { "shop-db.volumes.rows.backup": { database: "postgres", port: 6000 } },
  },
  {
    name: "a deployed database without a backup gets the line to add, and no restart",
    services: { db: RANDOM_ROOT },
    liveFiles: deployedWith(),
    fields: { "shop-db.volumes.rows": { path: MYSQL } },
    noted: /will pause it.*\{rows: \{backup: \{database: mysql\}\}\}/,
  },
  {
    name: "x-muster names the database of a deployed service",
    services: { db: REDIS },
    options: { db: { volumes: { rows: { backup: { database: "redis" } } } } },
    liveFiles: deployedWith(),
    fields: { "shop-db.volumes.rows": { path: "/data", backup: { database: "redis" } } },
  },
  {
    name: "an unknown image of a known database is advised to name it",
    services: { db: { image: "percona", volumes: [volume("rows", MYSQL)] } },
    noted: /backup: \{database: mysql\}/,
  },
]);
