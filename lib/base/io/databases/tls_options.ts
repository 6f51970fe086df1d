/** How well a connection is protected, weakest first. */
const MODES = ["unset", "disable", "prefer", "require", "verify-ca", "verify-full"] as const;
type Mode = typeof MODES[number];
type TlsVersion = "TLSv1.2" | "TLSv1.3";

/** PEM text, or the path of a file with the option that named it. */
export type Pem = { readonly text: string } | { readonly path: string; readonly option: string };

/** What a URL asks of TLS. */
export interface TlsOptions {
  mode: Mode;
  ca?: Pem;
  cert?: Pem;
  key?: Pem;
  passphrase?: string;
  minVersion?: TlsVersion;
  maxVersion?: TlsVersion;
  /** Whether to trust the CAs of Amazon RDS, which the MySQL driver bundles. */
  trustsRds?: boolean;
  /** Whether the URL says outright not to check the host name. */
  skipsHostName?: boolean;
}

/** An option of a URL, or an environment variable. */
export interface Option {
  /** Its name in lower case, without `-` and `_`. */
  readonly key: string;
  readonly value: string;
  /** What messages call it. */
  readonly label: string;
}

/** The spelling by which names and values are compared. */
export function keyOf(text: string): string {
  return text.toLowerCase().replace(/[-_]/g, "");
}

type Values = Readonly<Record<string, Mode>>;

function flag(on: Mode, off: Mode = "unset"): Values {
  return { "": on, true: on, 1: on, yes: on, on, false: off, 0: off, no: off, off };
}

const NAMED_MODES: Values = {
  disable: "disable",
  prefer: "prefer",
  require: "require",
  verifyca: "verify-ca",
  verifyfull: "verify-full",
  disabled: "disable",
  false: "disable",
  allow: "prefer",
  preferred: "prefer",
  required: "require",
  noverify: "require",
  skipverify: "require",
  trust: "require",
  verifyidentity: "verify-full",
  true: "verify-full",
};

/** The weakest mode that each value allows, by option. */
const MODE_OPTIONS: ReadonlyMap<string, Values> = new Map(Object.entries<Values>({
  sslmode: NAMED_MODES,
  ssl: { ...NAMED_MODES, ...flag("require", "disable") },
  tls: { ...NAMED_MODES, ...flag("verify-full", "disable") },
  usessl: flag("require", "disable"),
  requiressl: flag("require"),
  ssldisabled: flag("disable", "require"),
  sslaccept: { strict: "verify-full", acceptinvalidcerts: "require" },
  sslfactory: { "org.postgresql.ssl.nonvalidatingfactory": "require" },
  verifyservercertificate: flag("verify-ca"),
  trustservercertificate: flag("unset", "verify-ca"),
  sslverifycert: flag("verify-ca"),
  sslverifyidentity: flag("verify-full"),
  sslverifyservercert: flag("verify-full"),
  sslcheckhostname: flag("verify-full"),
  channelbinding: { disable: "unset", prefer: "unset", require: "require" },
  sslnegotiation: { postgres: "unset", direct: "require" },
  // Of these, only the values that ask for nothing are supported.
  gssencmode: { disable: "unset", prefer: "unset" },
  sslcertmode: { allow: "unset" },
  sslsni: { 1: "unset" },
  sslcompression: { 0: "unset" },
  allownativepasswords: { true: "unset" },
}));
/** The options that say how much to verify. Without one, `ssl=true` verifies everything. */
const VERIFICATION = /^ssl(mode|accept|factory)$|verify|trust|checkhost/;

const FILES: ReadonlyMap<string, "ca" | "cert" | "key"> = new Map(
  [
    ["sslrootcert", "ca"],
    ["sslca", "ca"],
    ["serversslcert", "ca"],
    ["sslcert", "cert"],
    ["sslkey", "key"],
  ] as const,
);
const VERSIONS = /^(ssl(min|max)protocolversion|tlsversions?|enabled(tls|ssl)protocols)$/;

/** Whether `tlsOptionsOf` reads this option. */
export function isTlsOption(key: string): boolean {
  return MODE_OPTIONS.has(key) || FILES.has(key) || VERSIONS.test(key) || key === "sslpassword";
}

/** Whether a value names a TLS mode, which gives away a misspelled option. */
export function isModeName(value: string): boolean {
  return /^(required?|verify(ca|full|identity)|strict)$/.test(keyOf(value));
}

/**
 * Combines the TLS options of all dialects. Where they disagree, the strictest wins.
 *
 * @param ambient environment variables. Their files are used, but do not require TLS.
 * @throws {TypeError} for what cannot be honoured. It never quotes a value.
 */
export function tlsOptionsOf(
  scheme: string,
  given: readonly Option[],
  ambient: readonly Option[],
): TlsOptions {
  const tls: TlsOptions = { mode: "unset" };
  const raise = (mode: Mode): void => {
    if (MODES.indexOf(mode) > MODES.indexOf(tls.mode)) tls.mode = mode;
  };
  const isPostgres = scheme.startsWith("postgres");
  let verifiesByDefault = false;
  for (const option of [...given, ...ambient]) {
    const { key, value, label } = option;
    const values = MODE_OPTIONS.get(key);
    const file = FILES.get(key);
    if (key === "ssl" && /^"?Amazon RDS"?$/.test(value) && !isPostgres) {
      tls.trustsRds = true;
      raise("verify-ca");
    } else if (key === "ssl" && value.startsWith("{")) {
      const { rejectUnauthorized, verifyIdentity, ca } = readObject(tls, option);
      if (rejectUnauthorized === false) {
        if (ca !== undefined) delete tls.ca;
        raise("require");
      } else raise(verifyIdentity ? "verify-full" : "verify-ca");
      // The MySQL driver's own `ca` has never implied a check of the name.
      if (rejectUnauthorized === false || verifyIdentity === false) tls.skipsHostName = true;
      else verifiesByDefault ||= isPostgres || ca === undefined;
    } else if (values !== undefined) {
      if (!Object.hasOwn(values, keyOf(value))) throw invalidValue(label, values);
      raise(values[keyOf(value)] as Mode);
      // MariaDB's connectors verify with `useSSL`, and MySQL's do not.
      const isSwitch = key === "ssl" || (key === "usessl" && scheme === "mariadb");
      verifiesByDefault ||= isSwitch && flag("require")[keyOf(value)] === "require";
    } else if (file === "ca" && value === "system") raise("verify-full");
    else if (file !== undefined) {
      if (value !== "") set(tls, file, { path: value, option: label }, label);
    } else if (key === "sslpassword") set(tls, "passphrase", value, label);
    else if (VERSIONS.test(key)) limitVersions(tls, option);
  }
  if (verifiesByDefault && !given.some(({ key }) => VERIFICATION.test(key))) raise("verify-full");
  const hasFile = given.some(({ key, value }) => FILES.has(key) && value !== "");
  if (hasFile && tls.mode !== "disable") raise("require");
  if (given.some(({ key }) => VERSIONS.test(key)) && tls.mode === "unset") raise("require");
  return tls;
}

function invalidValue(label: string, values: Values): TypeError {
  const names = Object.keys(values);
  const expected = names.includes("verifyca")
    ? MODES.slice(1)
    : names.includes("yes")
    ? ["true", "false"]
    : names.map((name) => name.replace("acceptinvalidcerts", "accept_invalid_certs"));
  return new TypeError(`${label} supports only ${expected.join(", ")}`);
}

function set<Field extends "ca" | "cert" | "key" | "passphrase">(
  tls: TlsOptions,
  field: Field,
  value: Required<TlsOptions>[Field],
  label: string,
): void {
  const bare = (each: unknown): string => JSON.stringify(each, ["text", "path"]);
  if (tls[field] !== undefined && bare(tls[field]) !== bare(value)) {
    throw new TypeError(`${label} contradicts an earlier option`);
  }
  tls[field] = value;
}

/** The runtime speaks TLS 1.2 and 1.3. */
function limitVersions(tls: TlsOptions, { key, value, label }: Option): void {
  const minors = value.split(",").map((each) => /^TLSv1(?:\.([0-3]))?$/i.exec(each.trim()))
    .map((match) => match === null ? NaN : Number(match[1] ?? 0));
  const lowest = key.includes("max") ? 0 : Math.min(...minors);
  const highest = key.includes("min") ? 3 : Math.max(...minors);
  if (!(lowest <= highest && highest >= 2)) {
    throw new TypeError(`${label} supports only TLSv1.2, TLSv1.3`);
  }
  if (lowest === 3) tls.minVersion = "TLSv1.3";
  if (highest === 2) tls.maxVersion = "TLSv1.2";
}

/** Reads `ssl={…}`, the JSON of Node.js drivers, and returns its fields. */
function readObject(tls: TlsOptions, { value, label }: Option): Record<string, unknown> {
  let object: Record<string, unknown>;
  try {
    object = JSON.parse(value);
  } catch {
    throw new TypeError(`${label} is not valid JSON`);
  }
  for (const [name, each] of Object.entries(object)) {
    const text = [each].flat().join("\n");
    const inner = `${/^\w{1,32}$/.test(name) ? `"${name}"` : "a field"} in ${label}`;
    if (name === "ca" || name === "cert" || name === "key") {
      set(tls, name, text.includes("-----") ? { text } : { path: text, option: inner }, inner);
    } else if (name === "passphrase") set(tls, name, text, inner);
    else if (name === "minVersion" || name === "maxVersion") {
      limitVersions(tls, { key: name, value: text, label: inner });
    } else if (name !== "rejectUnauthorized" && name !== "verifyIdentity" && name !== "require") {
      throw new TypeError(`${inner} is not supported`);
    }
  }
  return object;
}
