/**
 * The application of the standby proof: MariaDB, Redis and `writer.py`, in a sandbox each. In an
 * image, `init.py` starts them as different users instead. With `--wait`, `web.py` takes the place
 * of the two servers, and the writer is like a job, whose writes no response acknowledges.
 */
import { GATES_IN_IMAGE } from "./image.ts";

export const APP = "ledger";
/** Only `notes` is backed up and restored, so the stores in the others stay comparable. */
export const VOLUMES = ["databases", "files", "notes"] as const;
/** Long enough to inject a fault during a pause, on a busy machine. */
export const PAUSE_MS = 5_000;
/** The least that is allowed. */
export const AFTER_MS = 20_000;
/** The public port of the web program. */
export const PORT = 7000;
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
  ["init.py", "stores.py", "web.py", "writer.py"]
    .map((name) => [name, Deno.readTextFileSync(new URL(name, import.meta.url))]),
);

/** Where the laptop has the application's image, and the hosts its gates. */
export interface ImagePaths {
  readonly archive: string;
  readonly gates: string;
}

/** What differs between the releases of the application. */
export interface Release {
  /** Its writer refuses volumes that have not been migrated to this. */
  readonly schema: number;
  readonly migrates: boolean;
  readonly image: ImagePaths | undefined;
  /** Set if it has the web program: whether responses wait for the standby. */
  readonly wait: boolean | undefined;
  readonly pauseMs: number | undefined;
}

/** The files of a release. */
export function releaseFiles(release: Release): Record<string, string> {
  const { schema, migrates, image, wait, pauseMs } = release;
  const daemon = { protocol: "none", replace: "stop-first", minHealthyMs: 0 };
  const parent = image ? "/app/" : "";
  const hasServers = wait === undefined;
  const python = (script: string) => ({ ...daemon, command: ["/usr/bin/python3", "-B", script] });
  const http = { port: PORT };
  const services = {
    name: APP,
    // On a busy machine, a third of `maxLossMs` is the time between rounds.
    standby: { afterMs: AFTER_MS, pauseMs, wait, ...!wait && { maxLossMs: 60_000 } },
    env: { SCHEMA: String(schema), BUILD: crypto.randomUUID(), ...hasServers && { SERVERS: "1" } },
    ...migrates && { migrate: MIGRATE },
    volumes: {
      databases: { path: `${parent}databases`, backup: false },
      files: { path: `${parent}files`, backup: false },
      notes: { path: `${parent}notes` },
    },
    programs: {
      ...hasServers
        ? { mariadb: { ...daemon, command: MARIADB }, redis: { ...daemon, command: REDIS } }
        : { web: { ...python("web.py"), http } },
      writer: python("writer.py"),
    },
  };
  const inImage = image && {
    image: { archive: image.archive },
    users: "image",
    literalEnv: ["MARIADB"],
    env: { ...services.env, MARIADB, REDIS, BIND: "0.0.0.0" },
    ...migrates && { migrate: ["sh", "-c", `${SET_OWNERS}\n${MIGRATE}`] },
    volumes: { ...services.volumes, gates: { path: GATES_IN_IMAGE, source: image.gates } },
    programs: { init: { ...python("init.py"), ...!hasServers && { http, listen: 8000 } } },
  };
  return { "services.json": JSON.stringify({ ...services, ...inImage }), ...SCRIPTS };
}
