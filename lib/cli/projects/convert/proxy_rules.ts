/**
 * Finds the access rules that Traefik, caddy-docker-proxy and nginx-proxy would enforce for a
 * service. They read those through Docker's socket, so here no such proxy runs.
 */
import { ownWordsOf, type Service, type Stack } from "./stack.ts";

/** A rule that keeps some visitors out. */
export interface AccessRule {
  /** What it checks. It is `unknown` if the file does not say, and so may be either. */
  readonly checks: "login" | "address" | "unknown";
  /** Names it for a message. It has no value that could be secret. */
  readonly source: string;
}

const LOGIN = /\b(basic_?auth|digestauth|forward_?auth|authorize|authenticate|frontend\.auth)\b/i;
const ADDRESS = /\b(ip(allow|white)list|whitelist\.?sourcerange|remote_ip|client_?ip)\b/i;
/** Plugins, snippets from another file, and client certificates. */
const UNKNOWN = /\.(plugin|import(_\d+)?|client_auth|ssl_verify_client|tls\.options)\b/i;
const PROXY_LABEL = /^(traefik\.|caddy(_\d+)?($|\.)|com\.github\.nginx-proxy\.)/i;
/** The labels whose value is a condition on the request: Traefik's rules, and Caddy's matchers. */
const MATCHER = /\.rule$|\.(\d+_)?@/;
const ROUTER_MIDDLEWARES = /^traefik\.(http|tcp)\.routers\.[^.]+\.middlewares/i;
const MIDDLEWARE = /^traefik\.(?:http|tcp)\.middlewares\.([^.]+)\./i;
const ENTRY_POINT_MIDDLEWARES = /entrypoints[._]([^.=\s]+)[._]http[._]middlewares[= ](\S+)/gi;

/** Whether one of those proxies would serve it. */
export function hasProxyRoute({ labels, environment }: Service): boolean {
  return environment.has("VIRTUAL_HOST") || environment.has("VIRTUAL_HOST_MULTIPORTS") ||
    labels.keys().some((key) =>
      PROXY_LABEL.test(key) && !(/^traefik/i.test(key) && labels.get("traefik.enable") === "false")
    );
}

/** The rules for a service, including those that the proxy's own service has for it. */
export function proxyRulesOf(service: Service, { services, absent }: Stack): AccessRule[] {
  const all = [...services, ...absent];
  const labels = [...service.labels];
  const used = labels.filter(([key]) => ROUTER_MIDDLEWARES.test(key)).map(([, value]) => value);
  return [
    ...labels.flatMap(labelRules),
    ...middlewareRules([...used, ...entryPointMiddlewares(service, all)], all),
    ...nginxRules(service, all),
  ];
}

function labelRules([key, value]: readonly [string, string]): AccessRule[] {
  if (!PROXY_LABEL.test(key) || (/tls\.options$/i.test(key) && value === "default")) return [];
  // A router or a middleware may be named `basicauth`, and do something else.
  const setting = key.replace(/\.(routers|middlewares|services)\.[^.]+/i, "")
    .replaceAll(/\.\d+_|_\d+(?=\.|$)/g, ".");
  const source = `the label ${key}`;
  if (LOGIN.test(setting)) return [{ checks: "login", source }];
  const condition = MATCHER.test(key) ? value : "";
  if (ADDRESS.test(`${setting} ${condition}`)) return [{ checks: "address", source }];
  return UNKNOWN.test(setting) ? [{ checks: "unknown", source }] : [];
}

/** Any service's labels may define a middleware, and a chain names further ones. */
function middlewareRules(lists: readonly string[], all: readonly Service[]): AccessRule[] {
  const namesIn = (list: string) => list.split(",").map((name) => name.trim()).filter(Boolean);
  const labels = all.flatMap(({ labels }) => [...labels]);
  const names = new Set(lists.flatMap(namesIn));
  const rules: AccessRule[] = [];
  for (const name of names) {
    const local = name.replace(/@(docker|swarm)$/, "");
    const own = labels.filter(([key]) => MIDDLEWARE.exec(key)?.[1] === local);
    if (own.length === 0) {
      rules.push({ checks: "unknown", source: `the middleware ${name}, which the file lacks` });
    }
    rules.push(...own.flatMap(labelRules));
    const chained = own.filter(([key]) => /\.chain\.middlewares/i.test(key));
    for (const each of chained.flatMap(([, list]) => namesIn(list))) names.add(each);
  }
  return rules;
}

/** Traefik's own flags and variables can put middlewares in front of every router. */
function entryPointMiddlewares({ labels }: Service, all: readonly Service[]): string[] {
  if (!labels.keys().some((key) => /^traefik\./i.test(key))) return [];
  const entryPoints = [...labels].filter(([key]) => /\.routers\.[^.]+\.entrypoints/i.test(key))
    .flatMap(([, list]) => list.toLowerCase().split(/\s*,\s*/));
  const settings = all.flatMap((each) => [
    ownWordsOf(each).join(" "),
    ...[...each.environment].map((entry) => entry.join("=")),
  ]);
  return settings.flatMap((text) => [...text.matchAll(ENTRY_POINT_MIDDLEWARES)])
    .filter(([, name = ""]) => entryPoints.length === 0 || entryPoints.includes(name.toLowerCase()))
    .map(([, , list = ""]) => list);
}

/** nginx-proxy asks for a password if its `htpasswd` directory has a file named after the host. */
function nginxRules({ environment }: Service, all: readonly Service[]): AccessRule[] {
  const hosts = environment.get("VIRTUAL_HOST")?.split(/\s*,\s*/) ??
    (environment.has("VIRTUAL_HOST_MULTIPORTS") ? [""] : undefined);
  if (hosts === undefined) return [];
  const directory = "/etc/nginx/htpasswd";
  const rules = all.flatMap(({ volumes, configs, secrets }) => [...volumes, ...configs, ...secrets])
    .filter(({ target }) =>
      target === directory || hosts.some((host) => target.startsWith(`${directory}/${host}`))
    )
    .map(({ target }): AccessRule => ({ checks: "login", source: `nginx-proxy's ${target}` }));
  if (environment.get("NETWORK_ACCESS") !== "internal") return rules;
  return [...rules, { checks: "address", source: "NETWORK_ACCESS=internal" }];
}
