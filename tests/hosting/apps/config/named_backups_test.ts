import { assert, assertEquals, assertThrows } from "@std/assert";
import { type Application, readApplication } from "../../../../lib/hosting/apps/config/mod.ts";

const PRIVATE = { db: { tcp: { port: 15_000 } } };

function read(backup: unknown, fields: object = {}): Application {
  const volumes = { data: { path: "/data", backup } };
  return readApplication({ name: "shop", image: "db", volumes, programs: PRIVATE, ...fields });
}

function named(...ports: number[]): object {
  const programs = { web: {}, db: { ports } };
  return { project: "shop", names: { db: { program: "shop/db", ports } }, programs };
}

Deno.test("a named backup becomes a command that finds its server", () => {
  const rows = [
    { backup: { database: "postgres" }, args: ["postgres", "", "15000", "/data", ""] },
    {
      backup: { database: "mysql", directory: "/data/db/" },
      fields: named(33_060, 3306),
      args: ["mysql", "db", "3306", "/data", "/data/db"],
    },
    {
      backup: { database: "postgres", port: 6000 },
      fields: named(5432, 6000),
      args: ["postgres", "db", "6000", "/data", ""],
    },
  ];
  for (const { backup, fields, args } of rows) {
    const application = read(backup, fields);
    assertEquals((application.volumes?.["data"]?.backup as string[]).slice(3), args);
    assertEquals(application.volumes?.["data"]?.backupProgram, undefined);
    assertEquals(readApplication(application), application);
  }
  assertEquals(read("postgres").volumes, { data: { path: "/data", backup: "postgres" } });
});

Deno.test("a named backup gets its server's variables and user", () => {
  const rows = [
    { db: { ...PRIVATE.db, env: { POSTGRES_USER: "shop" } } },
    { db: { ...PRIVATE.db, envFile: "db.env" } },
    { db: { ...PRIVATE.db, user: "1000" }, web: {} },
  ];
  for (const programs of rows) {
    const { volumes } = read({ database: "postgres" }, { programs });
    assertEquals(volumes?.["data"]?.backupProgram, "db", JSON.stringify(programs));
  }
});

Deno.test("a named backup that cannot work is refused", () => {
  const two = { programs: { ...PRIVATE, other: { tcp: { port: 15_001 } } } };
  const rows = [
    { backup: {}, message: "backup.database is missing" },
    { backup: { database: "mariadb" }, message: '"postgres", "mysql" or "redis"' },
    { backup: { databse: "mysql" }, message: 'did you mean "database"' },
    { backup: { database: "mysql", directory: "/data/../x" }, message: "expected /data or a path" },
    { backup: { database: "redis", directory: "/data" }, message: "is not needed" },
    { backup: { database: "redis" }, fields: { programs: { db: {} } }, message: 'needs "tcp"' },
    { backup: { database: "redis" }, fields: named(1, 2), message: "backup.port is missing" },
    { backup: { database: "redis" }, fields: two, message: "backupProgram is missing" },
  ];
  for (const { backup, fields, message } of rows) {
    assertThrows(() => read(backup, fields), TypeError, message);
  }
});

Deno.test("MySQL gets a login for backups only if root's is not known", () => {
  const rows = [
    { fields: { env: { MYSQL_RANDOM_ROOT_PASSWORD: "no" } }, hasLogin: true },
    { fields: { secrets: ["MARIADB_ROOT_PASSWORD_HASH"] }, hasLogin: true },
    { fields: { env: { MYSQL_ROOT_HOST: "localhost" } }, hasLogin: true },
    { fields: { env: { MYSQL_ROOT_HOST: "%", MYSQL_RANDOM_ROOT_PASSWORD: "" } }, hasLogin: false },
    { fields: { secrets: ["MYSQL_ROOT_PASSWORD"] }, hasLogin: false },
  ];
  for (const { fields, hasLogin } of rows) {
    const application = read({ database: "mysql" }, fields);
    assertEquals("BASH_ENV" in (application.env ?? {}), hasLogin, JSON.stringify(fields));
  }
});

Deno.test("settings that keep MySQL from creating that login are refused by name", () => {
  const rows = [
    { env: { BASH_ENV: "/etc/profile" }, setting: "BASH_ENV" },
    { env: { MYSQL_HOME: "/config" }, setting: "MYSQL_HOME" },
    { command: ["--init-file", "/init.sql"], setting: "--init-file" },
    { command: "mysqld --defaults-file=/my.cnf", setting: "--defaults-file" },
  ];
  for (const { env, setting, ...program } of rows) {
    const programs = { db: { ...PRIVATE.db, ...program } };
    const readWith = (root: object) =>
      read({ database: "mysql" }, { programs, env: { ...env, ...root } });
    assertThrows(() => readWith({ MYSQL_RANDOM_ROOT_PASSWORD: "1" }), TypeError, setting);
    assert(readWith({ MYSQL_ROOT_PASSWORD: "known" }).volumes?.["data"]?.backup);
  }
});

Deno.test("the password of Redis is no argument of its backup", () => {
  const db = { ...PRIVATE.db, command: "redis-server --requirepass ${KEY}", substitute: ["KEY"] };
  const application = read({ database: "redis" }, { programs: { db } });
  assertEquals(application.env, { MUSTER_BACKUP_PASSWORD: "${KEY}" });
  assert(!JSON.stringify(application.volumes).includes("KEY}"));
});

Deno.test("a deploy finds where the command of Redis has its password", () => {
  const shell = (script: string) => ({ command: ["sh", "-c", script] });
  const rows: { db: object; flag?: string; conf?: string; variable?: string }[] = [
    { db: {} },
    { db: { command: "redis-server /etc/redis.conf --port 1" }, conf: "/etc/redis.conf" },
    {
      db: { command: ["redis-server", "/etc/${KEY}.conf"], substitute: ["KEY"], secrets: ["KEY"] },
    },
    { db: shell("cp a.conf b.conf\nredis-server b.conf\n"), conf: "b.conf" },
    { db: shell("redis-server --requirepass $A&& echo"), flag: "--requirepass $A" },
    {
      db: shell("x --requirepass a\nx --requirepass 'b c'\\ d\ne"),
      flag: "--requirepass 'b c'\\ d",
    },
    { db: shell('x --requirepass "$(cat "a b")$" -'), flag: '--requirepass "$(cat "a b")$"' },
    { db: shell('eval "$SCRIPT"'), variable: "SCRIPT" },
    { db: shell('eval "$(settings)"; redis-server') },
    // As an argument of the backup, this word would be replaced with the secret.
    { db: { command: ["sh", "-c", "x --requirepass ${A}", "--requirepass ${A}"] } },
  ];
  for (const { db, flag = "", conf = "", variable = "" } of rows) {
    const { volumes } = read({ database: "redis" }, { programs: { db: { ...PRIVATE.db, ...db } } });
    assertEquals((volumes?.["data"]?.backup as string[]).slice(7, 10), [flag, conf, variable]);
  }
});
