/** Lists where each service can be reached, and refuses an address that two services want. */
import type { ServiceOptions, Site } from "../model/mod.ts";
import type { ServiceAddress } from "./conversion.ts";
import type { Draft } from "./drafts.ts";

const LOOPBACK = "127.0.0.1";
/** Stands for each member's own address, where a site without `bind` listens. */
const MEMBER = "MEMBER";

/** A service's addresses on the hosts, followed by those for the project's other services. */
export function addressesOf({ service: { name, options }, ports }: Draft): ServiceAddress[] {
  const named = ports.map((port) => ({ isPublic: false, address: `${name}:${port}` }));
  return [...hostAddresses(options), ...named];
}

/** Refuses an address that two services want. The master would notice only after deploying one. */
export function checkAddresses(drafts: readonly Draft[]): void {
  const owners = new Map<string, string>();
  for (const { service: { name, options, report } } of drafts) {
    for (const { address } of hostAddresses(options)) {
      const key = conflictKey(address, options.site);
      const owner = owners.get(key) ?? name;
      // Port 0 asks for any free port.
      if (owner !== name && key !== "*:0") {
        report("refused", "x-muster", `${owner} also has ${address}`);
      }
      owners.set(key, owner);
    }
  }
}

/** Equal for addresses that would take the same port, whatever they bind and speak. */
function conflictKey(address: string, site: Site | undefined): string {
  return address.replace(`//${site?.bind ?? MEMBER}:`, "//*:").replace(LOOPBACK, "*")
    .replace(/^http:\/\/(?=\*:\d+$)/, "");
}

function hostAddresses({ site, publish = [], tcp }: ServiceOptions): ServiceAddress[] {
  const ports = tcp ? [...publish, tcp] : publish;
  return [
    ...site ? siteAddresses(site) : [],
    ...ports.map(({ port, bind = LOOPBACK }) => ({
      isPublic: bind !== LOOPBACK,
      address: `${bind === LOOPBACK ? bind : "*"}:${port}`,
    })),
  ];
}

function siteAddresses({ isHttps, hosts, bind = MEMBER, port, path }: Site): ServiceAddress[] {
  const scheme = isHttps ? "https" : "http";
  const suffix = port === undefined ? path : `:${port}${path}`;
  return (hosts ?? [["0.0.0.0", "::"].includes(bind) ? "*" : bind])
    .map((host) => ({ isPublic: bind !== LOOPBACK, address: `${scheme}://${host}${suffix}` }));
}
