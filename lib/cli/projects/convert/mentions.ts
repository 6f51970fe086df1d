/** Finds the host names and ports that a service's variables, commands and files refer to. */
import { CONTEXT_CHARACTERS } from "./limits.ts";
import { COMPOSE_FILE, type Mount } from "./mounted_files.ts";
import { ownWordsOf, type Service } from "./stack.ts";
import { portsAmong, sortedEntries } from "./values.ts";

/** A string that configures a service. It may contain secrets. */
export interface SettingText {
  /** Where it is, for findings: a key like `environment.DB_HOST`, or a file in the image. */
  readonly setting: string;
  /** A variable as `NAME=value`, a command, or a file without its comments. */
  readonly text: string;
  /** False for a file that the program may never read, such as one in a mounted source tree. */
  readonly isUsed: boolean;
  /** For a variable like `DB_HOST`, the value of `DB_PORT`. */
  readonly port?: string | undefined;
}

/** A use of a name as a host. */
export interface Mention extends Pick<SettingText, "setting" | "isUsed"> {
  /** The name, in lowercase. */
  readonly host: string;
  /** The port that is written with it, or else that of its URL's scheme. */
  readonly port: number | undefined;
  /** Whether the port is written. */
  readonly isExplicit: boolean;
}

const SCHEME_PORTS: ReadonlyMap<string, number> = new Map(Object.entries({
  amqp: 5672,
  http: 80,
  https: 443,
  ldap: 389,
  mariadb: 3306,
  mongodb: 27017,
  mqtt: 1883,
  mysql: 3306,
  mysql2: 3306,
  nats: 4222,
  postgres: 5432,
  postgresql: 5432,
  redis: 6379,
  smtp: 25,
  ws: 80,
}));

const SERVER_CONFIGURATION = /(\.(cfg|co?nf|template|vcl)|Caddyfile)$/;
const OTHER_CONFIGURATION = /\.(ini|json|properties|sh|toml|xml|ya?ml)$/;
const HOST_WORD = /(host(name)?s?|servers?|addr(ess)?|endpoint|seeds|ur[il])(?=$|[_.])/i;
/** The text before a host that has neither a scheme nor a port. */
const HOST_KEY =
  /((host(name)?s?|servers?|addr(ess)?|endpoint|seeds)["']?\s*[=:>]| -h |--host |^\s*(server|reverse_proxy) )[ "'[]*$(?!\n)/im;

/** The variables, commands and mounted files of a service, in which it may name a host. */
export function settingTextsOf(service: Service, mounts: readonly Mount[]): SettingText[] {
  const { environment } = service;
  const byLowercase = new Map([...environment].map(([name, value]) => [name.toLowerCase(), value]));
  return [
    ...[...environment].map(([name, value]) => ({
      setting: `environment.${name}`,
      text: `${name}=${value}`,
      isUsed: true,
      port: portVariablesFor(name).map((each) => byLowercase.get(each)).find(Boolean),
    })),
    { setting: "command", text: ownWordsOf(service).join(" "), isUsed: true },
    { setting: "healthcheck", text: service.healthcheck.test.join(" "), isUsed: true },
    ...mounts.flatMap(mountedTexts),
  ];
}

/** For a variable like `DB_HOST`, the lowercase names that its port may have, like `db_port`. */
function portVariablesFor(variable: string): string[] {
  const name = variable.toLowerCase();
  const replaced = [...name.matchAll(new RegExp(HOST_WORD, "g"))]
    .map(({ 0: word, index }) => `${name.slice(0, index)}port${name.slice(index + word.length)}`);
  // `PORT` alone is the service's own.
  return [...replaced, `${name}_port`].filter((each) => each !== "port")
    .flatMap((each) => [each, `${each}_number`]);
}

function mountedTexts(mount: Mount): SettingText[] {
  const { type, target } = mount;
  if (type === "external") return [];
  if (type === "secret") return [fileText(target, mount.content, !mount.isImplied)];
  const files = sortedEntries(mount.local.files)
    .filter(([path]) => SERVER_CONFIGURATION.test(path) || OTHER_CONFIGURATION.test(path))
    .filter(([path]) => !COMPOSE_FILE.test(path))
    .map(([path, text]) => fileText(`${target}/${path}`, text, SERVER_CONFIGURATION.test(path)));
  return [fileText(target, mount.local.text, true), ...files];
}

function fileText(
  setting: string,
  content: string | null | undefined,
  isUsed: boolean,
): SettingText {
  const text = (content ?? "").replaceAll(/^[ \t]*(#|;|\/\/|-- ).*| # .*/gm, "");
  return { setting, text, isUsed };
}

/** Finds where the text uses one of `hosts` as a host, and not as a user, scheme or database. */
export function mentionsIn(given: SettingText, hosts: ReadonlySet<string>): Mention[] {
  const { setting, isUsed } = given;
  // URLs lose their credentials, and Bash's `/dev/tcp/HOST/PORT` becomes `HOST:PORT`.
  const text = given.text.toLowerCase().replaceAll(/:\/\/[^\s/,]*@/g, "://")
    .replaceAll(/\/dev\/tcp\/([\w.-]+)\//g, " $1:");
  const mentions: Mention[] = [];
  for (const { 0: host, index } of text.matchAll(/[\w.-]+/g)) {
    if (!hosts.has(host)) continue;
    const before = text.slice(Math.max(0, index - CONTEXT_CHARACTERS), index);
    const after = text.slice(index + host.length, index + host.length + CONTEXT_CHARACTERS);
    const scheme = /(\w+)(\+\w+)?:\/\/$/.exec(before)?.[1];
    const isSchemeUserOrKey = /^(:\/|[@=])/.test(after);
    const isPathOrVariable = scheme === undefined && /[/$]$/.test(before);
    if (isSchemeUserOrKey || isPathOrVariable) continue;
    const isHost = scheme !== undefined || HOST_KEY.test(before);
    const isWholeValue = before.endsWith("=") && after === "";
    const paired = isHost || isWholeValue ? given.port : undefined;
    const [written] = portsAmong([portAfter(after, isHost, before) ?? paired]);
    const isExplicit = written !== undefined;
    // In nginx, a URL without a port may name an `upstream` block instead of a host.
    if (!isExplicit && (!isHost || text.includes(`upstream ${host} `))) continue;
    const port = written ?? SCHEME_PORTS.get(scheme ?? "");
    mentions.push({ setting, isUsed, host, port, isExplicit });
  }
  return mentions;
}

/** Reads `db:5432`, `nc -z db 5432` and `host=db port=5432`, but not the tag in `postgres:16`. */
function portAfter(after: string, isHost: boolean, before: string): string | undefined {
  const attached = /^:(\d{2,5})(?![\w.@-])/.exec(after)?.[1];
  if (attached !== undefined) return isHost || Number(attached) > 20 ? attached : undefined;
  if (/(\bnc( -\w+)*|replicaof|slaveof|monitor \S+) $/.test(before)) {
    return /^ (\d+)\b/.exec(after)?.[1];
  }
  return isHost ? /^(?:<\/host>)?\W+(?:\w*port|p)\W+(\d+)\b/.exec(after)?.[1] : undefined;
}
