/** An application before its move: a project on the laptop, and the server that has its data. */
import type { Project } from "../real_apps/application.ts";
import { typeOn } from "../support/host_nodes.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";

/** Where Debian 12 installs PostgreSQL. */
export const DEBIAN_POSTGRES = "/usr/lib/postgresql/15";

/** Creates a project's directory, with these files. */
export function projectOn(
  laptop: IsolatedHost,
  name: string,
  files: Record<string, string>,
): Project {
  laptop.write(name, files);
  return {
    directory: `${laptop.disk}/home/${name}`,
    type: (command) => typeOn(laptop, `cd ${name}\n${command}`),
  };
}

/**
 * Starts a new server, runs commands that fill `$DATABASE_URL`, and dumps that database. As at a
 * hosting provider, its name and its roles differ from those at the destination.
 *
 * @param prefix the installation of PostgreSQL that serves and dumps it.
 * @returns the dump's path on the laptop.
 */
export async function dumpAfter(
  project: Project,
  prefix: string,
  commands: string,
): Promise<string> {
  const dump = `~/${crypto.randomUUID()}.dump`;
  const control = "unshare --map-user=daemon --map-group=daemon pg_ctl --silent";
  await project.type(`export PATH=${prefix}/bin:$PATH PGDATA=$(mktemp -d)
    export DATABASE_URL=postgresql://u4f2@127.0.0.1/d9c1
    ${control} initdb -o '-U u4f2 -A trust -E UTF8 --locale C.UTF-8 --no-sync'
    ${control} start -l $PGDATA/log -o '-F --unix_socket_directories='
    trap '${control} stop' EXIT
    createdb -h 127.0.0.1 -U u4f2 d9c1
    ${commands}
    psql $DATABASE_URL -c 'CREATE ROLE analyst'
    psql $DATABASE_URL -c 'GRANT SELECT ON ALL TABLES IN SCHEMA public TO analyst'
    pg_dump --format custom --file ${dump} $DATABASE_URL`);
  return dump;
}
