import { adviceFor, type Mistake, type SqlDialect } from "../../core/mod.ts";
import {
  isModeName,
  isTlsOption,
  keyOf,
  type Option,
  type TlsOptions,
  tlsOptionsOf,
} from "./tls_options.ts";

/** A database URL, checked and translated for its driver. */
export interface DatabaseUrl {
  readonly dialect: SqlDialect;
  /** The URL up to its options. */
  readonly base: string;
  /** The options that the driver reads, or sends to PostgreSQL as settings. */
  readonly options: ReadonlyMap<string, string>;
  readonly tls: TlsOptions;
  /** The labels of unknown options that have no effect. */
  readonly ignored: readonly string[];
  /** Parts of the URL that may be pieces of a password that was not percent-encoded. */
  readonly secrets: readonly string[];
}

const DIALECTS: ReadonlyMap<string, SqlDialect> = new Map([
  ["postgres", "postgres"],
  ["postgresql", "postgres"],
  ["mysql", "mysql"],
  ["mariadb", "mysql"],
]);

/** `a b=c` maps the key of `a` to `a`, and the key of `b` to `c`. */
function namesOf(list: string): ReadonlyMap<string, string> {
  return new Map(
    list.trim().split(/\s+/).map((entry) => {
      const [from = "", to = from] = entry.split("=");
      return [keyOf(from), to];
    }),
  );
}

/** The driver's name of each option that has an effect. */
const DRIVER_NAMES: Record<SqlDialect, ReadonlyMap<string, string>> = {
  postgres: namesOf(`
    user password host port dbname application_name schema currentSchema=schema prepare keep_alive
    channel_binding sslnegotiation require_auth target_session_attrs
    targetServerType=target_session_attrs`),
  mysql: namesOf(`
    user password password1 password2 password3 passwordSha1 allowPublicKeyRetrieval
    get-server-public-key=allowPublicKeyRetrieval serverPublicKey enableCleartextPlugin
    allowCleartextPasswords=enableCleartextPlugin insecureAuth socketPath socket=socketPath
    unix_socket=socketPath bigNumberStrings charset charsetNumber compress connectAttributes
    dateStrings debug decimalNumbers disableEval enableKeepAlive flags jsonStrings
    keepAliveInitialDelay maxAllowedPacket multipleStatements namedPlaceholders nestTables
    noBackslashEscapes pipelining rowsAsArray stringifyObjects timezone trace typeCast`),
};

/** Options that tune the pool, timeouts or value mapping of another client. */
const FOREIGN = new RegExp(`^(${
  `
  pool.* connectionlimit maxidle.* maxconnectionlifetime queuelimit waitforconnections
  (connect|socket|login|read|write|command|)timeout tcpkeepalive keepalives.*
  .*statementcache.* .*prepstmt.* preparethreshold defaultqueryexecmode binaryparameters
  fallbackapplicationname loadbalancehosts supa workaround rewritebatched.* stringtype
  parsetime loc interpolateparams multistatements allowmultiqueries useunicode
  characterencoding servertimezone uselegacydatetimecode zerodatetimebehavior autoreconnect
  reconnect supportbignumbers maxpreparedstatements serverversion`.trim().split(/\s+/).join("|")
})$`);

/** An unknown option with such a name may ask for security, so it is never ignored. */
const SECURITY = /ssl|tls|^gss|^krb|cert|cipher|encrypt|secur|verif|trust|keystore|publickey|auth/;
/** PostgreSQL's own settings that match it, and custom ones, which have a dot. */
const SECURITY_SETTINGS =
  /^(?!(.*\.)?(ssl|tls)\.).*\.|^(rowsecurity|passwordencryption|sessionauthorization|sslrenegotiationlimit)$/;

/** The variables of libpq that ask for security. Each is `PG` and the key of its option. */
const VARIABLES = `SSLMODE SSL REQUIRESSL SSLROOTCERT SSLCERT SSLKEY SSLCERTMODE SSLCRL SSLCRLDIR
  SSLNEGOTIATION SSLMINPROTOCOLVERSION SSLMAXPROTOCOLVERSION CHANNELBINDING GSSENCMODE REQUIREAUTH
  REQUIREPEER SERVICE`.split(/\s+/);

/** Why a URL is malformed, if an unencoded character is not the cause. */
const MISTAKES: readonly Mistake[] = [
  {
    pattern: /^(["']|psql |mysql |(export )?\w+=["']?[\w+:]+\/\/)/,
    advice: "give only the URL, without quotes, a command or a variable's name",
  },
  { pattern: /^[\w ]+=/, advice: "a connection string of keywords is not supported" },
  { pattern: /^\$|\$\{/, advice: "variables are not expanded, but env:NAME reads a whole URL" },
  {
    pattern: /^(?!(postgres|postgresql|mysql|mariadb):)/i,
    advice: "its scheme is missing or not supported",
  },
  { pattern: /^\w+:\/\/([^@/]*@)?\//, advice: "the host is missing" },
  { pattern: /@[\w.-]+:\d+,[^@]*$/, advice: "give only one host" },
  { pattern: /^(?!.*(@|[?&]user=))/, advice: "the user is missing" },
];

/** The dialect of a URL. @throws {TypeError} if it is malformed. */
export function dialectOf(url: string): SqlDialect {
  const parsed = URL.parse(url);
  const dialect = DIALECTS.get(parsed?.protocol.slice(0, -1) ?? "");
  if (
    dialect === undefined || !parsed?.hostname || /%(?![\da-f]{2})/i.test(url) ||
    !(parsed.username || parsed.searchParams.get("user"))
  ) {
    const advice = adviceFor(url, MISTAKES);
    throw new TypeError(
      "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE or mysql://…, with special " +
        "characters percent-encoded" + (advice ? `; ${advice}` : ""),
    );
  }
  // What follows would be dropped, and might ask for TLS.
  if (/[?&=@]/.test(parsed.hash) || /[&;].*=/.test(parsed.pathname)) {
    throw new TypeError('options start with "?", and special characters must be percent-encoded');
  }
  return dialect;
}

/**
 * Parses a URL as any common client or provider writes it.
 *
 * @throws {TypeError} if it asks for security that cannot be given. No value is ever quoted.
 */
export function parseDatabaseUrl(
  url: string,
  readVariable: (name: string) => string | undefined,
): DatabaseUrl {
  const dialect = dialectOf(url);
  const { protocol, hostname, search, searchParams, pathname } = new URL(url);
  const secrets = pathname.includes("@") ? pathname.slice(1).split("@") : [];
  let isDoubtful = search.includes("@");
  const given = [...searchParams].map(([name, value], index) => {
    const key = keyOf(name);
    const isSecret = !/^[\w.-]{1,64}$/.test(name) || (isDoubtful && !isKnown(dialect, key));
    if (isSecret) secrets.push(name);
    isDoubtful ||= /pass|pwd/.test(key);
    return { name, key, value, label: isSecret ? `option ${index + 1}` : `option "${name}"` };
  });
  const ambient = dialect === "postgres" ? variablesBeside(given, readVariable) : [];
  const options = new Map<string, string>();
  const ignored: string[] = [];
  for (const { name, key, value, label } of [...given, ...ambient]) {
    const driverName = DRIVER_NAMES[dialect].get(key);
    if (/[?;]\s*[\w-]*(ssl|tls)[\w-]*=/i.test(value) && !/pass/.test(key)) {
      throw new TypeError(`${label} must be followed by "&"`);
    } else if (driverName !== undefined) {
      const translated = driverValue(driverName, value, label);
      const isSecurity = isTlsOption(key) || SECURITY.test(key) || key.includes("cleartext");
      if (isSecurity && (options.get(driverName) ?? translated) !== translated) {
        throw new TypeError(`${label} contradicts an earlier option`);
      }
      options.set(driverName, translated);
    } else if (key === "channelbinding" && value !== "disable" && value !== "prefer") {
      throw new TypeError(`${label} is for PostgreSQL`);
    } else if (key === "pgbouncer") {
      if (dialect === "postgres" && value === "true") options.set("prepare", "false");
    } else if (isTlsOption(key) || FOREIGN.test(key)) continue;
    else if (asksForSecurity(key, value)) {
      throw new TypeError(
        `${label} is not supported: for TLS use sslmode, sslrootcert, sslcert and sslkey`,
      );
    } else if (dialect === "postgres") options.set(name, value);
    else ignored.push(label);
  }
  const tls = tlsOptionsOf(protocol.slice(0, -1), given, ambient);
  // The default of `psql` and `mysql`, which do not encrypt a Unix socket either.
  const isLocal = options.has("socketPath") || /^(\/|%2f)/i.test(options.get("host") ?? hostname);
  if (tls.mode === "unset") tls.mode = isLocal ? "disable" : "prefer";
  return { dialect, base: url.replace(/[?#].*/s, ""), options, tls, ignored, secrets };
}

function isKnown(dialect: SqlDialect, key: string): boolean {
  return isTlsOption(key) || DRIVER_NAMES[dialect].has(key);
}

function asksForSecurity(key: string, value: string): boolean {
  if (SECURITY_SETTINGS.test(key)) return false;
  return SECURITY.test(key) || isModeName(value) || /^(requirepeer|service)$/.test(key);
}

/** The variables that apply. As in libpq, an option of the URL overrides its variable. */
function variablesBeside(
  given: readonly Option[],
  readVariable: (name: string) => string | undefined,
): (Option & { name: string })[] {
  // A service file, which is not read, matters here only because it may set the mode.
  const topicOf = (key: string): string =>
    /^(ssl|requiressl|service)$/.test(key) ? "sslmode" : key.replace("sslca", "sslrootcert");
  const settled = new Set(
    given.filter(({ key }) => key !== "requiressl").map(({ key }) => topicOf(key)),
  );
  return VARIABLES.flatMap((suffix) => {
    const [name, key] = [`PG${suffix}`, keyOf(suffix)];
    const value = readVariable(name);
    if (!value || settled.has(topicOf(key))) return [];
    settled.add(topicOf(key));
    return [{ name, key, value, label: `the variable ${name}` }];
  });
}

/** A value as the driver spells it. */
function driverValue(name: string, value: string, label: string): string {
  switch (name) {
    case "channel_binding":
    case "sslnegotiation":
      return keyOf(value);
    case "target_session_attrs":
      return value === "any" ? "" : value.replace(/^master$/, "primary");
    case "charset":
      return value.replace(/,.*/, "");
    case "allowPublicKeyRetrieval":
    case "enableCleartextPlugin":
      if (/^(true|false|0|1)$/i.test(value)) return String(/true|1/i.test(value));
      throw new TypeError(`${label} supports only true, false`);
    case "flags":
      if (/(?<![-\w])SSL/i.test(value)) throw new TypeError(`${label} cannot set TLS: use sslmode`);
      return value;
    default:
      return value;
  }
}
