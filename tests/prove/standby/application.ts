/**
 * The application of the standby proof: MariaDB, Redis and `writer.py`, in a sandbox each. In an
 * image, `init.py` starts them as different users instead.
 */
import { GATES_IN_IMAGE } from "./image.ts";

export const APP = "ledger";
/** Only `notes` is backed up and restored, so the stores in the others stay comparable. */
export const VOLUMES = ["databases", "files", "notes"] as const;
/** Long enough to inject a fault during a pause, on a busy machine. */
export const PAUSE_MS = 5_000;
/** The note in the backup. */
export const FIRST_NOTE = "first";

const MARIADB = "mkdir -p databases/mariadb/ledger && exec /usr/sbin/mariadbd --no-defaults " +
  "--datadir=$PWD/databases/mariadb --socket=/tmp/socket --pid-file=/tmp/pid --tmpdir=/tmp " +
  "--bind-address=127.0.0.1 --skip-grant-tables --skip-name-resolve --innodb-log-file-size=4M " +
  "--innodb-buffer-pool-size=16M --innodb-data-file-path=ibdata1:6M:autoextend " +
  "--innodb-autoextend-increment=1 --innodb-stats-persistent=0 " +
  "--innodb-temp-data-file-path=ibtmp1:3M:autoextend";
const REDIS = "exec redis-server --bind 127.0.0.1 --dir databases --save '' --appendonly yes " +
  "--appendfsync always --auto-aof-rewrite-min-size 8kb";
const MIGRATE = `[ -e notes/note ] || printf ${FIRST_NOTE} > notes/note
  echo $SCHEMA > files/schema.new
  /usr/local/bin/gate migrate && sync -f files && mv files/schema.new files/schema && sync files`;
/** Only the first migration sets owners, so that `init.py` notices if a copy has lost them. */
const SET_OWNERS = `[ -e notes/note ] || {
  mkdir -m 700 databases/mariadb; chown 101:101 databases/mariadb
  chown 1000:101 databases; chown 1000:1000 files; chown 65535:1000 notes
  chmod 750 databases notes; chmod 2750 files
}`;

/** The application's Python files. */
export const SCRIPTS: Record<string, string> = Object.fromEntries(
  ["init.py", "stores.py", "writer.py"]
    .map((name) => [name, Deno.readTextFileSync(new URL(name, import.meta.url))]),
);

/** Where the laptop has the application's image, and the hosts its gates. */
export interface ImagePaths {
  readonly archive: string;
  readonly gates: string;
}

/** The files of a release. Its writer refuses volumes that have not been migrated to `schema`. */
export function releaseFiles(
  schema: number,
  migrates: boolean,
  image?: ImagePaths,
): Record<string, string> {
  const daemon = { protocol: "none", replace: "stop-first", minHealthyMs: 0 };
  const parent = image ? "/app/" : "";
  const services = {
    name: APP,
    // On a busy machine, a third of `maxLossMs` is the time between rounds.
    standby: { afterMs: 20_000, maxLossMs: 60_000, pauseMs: PAUSE_MS },
    env: { SCHEMA: String(schema), BUILD: crypto.randomUUID() },
    ...migrates && { migrate: MIGRATE },
    volumes: {
      databases: { path: `${parent}databases`, backup: false },
      files: { path: `${parent}files`, backup: false },
      notes: { path: `${parent}notes` },
    },
    programs: {
      mariadb: { ...daemon, command: MARIADB },
      redis: { ...daemon, command: REDIS },
      writer: { ...daemon, command: ["/usr/bin/python3", "-B", "writer.py"] },
    },
  };
  const inImage = image && {
    image: { archive: image.archive },
    users: "image",
    env: { ...services.env, MARIADB, REDIS },
    ...migrates && { migrate: ["sh", "-c", `${SET_OWNERS}\n${MIGRATE}`] },
    volumes: { ...services.volumes, gates: { path: GATES_IN_IMAGE, source: image.gates } },
    programs: { init: { ...daemon, command: ["/usr/bin/python3", "-B", "init.py"] } },
  };
  return { "services.json": JSON.stringify({ ...services, ...inImage }), ...SCRIPTS };
}
