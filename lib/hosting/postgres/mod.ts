/**
 * The application that `muster postgres` deploys: Python scripts that run Patroni and PostgreSQL on
 * each member with a copy. The commands themselves are in `lib/cli/commands/postgres`.
 *
 * | owns                                       | file                                     |
 * | ------------------------------------------ | ---------------------------------------- |
 * | a copy's program                           | `serve.py`, `patroni_main.py`            |
 * | its status endpoint, which the node polls  | `monitor.py`, `health.py`                |
 * | letting its clients finish before it stops | `clients.py`                             |
 * | creating, cloning and backing up its files | `files.py`                               |
 * | the settings that it starts with           | `configuration.py`                       |
 * | the defaults that each copy adds to them   | `setting_defaults.py`, `memory.py`       |
 * | the server side of `muster postgres`       | `admin.py`, `settings.py`                |
 * | applications' roles and databases          | `links/`                                 |
 * | importing, copying and dropping databases  | `loading/`                               |
 * | standing in for a Compose service          | `service/`                               |
 * | moving all of a Compose service's data     | `moving/`                                |
 * | archiving the WAL                          | `archive/`                               |
 * | recovering to a point in time              | `replay/`                                |
 * | sizes, connections and slow queries        | `usage/`                                 |
 * | checking and applying a new setting        | `setting_rules.py`, `setting_rollout.py` |
 * | switchovers, and who may be promoted       | `roles.py`                               |
 * | replication slots                          | `slots.py`                               |
 * | the packages that a host needs             | `requirements.py`                        |
 * | noticing that an update has replaced them  | `software.py`                            |
 * | paths, connections and Patroni's store     | `layout.py`, `sessions.py`, `store.py`   |
 *
 * @module
 */
import { type Application, LINK_KEY, POSTGRES_MARK, readApplication } from "../apps/config/mod.ts";
import { type Packed, packTexts } from "../apps/files/mod.ts";
import { MODULES as archive } from "./archive/mod.ts";
import { MODULES as links } from "./links/mod.ts";
import { MODULES as loading } from "./loading/mod.ts";
import { MODULES as moving, SURVEY_SCRIPT } from "./moving/mod.ts";
import { MODULES as replay } from "./replay/mod.ts";
import { MODULES as service } from "./service/mod.ts";
import { MODULES as usage } from "./usage/mod.ts";
import admin from "./admin.py" with { type: "text" };
import clients from "./clients.py" with { type: "text" };
import configuration from "./configuration.py" with { type: "text" };
import files from "./files.py" with { type: "text" };
import health from "./health.py" with { type: "text" };
import layout from "./layout.py" with { type: "text" };
import memory from "./memory.py" with { type: "text" };
import monitor from "./monitor.py" with { type: "text" };
import patroniMain from "./patroni_main.py" with { type: "text" };
import requirements from "./requirements.py" with { type: "text" };
import roles from "./roles.py" with { type: "text" };
import serve from "./serve.py" with { type: "text" };
import sessions from "./sessions.py" with { type: "text" };
import settingDefaults from "./setting_defaults.py" with { type: "text" };
import settingRollout from "./setting_rollout.py" with { type: "text" };
import settingRules from "./setting_rules.py" with { type: "text" };
import settings from "./settings.py" with { type: "text" };
import slots from "./slots.py" with { type: "text" };
import software from "./software.py" with { type: "text" };
import store from "./store.py" with { type: "text" };

/** What differs between databases. */
export interface TemplateOptions {
  /** The application's name. */
  readonly name: string;
  /** How many members keep the data. */
  readonly copies: number;
  /** Where clients reach the primary. */
  readonly port: number;
  /** The tags of the members that may have a copy. */
  readonly on: Readonly<Record<string, string>>;
  /** PostgreSQL's version, if the database is new. By default the newest that is installed. */
  readonly major?: number | undefined;
  /** The memory of the smallest eligible host. By default, that of the first copy's host. */
  readonly hostMegabytes?: number | undefined;
  /** Set if it stands in for a service of this Compose project. */
  readonly project?: string | undefined;
}

export { LINK_KEY, SURVEY_SCRIPT };

/** The command for the system's Python. Another one on the `PATH` would lack Patroni's packages. */
export const PYTHON: readonly string[] = ["/usr/bin/python3", "-B"];
/** How many consecutive ports a database reserves, starting at its client port. */
export const PORT_SPAN = 34;
/** The superuser of a service's server, and its database. No application's name has a dot. */
const SERVICE_SUPERUSER = "muster.admin";

const SCRIPTS = {
  admin,
  clients,
  configuration,
  files,
  health,
  layout,
  memory,
  monitor,
  patroni_main: patroniMain,
  requirements,
  roles,
  serve,
  sessions,
  setting_defaults: settingDefaults,
  setting_rollout: settingRollout,
  setting_rules: settingRules,
  settings,
  slots,
  software,
  store,
};
const PACKAGES = { archive, links, loading, moving, replay, service, usage };
const ARCHIVE = {
  path: "archive",
  flush: [...PYTHON, "admin.py", "archive", "flush"],
  replay: [...PYTHON, "-m", "replay.main"],
};
const NO_PYTHON = "Packages are missing: run muster machine upgrade --install " +
  "postgresql,patroni,python3-etcd";

/** The files of a database's release. */
export function packScripts(): Packed {
  const texts = Object.entries(SCRIPTS).map(([name, text]) => [`${name}.py`, text]);
  for (const [directory, modules] of Object.entries(PACKAGES)) {
    for (const [name, text] of Object.entries(modules)) {
      texts.push([`${directory}/${name}.py`, text]);
    }
  }
  return packTexts(Object.fromEntries(texts));
}

/** What a database's `services.json` would say. */
export function applicationOf(options: TemplateOptions): Application {
  const { name, copies, port, on, major, hostMegabytes, project } = options;
  // The base ports of PostgreSQL, Patroni's API and `monitor.py`. Copy N is at the base plus N.
  const each = { PORT: port + 8, API_PORT: port + 18, STATUS_PORT: port + 28 };
  return readApplication({
    name,
    ...project !== undefined && { project },
    secrets: [LINK_KEY],
    env: {
      ...POSTGRES_MARK,
      PGHOST: "$MUSTER_TCP_HOST",
      PGPORT: String(port),
      PGUSER: "postgres",
      PGPASSFILE: "data/pgpass",
      PATRONICTL_CONFIG_FILE: "data/patroni.json",
      EACH_PORT: String(each.PORT),
      EACH_API_PORT: String(each.API_PORT),
      EACH_STATUS_PORT: String(each.STATUS_PORT),
      ...major !== undefined && { POSTGRES_MAJOR: String(major) },
      ...hostMegabytes !== undefined && { POSTGRES_HOST_MEGABYTES: String(hostMegabytes) },
      ...project !== undefined &&
        { PGUSER: SERVICE_SUPERUSER, POSTGRES_SUPERUSER: SERVICE_SUPERUSER },
    },
    install: `test -x ${PYTHON[0]} || { echo '${NO_PYTHON}'; exit 1; }; ` +
      `${PYTHON.join(" ")} requirements.py`,
    volumes: {
      data: {
        path: "data",
        copies,
        backup: [...PYTHON, "admin.py", "backup"],
        archive: ARCHIVE,
      },
    },
    programs: {
      postgres: {
        command: [...PYTHON, "serve.py"],
        etcd: true,
        tcp: { port, each, primary: "http://127.0.0.1:$STATUS_PORT/" },
        on,
        minHealthyMs: 1_000,
        startTimeoutMs: 260_000,
        stopTimeoutMs: 120_000,
      },
    },
  });
}
