/** Runs the backup scripts against real servers, and starts those on the results. */
import { assert, assertEquals, assertRejects } from "@std/assert";
import { backupScript } from "../../../../lib/hosting/apps/config/backup_scripts/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { convert, valueAt } from "../../../cli/projects/convert/examples.ts";
import { OFFICIAL, redisExample } from "../../../cli/projects/convert/redis_examples.ts";
import { DatabaseServer, MYSQLD, needing } from "../../../support/database_server.ts";
import { freePort } from "../../../support/free_ports.ts";
import { hasCommands } from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";
import { secondsUntil } from "../../../support/polling.ts";

const PASSWORD = `it's a "pass" #word`;

/** After the tables are copied, this `cp` changes one, and has the server recycle that WAL. */
const INTERFERING_CP = `#!/bin/sh -e
/bin/cp "$@"
[ "\${2##*/}" = base ] || exit 0
for round in 1 2 3; do
  psql -Xq "$ADMIN_URL" -c 'update counts set n = n + 1' -c 'select pg_switch_wal()' -c checkpoint
done`;

async function bash(script: string, args: string[], env?: Record<string, string>): Promise<void> {
  const options = { args: ["-ec", script, "bash", ...args], env: env ?? {} };
  const { success, stderr } = await new Deno.Command("bash", options).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
}

/** A named backup's command, and the variables of the server's program. */
function expand(
  database: string,
  { port, directory }: { port: number; directory: string },
  program: object = {},
): { command: string[]; env: Record<string, string> } {
  const { volumes, env: added } = readApplication({
    name: "db",
    image: "db",
    volumes: { data: { path: directory, backup: { database } } },
    programs: { db: { tcp: { port }, ...program } },
  });
  const env = { ...added, MUSTER_TCP_HOST: "127.0.0.1" };
  return { command: volumes?.["data"]?.backup as string[], env };
}

/** Backs up a server, and returns the directory in `folder` that has the result. */
async function backUp(
  server: { kind: string; port: number; directory: string },
  folder: string,
  variables: Record<string, string>,
  program?: object,
): Promise<string> {
  const output = await Deno.makeTempDir({ dir: folder });
  const { command, env } = expand(
    server.kind === "mariadb" ? "mysql" : server.kind,
    server,
    program,
  );
  await bash('"$@"', command, { ...env, ...variables, TMPDIR: folder, MUSTER_BACKUP_DIR: output });
  return output;
}

async function restore(server: DatabaseServer, backup: string): Promise<void> {
  await server.kill();
  await bash('chown -R --reference="$2" "$1"; rm -r "$2"; mv "$1" "$2"', [
    backup,
    server.directory,
  ]);
  await server.restart();
}

Deno.test(
  needing(["postgres"], "a PostgreSQL backup has the WAL of the writes during its copy"),
  () =>
    inFolder(async (folder) => {
      await using server = await DatabaseServer.start("postgres");
      const query = (text: string) => server.query(text, server.adminUrl);
      await query(`create user boss superuser password $$${PASSWORD}$$;
        create table counts as select 0 as n`);
      Deno.writeTextFileSync(`${folder}/cp`, INTERFERING_CP, { mode: 0o755 });
      Deno.writeTextFileSync(`${folder}/password`, `${PASSWORD}\n`);
      const env = {
        PATH: `${folder}:${Deno.env.get("PATH")}`,
        ADMIN_URL: server.adminUrl,
        POSTGRES_USER: "boss",
        POSTGRES_PASSWORD_FILE: `${folder}/password`,
      };
      const wrong = { POSTGRES_USER: "boss", POSTGRES_PASSWORD: "wrong" };
      await assertRejects(() => backUp(server, folder, wrong), Error, "authentication failed");

      const backup = await backUp(server, folder, env);
      await server.restart({ max_slot_wal_keep_size: "0" });
      await assertRejects(() => backUp(server, folder, env));
      await restore(server, backup);
      assertEquals(await query("select n from counts"), [{ n: 3 }]);
    }),
);

const NEEDS_MYSQL = {
  ignore: !(MYSQLD ? hasCommands("mysqld") : hasCommands("mariadb-backup", "mariadb-install-db")),
};

Deno.test(
  "MariaDB or MySQL starts on its backup, taken while it ran or was stopped",
  NEEDS_MYSQL,
  () =>
    inFolder(async (folder) => {
      await using server = await DatabaseServer.start("mariadb");
      await server.query("create table counts as select 1 as n");
      const backup = await backUp(server, folder, {});
      await server.query("update counts set n = 2");
      await restore(server, backup);
      await server.shutDown();
      await restore(server, await backUp(server, folder, {}));
      assertEquals(await server.query("select n from counts"), [{ n: 1 }]);
    }),
);

Deno.test("a plain copy fails if a server writes elsewhere in the volume", () =>
  inFolder(async (folder) => {
    const [volume, output] = [`${folder}/volume`, `${folder}/output`];
    const table = `${volume}/configured/table`;
    await bash('mkdir -p "$1/configured" "$2"; echo row >"$3"', [volume, output, table]);
    const args = ["127.0.0.1", "0", volume, volume];
    const env = { TMPDIR: folder, MUSTER_BACKUP_DIR: output, TABLE: table };
    const script = backupScript("mysql");
    await bash(script, args, env);
    assertEquals(Deno.readTextFileSync(`${output}/configured/table`), "row\n");

    const writer = 'cp() { command cp "$@"; echo row >>"$TABLE"; }\n';
    await assertRejects(() => bash(writer + script, args, env), Error, "files changed");
  }));

Deno.test(
  "MariaDB or MySQL with a random root password keeps its logins",
  NEEDS_MYSQL,
  () =>
    inFolder(async (folder) => {
      await using server = await DatabaseServer.start("mariadb");
      const { env } = expand("mysql", server, { env: { MYSQL_RANDOM_ROOT_PASSWORD: "yes" } });
      // Any Bash script can stand in for the entrypoint.
      await bash(":", [], { ...env, MYSQL_HOME: folder });
      const [, initFile = ""] = /init-file="(.*)"/.exec(Deno.readTextFileSync(`${folder}/my.cnf`))!;
      await server.restart({ init_file: initFile });
      await server.query("create table counts as select 1 as n");

      // Root's password is wrong, so only the new login can work.
      const backup = await backUp(server, folder, { MYSQL_ROOT_PASSWORD: "unknown" });
      await server.query("update counts set n = 2");
      await restore(server, backup);
      assertEquals(await server.query("select n from counts"), [{ n: 1 }]);
      // The restored server needs no init-file for the next backup.
      await backUp(server, folder, { MYSQL_ROOT_PASSWORD: "unknown" });
    }),
);

Deno.test(
  "the login's init-file returns if my.cnf has outlasted it",
  NEEDS_MYSQL,
  () =>
    inFolder(async (folder) => {
      const hidden = { env: { MYSQL_RANDOM_ROOT_PASSWORD: "yes" } };
      const { env } = expand("mysql", { port: 3306, directory: folder }, hidden);
      const start = () => bash(":", [], { ...env, MYSQL_HOME: folder });
      await start();
      Deno.removeSync(`${folder}/.muster-backup.sql`);
      await start();
      assert(Deno.statSync(`${folder}/.muster-backup.sql`).size > 0);
    }),
);

/** A Redis server, which ends when it is disposed. */
interface Redis extends AsyncDisposable {
  readonly kind: string;
  readonly port: number;
  readonly directory: string;
  ask(...words: string[]): Promise<string>;
  kill(): Promise<void>;
}

/** Starts Redis on loopback. `commandFor` gives the command that runs it with some flags. */
async function startRedis(
  directory: string,
  flags: string[],
  commandFor = (all: string[]) => ["redis-server", ...all],
): Promise<Redis> {
  const port = freePort();
  const settings = ["--bind", "127.0.0.1", "--port", `${port}`, "--repl-diskless-sync-delay", "0"];
  const [program = "", ...args] = commandFor([...settings, "--requirepass", PASSWORD, ...flags]);
  const child = new Deno.Command(program, { args, cwd: directory, stdout: "null" }).spawn();
  const ask = async (...words: string[]) => {
    const command = ["redis-cli", "-p", `${port}`, ...words];
    return (await outputOf(command, "/", { REDISCLI_AUTH: PASSWORD })).trim();
  };
  await secondsUntil("Redis answers", async () => await ask("ping").catch(String) === "PONG");
  let hasEnded = false;
  const end = async (signal: Deno.Signal) => {
    if (!hasEnded) child.kill(signal);
    hasEnded = true;
    await child.status;
  };
  const kill = () => end("SIGKILL");
  return { kind: "redis", port, directory, ask, kill, [Symbol.asyncDispose]: () => end("SIGTERM") };
}

const NEEDS_REDIS = { ignore: !hasCommands("redis-server", "redis-cli") };

for (const appendonly of ["no", "yes"]) {
  Deno.test(
    `Redis with appendonly ${appendonly} starts on its backup`,
    NEEDS_REDIS,
    () =>
      inFolder(async (folder) => {
        const flags = ["--appendonly", appendonly, "--dbfilename", "own.rdb"];
        const program = { command: ["--requirepass", PASSWORD] };
        const volume = await Deno.makeTempDir({ dir: folder });
        Deno.writeTextFileSync(`${volume}/users.acl`, "kept");
        const backups: string[] = [];
        {
          await using server = await startRedis(volume, flags);
          await server.ask("set", "answer", "42");
          backups.push(await backUp(server, folder, {}, program));
        }
        const stopped = { kind: "redis", port: freePort(), directory: volume };
        backups.push(await backUp(stopped, folder, {}, program));
        for (const backup of backups) {
          await using restored = await startRedis(backup, flags);
          assertEquals(await restored.ask("get", "answer"), "42");
          assertEquals(Deno.readTextFileSync(`${backup}/users.acl`), "kept");
        }
      }),
  );
}

Deno.test(
  "a backup of Redis finds its password, or fails",
  NEEDS_REDIS,
  () =>
    inFolder(async (folder) => {
      await using server = await startRedis(await Deno.makeTempDir({ dir: folder }), []);
      Deno.writeTextFileSync(`${folder}/key`, `${PASSWORD}\n`);
      Deno.writeTextFileSync(`${folder}/redis.conf`, `port 1\nrequirepass "${PASSWORD}"\n`);
      const script = 'redis-server --requirepass "$KEY" --save ""';
      const quoted = `redis-server --requirepass "${PASSWORD.replaceAll('"', '\\"')}"; exit`;
      const twice = `test -r ${folder}/redis.conf\nexec redis-server ${folder}/redis.conf\n`;
      const fromFile = `exec redis-server --requirepass "$(cat "$(echo ${folder})/key")"`;
      const rows: { command: string[]; env?: Record<string, string> }[] = [
        // Each script is searched at the deploy, and in the image if it is a secret.
        ...[script, quoted, twice, fromFile].flatMap((text) => [
          { command: ["sh", "-c", text], env: { KEY: PASSWORD } },
          { command: ["sh", "-c", 'eval "$SCRIPT"'], env: { KEY: PASSWORD, SCRIPT: text } },
        ]),
        { command: ["redis-server", `${folder}/redis.conf`] },
        {
          command: ["sh", "-c", 'eval "$SCRIPT"'],
          env: { SCRIPT: "start", REDIS_ARGS: `--include ${folder}/redis.conf` },
        },
        { command: ["start"], env: { REDIS_PASSWORD_FILE: `${folder}/key` } },
        { command: ["start"], env: { REDISCLI_AUTH: PASSWORD } },
      ];
      for (const { command, env = {} } of rows) {
        const backup = await backUp(server, folder, env, { command });
        assert(Deno.statSync(`${backup}/dump.rdb`).size > 0, command.join(" "));
      }
      // A Compose project stores the whole word as a secret.
      const hidden = { command: ["redis-server", "${WORD}"], substitute: ["WORD"] };
      const substituted = Object.entries(expand("redis", server, hidden).env).map((
        [name, value],
      ) => [name, value.replace("${WORD}", `--requirepass ${PASSWORD}`)]);
      await backUp(server, folder, Object.fromEntries(substituted), hidden);
      await backUp(server, folder, {}, { command: [`--requirepass "${PASSWORD}"`] });
      const wrong = () => backUp(server, folder, { REDIS_PASSWORD: "wrong" });
      await assertRejects(wrong, Error, "cannot log in");
      const elsewhere = { ...server, directory: await Deno.makeTempDir({ dir: folder }) };
      const misplaced = () => backUp(elsewhere, folder, { REDIS_PASSWORD: PASSWORD });
      await assertRejects(misplaced, Error, "is not in the volume");
      // The entrypoints split these variables into words, and expand nothing in them.
      await server.ask("config", "set", "requirepass", "pa$$word");
      await backUp(server, folder, { REDIS_ARGS: "--save 60 1 --requirepass pa$$word --port 1" });
      await backUp(server, folder, { VALKEY_EXTRA_FLAGS: "--requirepass pa$$word" });
    }),
);

/** Like the official image's entrypoint, it fails on a broken link. */
const ENTRYPOINT = ["sh", "-ec", 'stat -L -- * . >/dev/null; exec "$@"', "docker-entrypoint.sh"];

/** The program that a Compose project gives a Redis with a standby. */
function withStandby(command: string[]): { entrypoint: string[]; command: string[] } {
  const example = redisExample({
    service: { command },
    image: { ...OFFICIAL, entrypoint: ENTRYPOINT },
  });
  const { applications: [app] } = convert({ ...example, canStoreSecrets: false });
  const { entrypoint = [], command: words } = valueAt(app?.file, "programs.cache") as Record<
    string,
    string[]
  >;
  return { entrypoint, command: words ?? [] };
}

const STARTS = {
  plain: (flags: string[]) => ["redis-server", ...flags],
  own: (flags: string[]) => ["redis-server", ...flags, "--appendonly", "yes"],
  standby: (flags: string[]) => Object.values(withStandby(["redis-server", ...flags])).flat(),
  script: (flags: string[]) => {
    const script = `redis-server ${flags.slice(0, -1).join(" ")} "${
      PASSWORD.replaceAll('"', '\\"')
    }"\n`;
    return Object.values(withStandby(["sh", "-c", script])).flat();
  },
};

Deno.test(
  "Redis keeps every write as it gains and loses its standby's append-only file",
  NEEDS_REDIS,
  () =>
    inFolder(async (folder) => {
      const steps = [
        { event: "a new volume", start: STARTS.standby, end: "crash" },
        { event: "a failover", start: STARTS.standby, end: "stop" },
        { event: "the standby is removed", start: STARTS.plain, end: "stop" },
        { event: "it returns, beside an outdated log", start: STARTS.script, end: "crash" },
        { event: "another failover", start: STARTS.standby, end: "back up" },
        { event: "a restore", start: STARTS.standby, end: "back up" },
        { event: "a restore for an earlier release", start: STARTS.plain, end: "back up" },
        { event: "a restore for a later release", start: STARTS.standby, end: "crash" },
        { event: "the file turns the log on itself", start: STARTS.own, end: "crash" },
        { event: "that is rolled back", start: STARTS.standby, end: "stop" },
      ];
      let volume = await Deno.makeTempDir({ dir: folder });
      for (const [at, { event, start, end }] of steps.entries()) {
        await using server = await startRedis(volume, [], start);
        assertEquals(await server.ask("incr", "starts"), `${at + 1}`, event);
        if (end === "back up") {
          const program = withStandby(["redis-server", "--requirepass", PASSWORD]);
          volume = await backUp(server, folder, {}, program);
        }
        if (end !== "crash") continue;
        // The snapshot is newer than the log, but lacks the last write.
        await server.ask("decr", "starts");
        await server.ask("save");
        await server.ask("incr", "starts");
        if (start !== STARTS.own) await bash('touch -d tomorrow "$1"/*.rdb', [volume]);
        await server.kill();
      }
    }),
);

Deno.test(
  "Redis loses nothing if turning on its append-only file is interrupted",
  NEEDS_REDIS,
  () =>
    inFolder(async (folder) => {
      const original = await Deno.makeTempDir({ dir: folder });
      for (const start of [STARTS.standby, STARTS.plain]) {
        await using server = await startRedis(original, [], start);
        await server.ask("incr", "starts");
      }
      const { entrypoint: [, , script = "", ...args] } = withStandby([]);
      // Each of these tools counts its call, and the last call that is allowed ends the script.
      const tools = ["cp", "ln", "mv", "rm"].map((tool) =>
        `${tool}() { command ${tool} "$@"; [ $((calls -= 1)) -gt 0 ] || exit 9; }\n`
      ).join("");
      for (let calls = 1, isDone = false; !isDone; calls++) {
        const volume = `${folder}/${calls}`;
        await bash('cp -a "$1" "$2"', [original, volume]);
        const command = ["bash", "-c", `calls=${calls}\n${tools}${script}`, ...args, "true"];
        isDone = await outputOf(command, volume).then(() => true, () => false);
        await bash('cp -a "$1" "$1-earlier"', [volume]);
        await using retried = await startRedis(volume, [], STARTS.standby);
        await using rolledBack = await startRedis(`${volume}-earlier`, [], STARTS.plain);
        for (const server of [retried, rolledBack]) {
          assertEquals(await server.ask("get", "starts"), "2", `after ${calls} steps`);
        }
        assert(calls < 20 && (calls > 1 || !isDone));
      }
    }),
);
