/** The shop's images. They are small, because the guest takes minutes to unpack a Debian. */
import { busyboxLayer, layer, type TestImage } from "../../support/images.ts";
import { sh } from "../machines/shell.ts";

const PSQL = "/usr/lib/postgresql/17/bin/psql";

/** Like the official images, it starts as root, takes its volume, and switches to another user. */
const START = `#!/bin/sh -e
chown www:www /uploads
${PSQL} "$DATABASE_URL" -c 'CREATE TABLE IF NOT EXISTS notes (note text)'
exec httpd -f -u www:www -h /var/www
`;

/** Adds any note in the query. Lists each row with the owner of its file. */
const NOTES = `#!/bin/sh -e
sql() { ${PSQL} "$DATABASE_URL" -qAtc "$1"; }
if [ -n "$QUERY_STRING" ]; then
  touch "/uploads/$QUERY_STRING"
  sql "INSERT INTO notes VALUES ('$QUERY_STRING')"
fi
notes=$(sql 'SELECT note FROM notes ORDER BY note')
printf 'Content-Type: text/plain\\r\\n\\r\\n'
cd /uploads
for note in $notes; do stat -c %n:%U "$note"; done
`;

/** BusyBox's web server, with the `psql` of the Debian in `root`. */
export async function shop(root: string): Promise<TestImage> {
  const libraries = (await sh(`chroot ${root} ldd ${PSQL}`)).match(/(?<!\S)\/\S+/g) ?? [];
  const args = [root, "tar", "-ch", PSQL, ...libraries];
  const client = (await new Deno.Command("chroot", { args }).output()).stdout;
  const top = layer([
    { path: "start", contents: START },
    { path: "var/www/cgi-bin/notes", contents: NOTES },
  ]);
  return {
    layers: [busyboxLayer(), client, top],
    config: { Env: ["PATH=/bin"], Cmd: ["/start"], ExposedPorts: { "80/tcp": {} } },
    compression: "none",
  };
}

/** Only the configuration matters: a replicated service runs on the host's PostgreSQL. */
export function postgres(): TestImage {
  return {
    layers: [busyboxLayer()],
    config: {
      Env: ["PATH=/bin", "PG_MAJOR=17", "PGDATA=/var/lib/postgresql/data"],
      Entrypoint: ["docker-entrypoint.sh"],
      Cmd: ["postgres"],
      ExposedPorts: { "5432/tcp": {} },
      Volumes: { "/var/lib/postgresql/data": {} },
    },
  };
}
