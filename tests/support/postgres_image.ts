/** An image like the official PostgreSQL one, made of this machine's PostgreSQL and BusyBox. */
import { globSync } from "node:fs";
import { busyboxLayer, layer, type TestImage } from "./images.ts";

const ENTRYPOINT = `#!/bin/sh -e
if [ "$1" = postgres ] && [ ! -e "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  initdb -U "\${POSTGRES_USER-postgres}" -A trust --pwfile /tmp/password -E UTF8 --locale C
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  [ -z "$POSTGRES_DB" ] || echo "CREATE DATABASE $POSTGRES_DB" | postgres --single postgres
fi
exec "$@"
`;

/** The newest major version that is installed, or 0. */
export const POSTGRES_MAJOR: number = Math.max(
  0,
  ...globSync("/usr/lib/postgresql/*/bin/initdb").map((path) => Number(path.split("/")[4])),
);

/** It has about 80 MB. It runs no init scripts, and has no locale but `C`. */
export function postgresImage(): TestImage {
  const home = `/usr/lib/postgresql/${POSTGRES_MAJOR}`;
  const programs = globSync([
    `${home}/bin/{initdb,pg_dump,pg_dumpall,pg_isready,postgres,psql}`,
    `${home}/lib/{citext,dict_snowball,pg_stat_statements,pgcrypto,plpgsql}.so`,
  ]);
  const { stdout } = new Deno.Command("ldd", { args: programs }).outputSync();
  const libraries = new TextDecoder().decode(stdout).match(/\/\S+(?= \(0x)/g) ?? [];
  const shared = globSync(`/usr/share/postgresql/${POSTGRES_MAJOR}/**`)
    .filter((path) => !path.includes("/man/") && isFile(path));
  const paths = new Set([...programs, ...libraries, ...shared, "/usr/share/zoneinfo/UTC"]);
  const top = layer([
    ...[...paths].map((path) => (
      { path: path.slice(1), contents: Deno.readFileSync(path), mode: 0o755 }
    )),
    { path: "bin/docker-entrypoint.sh", contents: ENTRYPOINT },
    { path: "var/lib/postgresql/data/", uid: 33, mode: 0o700 },
    { path: "var/run/postgresql/", mode: 0o1777 },
  ]);
  return {
    layers: [busyboxLayer(), top],
    config: {
      Env: [
        `PATH=/bin:${home}/bin`,
        `PG_MAJOR=${POSTGRES_MAJOR}`,
        "PGDATA=/var/lib/postgresql/data",
      ],
      Entrypoint: ["docker-entrypoint.sh"],
      Cmd: ["postgres"],
      User: "www",
      ExposedPorts: { "5432/tcp": {} },
      Volumes: { "/var/lib/postgresql/data": {} },
      StopSignal: "SIGINT",
    },
  };
}

/** Debian has links to dictionaries that may not be installed. */
function isFile(path: string): boolean {
  return Deno.lstatSync(path).isFile || path.endsWith(".sample");
}
