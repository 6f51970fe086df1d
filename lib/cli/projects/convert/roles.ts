/** Decides whether a service keeps running, which ports it has, and which one shows it is ready. */
import { isRestrictedAddress, optionLine } from "../model/mod.ts";
import { dataStoreOf, isDataPort } from "./data_stores.ts";
import type { Reference } from "./host_names.ts";
import { mentionsIn, type SettingText } from "./mentions.ts";
import { hasProxyRoute } from "./proxy_rules.ts";
import { dependsOn, ownWordsOf, type Service, type Stack } from "./stack.ts";
import { portsAmong } from "./values.ts";

/** How a service runs. */
export interface Role {
  /** When it runs. */
  readonly runs: "always" | "once" | "cron";
  /** Every port that its name leads to. Some may never open. */
  readonly ports: readonly number[];
  /** The port that must open before it is ready. */
  readonly listen: number | undefined;
  /** Whether it is a private database, cache or broker, which is restarted only if it must be. */
  readonly isDataStore: boolean;
}

/** The ports that a service may listen on, by where each was found. */
interface PortHints {
  /** The targets of `ports`. */
  readonly mapped: number[];
  /** From `expose`. */
  readonly exposed: number[];
  /** From its image's `EXPOSE`. */
  readonly image: readonly number[];
  /** From its variable `PORT`. */
  readonly variable: number[];
  /** Where its health check connects. These may be open on loopback only. */
  readonly checked: number[];
  /** Written after its name in another service's settings, as in `db:5432`. */
  readonly written: number[];
  /** In any service's reference to it, including the default port of a URL's scheme. */
  readonly mentioned: number[];
  /** The standard port of a data store that does not configure another. */
  readonly standard: number[];
}

const LOOPBACK: ReadonlySet<string> = new Set(["localhost", "127.0.0.1", "0.0.0.0"]);
const HTTP_PORTS: readonly number[] = [80, 3000, 5000, 8000, 8080];
/** SSH, TLS and debuggers: they are often declared but not open, and none speaks plain HTTP. */
const OPTIONAL_PORTS: readonly number[] = [22, 443, 2222, 2345, 5005, 8443, 9229, 9230];
const PORT_SETTING = /(?:(?:\b|pg|_)port(?:_number)?|(?:^| )-p)[\s=:>"']+(\d+)/gi;
const WORKER_NAME = /worker|sidekiq|celery|queue|cron|scheduler|beat|processor|consumer/i;
const JOB_NAME = /(^|[-_])(init|migrat(e|ions?|or)|setup|bootstrap|create-?buckets?)($|[-_])/i;
/** Services that load initial data. It does not match `seed-node`, which is a server. */
const SEED_NAME = /(^|[-_])(seed(s|er|ing)?|fixtures)([-_](db|data(base)?))?$/i;
const STAYS_UP = /\b(sleep (inf|\d{4})|tail -[fF]|while (true|:))/;

/** Decides a service's role. `references` are the settings of any service that name it. */
export function roleOf(
  service: Service,
  texts: readonly SettingText[],
  references: readonly Reference[],
  stack: Stack,
): Role {
  const { options } = service;
  const hints = portHintsOf(service, texts, references);
  const clients = references.filter(({ from, isUsed }) => from !== service && isUsed);
  const runs = scheduleOf(service, hints, clients.length > 0, stack);
  if (runs !== "always") return { runs, ports: [], listen: undefined, isDataStore: false };
  const listen = isProxied(service)
    ? options.listen || proxiedPort(service, hints)
    : (options.listen ?? certainPort(service, hints)) || undefined;
  const store = dataStoreOf(service);
  const ports = portsAmong([
    ...Object.values(hints).flat(),
    ...publishedPorts(service),
    store?.port,
    listen,
  ]);
  if (ports.length === 0) noteMissingPort(service, clients.length > 0, stack);
  const { mapped, exposed, image } = hints;
  const isStore = store !== undefined || [...mapped, ...exposed, ...image].some(isDataPort);
  const isDataStore = isStore && !options.site;
  notePrivatePorts(service, listen, isDataStore);
  return { runs, ports, listen, isDataStore };
}

function portHintsOf(
  service: Service,
  texts: readonly SettingText[],
  references: readonly Reference[],
): PortHints {
  const { config, environment } = service;
  const checks = texts.filter(({ setting }) => setting === "healthcheck")
    .flatMap((text) => mentionsIn(text, LOOPBACK));
  const written = references
    .filter(({ from, isExplicit, isUsed }) => from !== service && isExplicit && isUsed);
  return {
    mapped: tcpPorts(service, "ports"),
    exposed: tcpPorts(service, "expose"),
    image: config?.ports ?? [],
    variable: portsAmong([environment.get("PORT")]),
    checked: portsAmong(checks.map(({ port }) => port)),
    written: portsAmong(written.map(({ port }) => port)),
    mentioned: portsAmong(references.map(({ port }) => port)),
    standard: standardPorts(service, texts),
  };
}

/** The TCP ports in a setting. Other protocols are refused. */
function tcpPorts(service: Service, setting: "ports" | "expose"): number[] {
  const { [setting]: entries, report } = service;
  const ports = portsAmong(entries.filter(({ isTcp }) => isTcp).flatMap(({ numbers }) => numbers));
  const others = entries.filter(({ isTcp }) => !isTcp).map(({ label }) => label);
  if (others.join() === "443/udp" && ports.includes(443)) {
    report("fact", setting, "443/udp is not forwarded, so there is no HTTP/3");
  } else if (others.length > 0) {
    const more = others.length > 1 ? ` and ${others.length - 1} more` : "";
    report("refused", setting, `only TCP reaches a sandbox, but it has ${others[0]}${more}`);
  }
  return ports;
}

function standardPorts(service: Service, texts: readonly SettingText[]): number[] {
  const port = dataStoreOf(service)?.port;
  // A shared `env_file` also has the ports of other services.
  const own = texts.filter(({ setting }) =>
    !setting.startsWith("environment.") ||
    /PGPORT|_TCP_PORT|_NUMBER|_ARGS|_FLAGS|NODE_PORT|\.port/.test(setting)
  );
  const isChanged = own.some(({ text }) =>
    /sentinel|skip.networking|--(config|shard)svr/.test(text) ||
    [...text.matchAll(PORT_SETTING)].some(([, other]) => Number(other) !== port)
  );
  return port === undefined || isChanged ? [] : [port];
}

/** When a service runs. Unless the Compose file says so, this guesses, and notes the guess. */
function scheduleOf(
  service: Service,
  hints: PortHints,
  hasClients: boolean,
  stack: Stack,
): Role["runs"] {
  const { name, restart, options, report } = service;
  if (options.programFields.cron !== undefined) return "cron";
  if (options.once !== undefined) return options.once ? "once" : "always";
  const conditions = stack.services.map(({ dependsOn }) => dependsOn.get(name)?.condition);
  const isJob = service.deployMode.endsWith("-job");
  if (isJob || conditions.includes("service_completed_successfully")) return "once";

  const isNeeded = hasClients || conditions.includes("service_healthy");
  const isMeantToEnd = /^(no|none|false)$/.test(restart) ||
    (seemsJob(service, hints, stack) && /^(on-failure|$)/.test(restart));
  if (isMeantToEnd && !isNeeded && !isServer(service, hints)) {
    const advice = `if it should keep running, add ${optionLine(name, "once: false")}`;
    report("note", "restart", `it runs once in each deploy: ${advice}`);
    return "once";
  }
  const wouldStayDownInDocker = /^(no|false|on-failure|$)/.test(restart);
  if (wouldStayDownInDocker && !isNeeded && mayExit(service, hints)) {
    const advice = "if it should run once in each deploy, give it once: true in x-muster";
    report("note", "restart", `it restarts whenever it exits, even with success: ${advice}`);
  }
  return "always";
}

/** Whether it is named like a job, and does not run the command of an image that has ports. */
function seemsJob(service: Service, { image }: PortHints, stack: Stack): boolean {
  if (/worker$/i.test(service.name)) return false;
  if (!JOB_NAME.test(service.name) && !seemsSeed(service, stack)) return false;
  return image.length === 0 || ownWordsOf(service).length > 0;
}

/**
 * Whether it loads initial data into a service that it depends on. That is a guess, so it
 * does not stop one that already keeps running in the cluster.
 */
function seemsSeed(service: Service, { services, running = [] }: Stack): boolean {
  if (!SEED_NAME.test(service.name) || running.includes(service.name)) return false;
  return services.some((other) => dependsOn(service, other)) &&
    !STAYS_UP.test(ownWordsOf(service).join(" "));
}

/** Whether it may be a job. Its name counts even if it has ports, which a base image may expose. */
function mayExit(service: Service, hints: PortHints): boolean {
  if (JOB_NAME.test(service.name) || SEED_NAME.test(service.name)) return true;
  const isCommandKnown = service.config !== undefined || ownWordsOf(service).length > 0;
  return isCommandKnown && !isServer(service, hints) && !WORKER_NAME.test(service.name);
}

function isServer(service: Service, { mapped, exposed, image }: PortHints): boolean {
  const { name, options } = service;
  if (isProxied(service) || options.publish || options.listen) return true;
  if (mapped.length + exposed.length > 0 || dataStoreOf(service)) return true;
  // A migration inherits its web image's EXPOSE, and by a YAML anchor often its health check.
  if (JOB_NAME.test(name)) return false;
  return service.healthcheck.test.length > 0 ||
    (image.length > 0 && ownWordsOf(service).length === 0);
}

/** A port that is sure to open. `EXPOSE` alone is no proof: workers reuse web servers' images. */
function certainPort({ name }: Service, hints: PortHints): number | undefined {
  const { mapped, exposed, image, checked, written, mentioned, standard } = hints;
  const declared = [...mapped, ...exposed, ...image];
  return firstSingle([
    standard,
    checked.filter((port) => declared.includes(port) || written.includes(port)),
    written.filter((port) => declared.includes(port)),
    written,
    // A YAML anchor may have given a worker the web service's `ports`.
    WORKER_NAME.test(name) ? [] : mapped,
    mentioned.filter((port) => declared.includes(port)),
  ], OPTIONAL_PORTS);
}

/** The port to which the proxy forwards, for a service with `domain`, `http` or `tcp` options. */
function proxiedPort(service: Service, hints: PortHints): number | undefined {
  const { name, options, config, report } = service;
  const { mapped, exposed, image, variable, checked, written, standard } = hints;
  // A health check or another service may use an admin port, which must not become public.
  const weakest = image.length > 0 ? [image] : [checked, written];
  const webPorts = options.site ? HTTP_PORTS : [];
  const candidates = [standard, mapped, exposed, variable, ...weakest]
    .flatMap((ports) => [ports, ports.filter((port) => webPorts.includes(port))]);
  const excluded = options.site ? OPTIONAL_PORTS : [];
  const port = firstSingle(candidates, [...excluded, ...publishedPorts(service)]) ??
    firstSingle(candidates, excluded);
  if (port !== undefined) return port;
  const known = portsAmong(candidates.flat());
  if (config !== undefined || known.length > 0) {
    const why = known.length > 0 ? `it has the ports ${known.join(", ")}` : "it has no known port";
    const advice = `say which to serve with ${optionLine(name, "listen: PORT")}`;
    report(config ? "refused" : "note", "x-muster.listen", `${why}: ${advice}`);
  }
  return undefined;
}

/** The port of the first list that has exactly one, besides those `excluded`. */
function firstSingle(
  lists: readonly (readonly number[])[],
  excluded: readonly number[],
): number | undefined {
  return lists.map((ports) => ports.filter((port) => !excluded.includes(port)))
    .find((ports) => ports.length === 1)?.[0];
}

/** Notes a service without ports. It may have clients whose images have its address built in. */
function noteMissingPort(service: Service, hasClients: boolean, { services }: Stack): void {
  const mayHaveClients = hasClients || (services.length > 1 && !WORKER_NAME.test(service.name));
  if (!mayHaveClients || service.config === undefined) return;
  const text = "it has no known port, so other services cannot connect to it: if it listens, add " +
    "expose: [PORT]. Once it runs, muster logs names the port";
  service.report("note", "expose", text);
}

/** Notes a service that visitors reach under Docker, and not here. */
function notePrivatePorts(
  service: Service,
  listen: number | undefined,
  isDataStore: boolean,
): void {
  const { name, ports, report } = service;
  const served = [...isProxied(service) ? [listen] : [], ...publishedPorts(service)];
  const closed = ports.filter(({ numbers }) => !numbers.some((port) => served.includes(port)));
  const open = closed.filter((port) =>
    port.isTcp && !isRestrictedAddress(port.hostIp) && !isDataStore
  );
  if (served.length === 0 && (open.length > 0 || hasProxyRoute(service))) {
    const line = optionLine(name, "domain: NAME");
    report("note", "ports", `it is private: to serve it, add ${line}, or "publish" for plain TCP`);
  } else if (open.length > 0 && !served.includes(undefined)) {
    const labels = open.map(({ label }) => label).join(", ");
    report("note", "ports", `${labels} is private, unless "publish" in x-muster lists it`);
  } else if (closed.length > 0 && served.length === 0) {
    report("fact", "ports", "they are private, and muster tunnel reaches them");
  }
}

function isProxied({ options }: Service): boolean {
  return options.site !== undefined || options.tcp !== undefined;
}

function publishedPorts({ options: { publish = [] } }: Service): number[] {
  return publish.map(({ listen }) => listen);
}
