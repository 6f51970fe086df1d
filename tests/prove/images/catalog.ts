/**
 * The container images of the images proof. They imitate Docker's official images: they expect to
 * start as root, run `chown`, switch users, write outside their volumes, and log through links to
 * `/dev/stdout`.
 *
 * @module
 */
import { layer, type TestImage } from "../../support/images.ts";
import { debianWith } from "./layers.ts";

export const PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

const START_POSTGRES = `#!/bin/bash
set -eu
if [ $UID = 0 ]; then
  chown -R postgres "$PGDATA"
  exec gosu postgres "$0" "$@"
fi
chmod 700 "$PGDATA"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  # This trusts the loopback address. Only other clients need the password.
  initdb -U "\${POSTGRES_USER-postgres}" -A trust --pwfile <(echo "$POSTGRES_PASSWORD")
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  [ -z "\${POSTGRES_DB-}" ] || echo "CREATE DATABASE $POSTGRES_DB" | postgres --single postgres
fi
exec "$@"
`;

const START_NGINX = `#!/bin/sh -e
envsubst </etc/nginx/site.template >/etc/nginx/sites-available/default
exec "$@"
`;

const START_APACHE = `#!/bin/sh -e
. /etc/apache2/envvars
install -d -o www-data "$APACHE_RUN_DIR" "$APACHE_LOCK_DIR"
exec apache2 -DFOREGROUND
`;

const RAILS_APPLICATION = `require "rails"
require "active_record/railtie"
require "action_controller/railtie"

class Visits < Rails::Application
  config.eager_load = false
  config.secret_key_base = "not a secret"
  routes.append { root "visits#create" }
end
Visits.initialize!

class Visit < ActiveRecord::Base; end
class VisitsController < ActionController::Base
  def create = render(plain: "visit #{Visit.create!.id} as #{Process.uid}")
end
`;

const START_RAILS = `#!/bin/bash -e
ruby -r ./application -e 'Visit.connection.create_table(:visits, if_not_exists: true)'
exec "$@"
`;

export function nodejs(major: 22 | 24): TestImage {
  return { layers: debianWith(`node${major}`), config: { Env: [PATH], Cmd: ["node"] } };
}

export function postgres(): TestImage {
  const topLayer = layer([{ path: "usr/local/bin/start", contents: START_POSTGRES }]);
  return {
    layers: [...debianWith("postgres"), topLayer],
    config: {
      Env: [`${PATH}:/usr/lib/postgresql/17/bin`, "PG_MAJOR=17", "PGDATA=/var/lib/postgresql/data"],
      Entrypoint: ["start"],
      Cmd: ["postgres"],
      ExposedPorts: { "5432/tcp": {} },
      Volumes: { "/var/lib/postgresql/data": {} },
      StopSignal: "SIGINT",
    },
  };
}

/** An nginx image that answers every request with `page`. */
export function nginx(page: string): TestImage {
  const topLayer = layer([
    { path: "start", contents: START_NGINX },
    { path: "etc/nginx/site.template", contents: 'server { listen 80; return 200 "$PAGE"; }' },
  ]);
  return {
    layers: [...debianWith("nginx"), topLayer],
    config: {
      Env: [PATH, `PAGE=${page}`],
      Entrypoint: ["/start"],
      Cmd: ["nginx", "-g", "daemon off;"],
      ExposedPorts: { "80/tcp": {} },
      StopSignal: "SIGQUIT",
    },
  };
}

export function php(): TestImage {
  const topLayer = layer([
    { path: "usr/local/bin/start", contents: START_APACHE },
    // A whiteout entry, which deletes the lower layer's `index.html`.
    { path: "var/www/html/.wh.index.html" },
    { path: "var/www/html/index.php", contents: '<?php session_start(); echo "PHP ", 6 * 7;' },
  ]);
  return {
    layers: [...debianWith("php"), topLayer],
    config: {
      Env: [PATH],
      Cmd: ["start"],
      WorkingDir: "/var/www/html",
      ExposedPorts: { "80/tcp": {} },
      StopSignal: "SIGWINCH",
    },
  };
}

/** A Rails image that counts visits in a SQLite database in `/rails/storage`. */
export function rails(): TestImage {
  const topLayer = layer([
    { path: "rails/application.rb", contents: RAILS_APPLICATION },
    { path: "rails/config.ru", contents: 'require "./application"\nrun Rails.application\n' },
    { path: "rails/bin/start", contents: START_RAILS },
    ...["log", "storage", "tmp"].map((name) => ({ path: `rails/${name}/`, uid: 1_001 })),
  ]);
  return {
    layers: [...debianWith("rails"), topLayer],
    config: {
      Env: [PATH, "RAILS_ENV=production", "DATABASE_URL=sqlite3:storage/visits.db"],
      User: "1001:1001",
      WorkingDir: "/rails",
      Entrypoint: ["/rails/bin/start"],
      Cmd: ["puma", "-p", "3000"],
      ExposedPorts: { "3000/tcp": {} },
    },
  };
}

/** `machines/notes.py`, with its file in `/storage`. Its front page is `version` and `$MOTTO`. */
export function notes(version: string): TestImage {
  const program = Deno.readTextFileSync(new URL("../machines/notes.py", import.meta.url));
  const topLayer = layer([
    { path: "notes.py", contents: program.replace("127.0.0.1", "0.0.0.0") },
    { path: "start", contents: `#!/bin/sh\nPAGE="${version} $MOTTO" exec python3 /notes.py\n` },
  ]);
  return {
    layers: [...debianWith("python"), topLayer],
    config: { Env: [PATH], Cmd: ["/start"], WorkingDir: "/", ExposedPorts: { "8000/tcp": {} } },
  };
}

/**
 * Like an image `FROM scratch`, it has only a static web server and its page: no shell, `/etc` or
 * `/tmp`.
 */
export function scratch(): TestImage {
  const onlyLayer = layer([
    { path: "httpd", contents: Deno.readFileSync("/bin/busybox"), mode: 0o755 },
    { path: "index.html", contents: "from scratch" },
  ]);
  const config = { Entrypoint: ["/httpd", "-f"], ExposedPorts: { "80/tcp": {} } };
  return { layers: [onlyLayer], config };
}
