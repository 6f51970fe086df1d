/** The images that the Compose proof needs besides those of `images/catalog.ts`. */
import { layer, type TestImage } from "../../support/images.ts";
import { PATH } from "../images/catalog.ts";
import { debianWith } from "../images/layers.ts";

const START_MARIADB = `#!/bin/sh -eu
[ -d /var/lib/mysql/mysql ] || mariadb-install-db --skip-test-db
cat >/dev/shm/init.sql <<SQL
CREATE DATABASE IF NOT EXISTS $MARIADB_DATABASE;
GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$(cat "$MARIADB_ROOT_PASSWORD_FILE")';
SQL
exec "$@" --init-file=/dev/shm/init.sql
`;

const MARIADB_SETTINGS = `[mariadbd]
datadir = /var/lib/mysql
innodb-log-file-size = 8M
skip-name-resolve
`;

/** The program `notes.py`, which answers requests for `/` with `version`. */
export function notes(version: string): TestImage {
  const contents = Deno.readFileSync(new URL("notes.py", import.meta.url));
  return {
    layers: [...debianWith("python"), layer([{ path: "app/notes.py", contents }])],
    config: {
      Env: [PATH, `VERSION=${version}`],
      Entrypoint: ["/app/notes.py"],
      Cmd: ["migrate", "serve"],
      ExposedPorts: { "8000/tcp": {} },
    },
  };
}

export function mariadb(): TestImage {
  const topLayer = layer([
    { path: "start", contents: START_MARIADB },
    { path: "etc/mysql/conf.d/server.cnf", contents: MARIADB_SETTINGS },
  ]);
  return {
    layers: [...debianWith("mariadb"), topLayer],
    config: {
      Env: [PATH],
      Entrypoint: ["/start"],
      Cmd: ["mariadbd"],
      ExposedPorts: { "3306/tcp": {} },
      Volumes: { "/var/lib/mysql": {} },
    },
  };
}

export function redis(): TestImage {
  return {
    layers: [...debianWith("redis"), layer([{ path: "data/" }])],
    config: {
      Env: [PATH],
      // The official image is compiled with this default.
      Cmd: ["redis-server", "--protected-mode", "no"],
      WorkingDir: "/data",
      ExposedPorts: { "6379/tcp": {} },
      Volumes: { "/data": {} },
    },
  };
}
