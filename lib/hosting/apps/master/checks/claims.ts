/** What an application file takes from the cluster and its machines, beyond its own sandbox. */
import { posix } from "node:path";
import { firstWords, isLoopback } from "../../../../base/core/mod.ts";
import { siteHosts, sitePrefix } from "../../../routes/mod.ts";
import type { ForwardAuthPlan } from "../../../web/mod.ts";
import type { ProgramEntry } from "../../../workers/configuration/mod.ts";
import type { HttpOptions, ProgramPlan } from "../../../workers/mod.ts";
import {
  allowsLoss,
  type Application,
  imagesOf,
  namedPrograms,
  parseReference,
  programsOf,
  standbyOptionsOf,
  withLoginRoute,
} from "../../config/mod.ts";
import { NAMED_CLAIMS, OUTPUT_LINE_CHARACTERS } from "../../limits.ts";
import { writtenTags } from "../../placement/mod.ts";
import { webPrograms } from "./forwarders.ts";

/** One thing that a file claims. */
export interface Claim {
  /** Describes and identifies it. Values are quoted, so that none can pass for another claim. */
  readonly text: string;
  /** For something of a machine: the tags of the members on which it is claimed. */
  readonly on?: Readonly<Record<string, string>>;
  /** For something that two applications could compete for: what both would call it. */
  readonly name?: string;
  /** Set if a token may not give it up, because a protected URL could then be served otherwise. */
  readonly isBinding?: boolean;
  /** Set if a token may keep it without a grant, as long as the live release has it. */
  readonly isKeptIfLive?: boolean;
}

const quoted: (value: unknown) => string = JSON.stringify;

/**
 * Lists a file's claims. Programs, groups, secrets and volumes are named within their application,
 * and claim nothing by their names.
 *
 * @param ownQueues the queues that affect nobody else, whose limits and schedules' jobs are free.
 */
export function* claimsOf(
  application: Application,
  ownQueues: readonly string[],
): Generator<Claim> {
  for (const { plan, on } of programsOf(application)) {
    yield* rightsOf(plan);
    if (plan.tcp) yield { text: `the private port ${plan.tcp.port} for ${quoted(plan.name)}` };
    yield* imagePortsOf(plan, application.programs[plan.name] as ProgramEntry);
    for (const port of Object.values(plan.tcp?.each ?? {})) {
      yield { text: `the private ports after ${port} for ${quoted(plan.name)}` };
    }
    const sites = plan.http ? [...sitesOf(withLoginRoute(application, plan.http))] : [];
    for (const claim of [{ text: "a program" }, ...sites, ...pathsOf(plan)]) {
      yield { ...claim, on: writtenTags(on) };
    }
    for (const { text, isKeptIfLive = false } of plan.http?.forward ? sites : []) {
      yield { text: `"forward" with ${text}`, isKeptIfLive };
    }
  }
  for (const { source } of imagesOf(application)) {
    if (typeof source === "object") yield { text: "an uploaded image" };
    else yield { text: `images from ${quoted(parseReference(source).repository)}` };
  }
  // Without `uses`, an approved machine would leave a login service's private port to any program.
  const isBinding = webPrograms(application).some(({ http }) =>
    http.forwardAuth && isLoopback(new URL(http.forwardAuth.url).hostname)
  );
  for (const program of application.uses ?? []) {
    yield { text: `the use of ${quoted(program)}`, isBinding };
  }
  for (const { program, ports } of namedPrograms(application)) {
    for (const port of ports) yield { text: `a name for port ${port} of ${quoted(program)}` };
  }
  for (const [name, options] of Object.entries(application.volumes ?? {})) {
    const { source, backup, backupTimeoutMs } = options;
    const text = `the volume ${quoted(name)}`;
    if (source !== undefined) yield { text: `${text} from ${quoted(source)}` };
    // `false` silences the volume's alert, and a command can delay everybody's backups.
    if (backup && backup !== true) yield { text: `a "backup" command for ${text}` };
    yield* optionsOf(text, { ...backup === false && { backup }, backupTimeoutMs });
    if (options.archive) yield { text: `an "archive" for ${text}` };
    yield* optionsOf(text, { copies: options.copies });
  }
  // A standby takes disk space on a second member, and a failover can lose writes. To lose fewer
  // needs no grant.
  const { wait, maxLossMs, ...standby } = standbyOptionsOf(application) ?? {};
  yield* optionsOf("a standby", {
    ...standby,
    ...wait === false && { wait },
    ...allowsLoss(application) && { maxLossMs },
  });
  for (const [name, options] of Object.entries(application.queues)) {
    const { to, transactional, onePhase, replies, topics, ...limits } = options;
    const text = `the queue ${quoted(name)}`;
    yield { text, name: text };
    yield* optionsOf(text, {
      to,
      transactional,
      onePhase,
      replies,
      ...!ownQueues.includes(name) && limits,
    });
    for (const topic of topics ?? []) yield { text: `the topic ${quoted(topic)} for ${text}` };
    // An empty array ends the subscriptions that somebody else has given the queue.
    if (!ownQueues.includes(name)) yield* optionsOf(text, { topics });
  }
  for (const [name, { queue, ...jobs }] of Object.entries(application.schedules)) {
    const text = `the schedule ${quoted(name)}`;
    yield { text: `${text} into the queue ${quoted(queue)}` };
    if (!ownQueues.includes(queue)) yield* optionsOf(text, { body: null, ...jobs });
  }
}

function* imagePortsOf({ name, tcp }: ProgramPlan, { ports }: ProgramEntry): Generator<Claim> {
  const published = (port: number, bind: string) => `the published port ${port} of ${quoted(bind)}`;
  if (tcp?.bind) yield { text: `${published(tcp.port, tcp.bind)} for ${quoted(name)}` };
  if (ports !== undefined) yield { text: `"ports" for ${quoted(name)}` };
  for (const port of ports?.filter((each) => typeof each === "number") ?? []) {
    yield { text: `port ${port} of ${quoted(name)}` };
  }
  for (const { listen, port, bind } of ports?.filter((each) => typeof each === "object") ?? []) {
    yield { text: `${published(port, bind)} for port ${listen} of ${quoted(name)}` };
  }
}

function* optionsOf(owner: string, options: object): Generator<Claim> {
  for (const [option, value] of Object.entries(options)) {
    if (value !== undefined) yield { text: `${quoted(option)}: ${quoted(value)} for ${owner}` };
  }
}

function* rightsOf({ allow = [], services, features = {} }: ProgramPlan): Generator<Claim> {
  for (const rule of allow) yield { text: `the rule ${quoted(rule)}` };
  for (const service of services) {
    const text = `the service ${quoted(service)}`;
    yield { text, name: text };
  }
  for (const { subscribe = [], cache } of Object.values(features)) {
    for (const pattern of cache?.on ?? []) yield { text: `a cache on ${quoted(pattern)}` };
    for (const each of subscribe) {
      const { pattern, group } = typeof each === "string"
        ? { pattern: each, group: undefined }
        : each;
      const within = group === undefined ? "" : ` in the group ${quoted(group)}`;
      yield { text: `a subscription to ${quoted(pattern)}${within}` };
    }
  }
}

/** A wildcard does not cover the names under it: such a name may be another application's. */
function* sitesOf(http: HttpOptions): Generator<Claim> {
  const { port, bind, hosts, tls, http2, shutdownDelayMs, trustedProxies = [] } = http;
  const address = bind === undefined ? "" : ` of ${quoted(bind)}`;
  const scheme = tls === undefined ? "" : tls === "auto" ? ' with "tls": "auto"' : ' with "tls"';
  const admission = admissionOf(http);
  const path = sitePrefix(http) && `the path ${quoted(sitePrefix(http))} of `;
  for (
    const host of hosts ? siteHosts(http).map((each) => `the host ${quoted(each)}`) : ["any host"]
  ) {
    const site = `${host} at port ${port}`;
    const text = path + site + address + scheme + admission;
    // Any path takes requests and cookies from the host's other applications.
    for (const name of [site, `${path || "the root of "}${site}`]) {
      yield { text, isBinding: admission !== "", ...port !== 0 && { name } };
    }
    for (const range of trustedProxies) {
      const text = `the trusted proxy ${quoted(range)} for ${path}${site}${address}`;
      yield { text, isKeptIfLive: true };
    }
  }
  // These also affect the other programs behind the proxy.
  yield* optionsOf(`port ${port}`, { shutdownDelayMs, ...http2 === false && { http2 } });
}

/** Describes the fields that decide whom a site admits, whatever the order of their entries. */
function admissionOf(http: HttpOptions): string {
  const { basicAuth, allowFrom, forwardAuth, proxyProtocol, trustedProxies = [] } = http;
  const { url, copyHeaders, relayRoute } = forwardAuth as ForwardAuthPlan ?? {};
  // Without one of its trusted proxies, a site would take that proxy's address for the visitor's.
  const usesAddress = Boolean(allowFrom ?? forwardAuth ?? proxyProtocol);
  const fields = {
    basicAuth,
    allowFrom: allowFrom?.toSorted(),
    forwardAuth: forwardAuth && { url, copyHeaders: copyHeaders?.toSorted(), to: relayRoute },
    proxyProtocol: proxyProtocol || undefined,
    trustedProxies: usesAddress && trustedProxies.length > 0
      ? trustedProxies.toSorted()
      : undefined,
  };
  const given = Object.entries(fields).filter(([, value]) => value !== undefined)
    .map(([field, value]) => `${quoted(field)}: ${quoted(value)}`);
  return given.length === 0 ? "" : ` behind ${given.join(" and ")}`;
}

/** Paths are compared as written, since `..` after a link does not lead back. */
function* pathsOf({ cwd = ".", envFile, http }: ProgramPlan): Generator<Claim> {
  const { cert, key } = (typeof http?.tls === "object" ? http.tls : {}) as Record<string, string>;
  const fromCwd = (path = ".") => posix.isAbsolute(path) ? path : `${cwd}/${path}`;
  const files = Object.entries({ envFile, cert, key }).filter(([, path]) => path !== undefined)
    .map(([field, path]) => [field, fromCwd(path)] as const);
  for (const [field, path] of [["cwd", cwd] as const, ...files]) {
    const isOutside = /^(\/|\.\.(\/|$))/.test(posix.normalize(path));
    if (isOutside) yield { text: `${quoted(field)}: ${quoted(path)}` };
  }
}

/** As many claims as fit in an error, and their text for its message. */
export function abridged(claims: readonly string[]): { named: string[]; text: string } {
  const named = claims.slice(0, NAMED_CLAIMS)
    .map((text) => firstWords(text, OUTPUT_LINE_CHARACTERS));
  const more = claims.length > named.length ? `; and ${claims.length - named.length} more` : "";
  return { named, text: named.join("; ") + more };
}
