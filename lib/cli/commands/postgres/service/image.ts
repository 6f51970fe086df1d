/** Reads a service's variables and command as the official PostgreSQL image does. It is pure. */
import type { PostgresService, ServiceRefusal } from "./model.ts";

/** What the variables and the command say. */
export interface ImageSettings
  extends
    Pick<PostgresService, "user" | "password" | "database" | "encoding" | "locale" | "settings"> {
  /** Where the container listens. */
  readonly port: number;
  /** What cannot work on a replicated server. */
  readonly refusals: readonly ServiceRefusal[];
}

/** PostgreSQL silently truncates a longer name. */
const NAME_BYTES = 63;
/** The settings that the short options of `postgres` stand for. */
const SHORT_OPTIONS: Readonly<Record<string, string>> = {
  B: "shared_buffers",
  D: "data_directory",
  h: "listen_addresses",
  k: "unix_socket_directories",
  N: "max_connections",
  p: "port",
  S: "work_mem",
};
/** Matches `NAME=VALUE` if it concerns only the container, or says what holds anyway. */
const IGNORED = new RegExp(
  "^((listen_addresses|port|cluster_name|data_directory|external_pid_file|unix_socket_\\w+" +
    "|password_encryption|dynamic_shared_memory_type|logging_collector|ssl_\\w+" +
    "|log_(destination|directory|filename))=.*|lc_\\w+=en_US.*" +
    "|(fsync|full_page_writes|hot_standby|wal_log_hints|synchronous_commit)=(on|true|yes|1)" +
    "|(ssl|default_transaction_read_only)=(off|false|no|0))$",
  "i",
);
/** Each pattern matches `NAME=VALUE`. They cover `FIXED` in `setting_rules.py`. */
const REFUSED: readonly { readonly pattern: RegExp; readonly reason: string }[] = [
  {
    pattern:
      /^(fsync|full_page_writes)=|^data_sync_retry=(?!off$)|^synchronous_commit=(?!remote_apply$)/,
    reason: "would let the server lose commits",
  },
  {
    pattern: /^ssl/,
    reason: "cannot work: the server has no TLS, and Muster encrypts its traffic",
  },
  {
    pattern: /^((config|hba|ident|promote_trigger)_file|include\w*|krb_server_keyfile)=/,
    reason: "names a file that only the container has",
  },
  {
    pattern:
      /^(\w+_library_path=|extension_control_path=|(\w+_libraries|jit_provider)=.*(?<!\$libdir)\/)/,
    reason: "would load code from a path on the host: give only a library's name",
  },
  {
    pattern: /^(archive_|restore_command=)/,
    reason: "would replace the WAL archive that Muster's backups use",
  },
  {
    pattern: /^(primary|recovery|synchronous_standby_names=|hot_standby=|wal_log_hints=)/,
    reason: "would break replication or failover",
  },
  {
    pattern: /^(wal_level=minimal|max_(wal_senders|replication_slots)=[0-2])$/i,
    reason: "would break replication",
  },
  { pattern: /^default_transaction_read_only=/, reason: "would keep the server from being set up" },
];
/** The options of `initdb` that decide the encoding and the order of text. */
const LOCALE_OPTION = /^(E|encoding|locale|lc-collate|lc-ctype|(icu|builtin)-locale)$/;
/** Those that make no difference to clients. */
const IGNORED_OPTION =
  /^([AkNX]|auth.*|(no-)?data-checksums|no-sync|waldir|locale-provider|lc-(messages|monetary|numeric|time))$/;

/** Reads the variables and the command of a service. Without a command, give an empty array. */
export function readService(
  env: Readonly<Record<string, string>>,
  command: readonly string[],
): ImageSettings {
  const refusals: ServiceRefusal[] = [];
  const login = readLogin(env, refusals);
  const locale = readLocale(env, refusals);
  const given = readCommand(command, refusals);
  const settings: Record<string, string> = {};
  // The container's `TZ` becomes the server's time zone.
  for (const [name, value] of Object.entries({ timezone: env["TZ"] ?? "", ...given })) {
    const assignment = `${name}=${value}`;
    if (value === "" || IGNORED.test(assignment)) continue;
    const refused = REFUSED.find(({ pattern }) => pattern.test(assignment));
    if (refused === undefined) settings[name] = value;
    else refusals.push({ kind: "setting", name, reason: refused.reason });
  }
  const port = Number(given["port"] || env["PGPORT"] || 5432);
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    refusals.push({ kind: "setting", name: "port", reason: "is not a port's number" });
  }
  return { ...login, ...locale, settings, port, refusals };
}

function readLogin(
  env: Readonly<Record<string, string>>,
  refusals: ServiceRefusal[],
): Pick<PostgresService, "user" | "password" | "database"> {
  const refuseVariable = (name: string, reason: string) =>
    refusals.push({ kind: "variable", name, reason });
  const user = env["POSTGRES_USER"] || "postgres";
  const database = env["POSTGRES_DB"] || user;
  const password = env["POSTGRES_PASSWORD"] ?? "";
  if (!isUsableName(user) || /^(pg_|public$|none$)/.test(user)) {
    refuseVariable("POSTGRES_USER", `is reserved, or has more than ${NAME_BYTES} bytes`);
  }
  if (env["POSTGRES_DB"] && (!isUsableName(database) || /^template[01]$/.test(database))) {
    refuseVariable("POSTGRES_DB", `is reserved, or has more than ${NAME_BYTES} bytes`);
  }
  for (const name of Object.keys(env).filter((each) => /^POSTGRES_\w+_FILE$/.test(each))) {
    refuseVariable(name, "names a file that only the container has");
  }
  const method = env["POSTGRES_HOST_AUTH_METHOD"] || "md5";
  if (!["md5", "password", "scram-sha-256"].includes(method)) {
    const advice = "remove it, and give the clients POSTGRES_PASSWORD";
    refuseVariable(
      "POSTGRES_HOST_AUTH_METHOD",
      `cannot be ${method} on the host's network: ${advice}`,
    );
  } else if (password === "" && env["POSTGRES_PASSWORD_FILE"] === undefined) {
    refuseVariable("POSTGRES_PASSWORD", "is missing");
  }
  return { user, password, database };
}

function isUsableName(name: string): boolean {
  return new TextEncoder().encode(name).length <= NAME_BYTES && !name.startsWith("muster.");
}

function readLocale(
  env: Readonly<Record<string, string>>,
  refusals: ServiceRefusal[],
): Pick<PostgresService, "encoding" | "locale"> {
  const options: Record<string, string> = {};
  const text = (env["POSTGRES_INITDB_ARGS"] ?? "").replaceAll(/["']/g, "");
  const option = /(?:--([\w-]+)|-(\w))(?:=|\s*)([^\s-]\S*)?|\S+/g;
  for (const [whole, long, short, value = ""] of text.matchAll(option)) {
    const name = long ?? short ?? "";
    if (LOCALE_OPTION.test(name)) options[name] = value;
    else if (name === "no-locale") options["locale"] = "C";
    else if (!IGNORED_OPTION.test(name)) {
      const reason = "in POSTGRES_INITDB_ARGS is not supported";
      refusals.push({ kind: "argument", name: whole.split(/[=\s]/)[0] ?? "", reason });
    }
  }
  const localeFor = (category: string, variable: string): string =>
    options[category] || options["locale"] || env["LC_ALL"] || env[variable] || env["LANG"] ||
    "en_US.utf8";
  const order = options["icu-locale"] || options["builtin-locale"] ||
    localeFor("lc-collate", "LC_COLLATE");
  const isPlain = (locale: string): boolean => locale === "C" || locale === "POSIX";
  const hasPlainCharacters = isPlain(localeFor("lc-ctype", "LC_CTYPE"));
  return {
    encoding: options["encoding"] || options["E"] || "UTF8",
    locale: isPlain(order) && !hasPlainCharacters ? "C.UTF-8" : order,
  };
}

/** Returns the settings. As in PostgreSQL, the last value of each wins. */
function readCommand(
  command: readonly string[],
  refusals: ServiceRefusal[],
): Record<string, string> {
  const words = [...command];
  if (/(^|\/)docker-entrypoint\.sh$/.test(words[0] ?? "")) words.shift();
  if (/(^|\/)postgres$/.test(words[0] ?? "")) words.shift();
  const settings: Record<string, string> = {};
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    // -i turns on TCP, which is on anyway.
    if (word === "-i") continue;
    const [, letter = "", attached] = /^-(.)(.*)$/s.exec(word) ?? [];
    const argument = attached || words.shift() || "";
    const short = SHORT_OPTIONS[letter];
    const assignment = short === undefined ? argument : `${short}=${argument}`;
    const [, name, value] = /^\s*([a-z][\w.-]*)=(.*)$/i.exec(assignment) ?? [];
    if (name === undefined || value === undefined || !(short || letter === "c" || letter === "-")) {
      // What follows the first word may be a script, with a password.
      const reason = "is not supported in the command: give only postgres and -c NAME=VALUE";
      refusals.push({ kind: "argument", name: word.split(/[=\s]/)[0] ?? "", reason });
      break;
    }
    settings[name.toLowerCase().replaceAll("-", "_")] = value;
  }
  return settings;
}
