/** Runs the backup scripts against real servers, and starts those on the results. */
import { assertEquals, assertRejects } from "@std/assert";
import { backupScript } from "../../../../lib/cli/projects/convert/backup_scripts/mod.ts";
import { DatabaseServer, MYSQLD, needing } from "../../../support/database_server.ts";
import { hasCommands } from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";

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

/** Backs up a server, and returns the directory in `folder` that has the result. */
async function backUp(
  { kind, port, directory }: DatabaseServer,
  folder: string,
  env: Record<string, string>,
): Promise<string> {
  const output = await Deno.makeTempDir({ dir: folder });
  const script = backupScript(kind === "mariadb" && MYSQLD ? "mysql" : kind);
  const args = ["127.0.0.1", String(port), directory, directory];
  await bash(script, args, { ...env, TMPDIR: folder, MUSTER_BACKUP_DIR: output });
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

Deno.test(
  "MariaDB or MySQL starts on its backup, taken while it ran or was stopped",
  {
    ignore: !(MYSQLD ? hasCommands("mysqld") : hasCommands("mariadb-backup", "mariadb-install-db")),
  },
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
    const script = backupScript("mariadb");
    await bash(script, args, env);
    assertEquals(Deno.readTextFileSync(`${output}/configured/table`), "row\n");

    const writer = 'cp() { command cp "$@"; echo row >>"$TABLE"; }\n';
    await assertRejects(() => bash(writer + script, args, env), Error, "files changed");
  }));
