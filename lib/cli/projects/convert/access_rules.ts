/** Refuses a Compose service that would become public by losing a login or address restriction. */
import { isLoopback } from "../../../base/core/mod.ts";
import { isRestrictedAddress, optionLine, type Site } from "../model/mod.ts";
import type { Draft } from "./drafts.ts";
import { type AccessRule, hasProxyRoute, proxyRulesOf } from "./proxy_rules.ts";
import type { Service, Stack } from "./stack.ts";

/** The fields of `http` that can take the place of a rule. The first is the one to suggest. */
const GUARDS: Readonly<Record<AccessRule["checks"], readonly string[]>> = {
  login: ["basicAuth", "forwardAuth"],
  address: ["allowFrom"],
  unknown: ["basicAuth", "forwardAuth", "allowFrom"],
};

/** Checks a service's site and published ports. `listen` is the port that its program serves. */
export function checkAccessRules({ service, listen }: Draft, stack: Stack): void {
  const { name, options: { site, tcp, publish = [], ignoreAccessRules }, report } = service;
  if (ignoreAccessRules) return;
  const optOut = optionLine(name, "ignoreAccessRules: true");
  const proxyRules = proxyRulesOf(service, stack);
  if (site !== undefined && !isLoopback(site.bind ?? "0.0.0.0")) {
    // A port for the host itself says nothing about a site that a proxy serves anyway.
    const portRules = hasProxyRoute(service) ? [] : bindRules(service, listen, site.bind);
    const rules = [...proxyRules, ...portRules];
    const dropped = rules.filter((rule) => !isReplaced(rule, site));
    for (const [checks, alike] of Map.groupBy(dropped, ({ checks }) => checks)) {
      const line = optionLine(name, `http: {${GUARDS[checks][0]}: …}`);
      const text = `its site would be open without ${sourcesOf(alike)}: protect it with ${line}, ` +
        `or add ${optOut}`;
      report("refused", "x-muster", text);
    }
  }
  const published = [...publish, ...tcp?.bind ? [{ listen, bind: tcp.bind }] : []];
  for (const { listen: port, bind } of published.filter(({ bind }) => !isLoopback(bind))) {
    const isMapped = mappingsOf(service, port).length > 0;
    const rules = isMapped ? bindRules(service, port, bind) : proxyRules;
    if (rules.length === 0) continue;
    const text =
      `${port ? `port ${port}` : "its port"} would be open without ${sourcesOf(rules)}: ` +
      `bind it to 127.0.0.1, or add ${optOut}`;
    report("refused", "x-muster", text);
  }
}

function mappingsOf({ ports }: Service, port: number | undefined): Service["ports"] {
  return ports.filter(({ numbers }) => port !== undefined && numbers.includes(port));
}

/** A port on 127.0.0.1 is private, or behind a proxy of the host whose rules are unknown. */
function bindRules(service: Service, port: number | undefined, bind = ""): AccessRule[] {
  const mappings = mappingsOf(service, port);
  if (!mappings.every(({ hostIp }) => isRestrictedAddress(hostIp)) || isRestrictedAddress(bind)) {
    return [];
  }
  return mappings.map(({ hostIp }) => ({
    checks: "unknown",
    source: `the limit to ${hostIp} in ports`,
  }));
}

function isReplaced({ checks }: AccessRule, { fields }: Site): boolean {
  return GUARDS[checks].some((guard) => fields[guard] !== undefined);
}

function sourcesOf(rules: readonly AccessRule[]): string {
  return [...new Set(rules.map(({ source }) => source))].join(" and ");
}
