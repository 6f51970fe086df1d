/** Lists where each service can be reached, and refuses an address that two services claim. */
import type { ServiceAddress } from "./conversion.ts";
import type { Draft } from "./drafts.ts";
import { isWeb, publishedPortsOf, type ServiceOptions } from "./service_options.ts";
import { stringOf, stringsOf } from "./values.ts";

const LOOPBACK = "127.0.0.1";

/** A service's addresses on the hosts, followed by those for the project's other services. */
export function addressesOf({ service: { name, options }, ports }: Draft): ServiceAddress[] {
  const named = ports.map((port) => ({ isPublic: false, address: `${name}:${port}` }));
  return [...hostAddresses(options), ...named];
}

/** The master would notice such a conflict only after the first of the two has been deployed. */
export function checkAddresses(drafts: readonly Draft[]): void {
  const owners = new Map<string, string>();
  for (const { service: { name, options, report } } of drafts) {
    for (const { address } of hostAddresses(options)) {
      const bind = stringOf(options.http?.["bind"] ?? "MEMBER");
      const key = address.replace(`//${bind}:`, "//*:").replace(LOOPBACK, "*").replace(
        /^http:\/\/(?=\*:\d+$)/,
        "",
      );
      const owner = owners.get(key) ?? name;
      if (owner !== name && key !== "*:0") {
        report("refused", "x-muster", `${owner} also has ${address}`);
      }
      owners.set(key, owner);
    }
  }
}

function hostAddresses(options: ServiceOptions): ServiceAddress[] {
  const ports = [...publishedPortsOf(options), ...options.tcp ? [options.tcp] : []];
  return [
    ...isWeb(options) ? siteAddresses(options) : [],
    ...ports.map(({ port, bind = LOOPBACK }) => ({
      isPublic: bind !== LOOPBACK,
      address: `${bind === LOOPBACK ? bind : "*"}:${stringOf(port)}`,
    })),
  ];
}

function siteAddresses({ domain, http = {} }: ServiceOptions): ServiceAddress[] {
  const domains = domain ?? http["domain"];
  const scheme = domains || http["tls"] ? "https" : "http";
  const port = http["port"] === undefined ? "" : `:${stringOf(http["port"])}`;
  const isPublic = http["bind"] !== LOOPBACK;
  const path = stringOf(http["path"]);
  // Without `bind`, the proxy listens only at each member's own address.
  const bind = stringOf(http["bind"] ?? "MEMBER");
  return stringsOf(domains ?? http["hosts"] ?? (["0.0.0.0", "::"].includes(bind) ? "*" : bind))
    .map((host) => ({ isPublic, address: `${scheme}://${host}${port}${path}` }));
}
