/** Decides which service each host name stands for, and refuses names that would not resolve. */
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { DOCKER_BRIDGE, optionLine } from "../model/mod.ts";
import { type Mention, mentionsIn, type SettingText } from "./mentions.ts";
import { dependsOn, type Service, type Stack } from "./stack.ts";

/** A setting of one service that refers to another, or to itself. */
export interface Reference extends Mention {
  readonly from: Service;
  readonly to: Service;
}

const DOCKER_HOST = "host.docker.internal";
const DOCKER_RESOLVER = /\b(resolver|nameserver)\b.{0,64}\b127\.0\.0\.11\b/;

/**
 * The names that Docker resolves for a service: those of the services on its networks, and its
 * `links`. A service's own name wins over an alias.
 */
export function hostsOf(viewer: Service, { services, absent }: Stack): Map<string, Service> {
  const hosts = new Map<string, Service>();
  const neighbors = services.filter((service) =>
    service === viewer || sharedNetworks(service, viewer).some(({ name }) => name !== DOCKER_BRIDGE)
  );
  // The networks of a disabled service are unknown. Its names serve only to report their use.
  const claims = [neighbors, absent].flatMap((group) => [
    ...group.filter((service) => showsName(service, viewer))
      .map((service) => ({ name: service.name, service })),
    ...group.flatMap((service) => aliasesOf(service, viewer).map((name) => ({ name, service }))),
  ]);
  for (const { name, service } of claims) {
    const owner = hosts.get(name.toLowerCase()) ?? service;
    hosts.set(name.toLowerCase(), owner);
    if (owner === service || service.state !== "deployed") continue;
    service.report("note", "networks.aliases", `the name ${name} leads only to ${owner.name}`);
  }
  for (const link of viewer.links) {
    const service = [...services, ...absent]
      .find(({ name }) => name.toLowerCase() === link.service);
    if (service === undefined) continue;
    if (service.state === "deployed" && sharedNetworks(service, viewer).length === 0) continue;
    hosts.set(link.service, service).set(link.alias, service);
  }
  return hosts;
}

/** The networks of `service` that `other` is on too. */
function sharedNetworks({ networks }: Service, other: Service): Service["networks"] {
  return networks.filter(({ name }) => other.networks.some((each) => each.name === name));
}

/** Whether `use_service_name_alias` leaves the service's own name to `viewer`. */
function showsName(service: Service, viewer: Service): boolean {
  const shared = sharedNetworks(service, viewer);
  return shared.length === 0 || shared.some(({ hasServiceName }) => hasServiceName);
}

function aliasesOf(service: Service, viewer: Service): string[] {
  const aliases = sharedNetworks(service, viewer).flatMap(({ aliases }) => aliases);
  return [service.containerName, service.hostname, ...aliases]
    .filter((name) => !/^(localhost|[\d.]*)$/i.test(name));
}

/** The names for a service's `forwardAuth`. The proxy asks that, and it is on every network. */
export function proxyHostsOf(viewer: Service, stack: Stack): Map<string, Service> {
  const all = [...stack.services, viewer].flatMap((service) => [...hostsOf(service, stack)]);
  return new Map(all);
}

/** Finds a service's references to deployed services, and reports any to undeployed ones. */
export function referencesOf(
  from: Service,
  texts: readonly SettingText[],
  hosts: ReadonlyMap<string, Service>,
): Reference[] {
  const names = new Set(hosts.keys());
  const references = texts.flatMap((text) => mentionsIn(text, names))
    .map((mention) => ({ ...mention, from, to: hosts.get(mention.host) as Service }));
  for (const { to, setting, isUsed } of references) {
    if (to.state === "deployed") continue;
    const variable = /^environment\.(\w+)$/.exec(setting)?.[1];
    const line = optionLine(from.name, `secrets: [${variable}]`);
    from.report(
      to.state === "left-out" && isUsed ? "refused" : "note",
      setting,
      `it uses ${to.name} as a host, but that service is not deployed: change it` +
        (variable === undefined ? "" : `, or replace it with a secret by ${line}`),
    );
  }
  return references.filter(({ to }) => to.state === "deployed");
}

/** Reports what relies on Docker's DNS server or on `extra_hosts`. */
export function checkResolution(
  { extraHosts, report }: Service,
  texts: readonly SettingText[],
): void {
  if (extraHosts.length > 0) {
    report("fact", "extra_hosts", "only the member's own /etc/hosts is used");
  }
  for (const text of texts) {
    const kind = text.isUsed ? "refused" : "note";
    if (DOCKER_RESOLVER.test(text.text)) {
      const advice = "remove the resolver, and write the services' names without variables";
      report(kind, text.setting, `Docker's DNS server does not exist here: ${advice}`);
    }
    for (const { host } of mentionsIn(text, new Set([DOCKER_HOST, ...extraHosts]))) {
      if (host === "localhost") continue;
      // Without `extra_hosts`, Docker on Linux does not resolve its name for the host either.
      const isExtra = extraHosts.includes(host);
      const name = isExtra ? "a name from extra_hosts" : "Docker's name for the host";
      const reason = `${name} does not resolve here: use an address`;
      report(isExtra ? kind : "note", text.setting, reason);
    }
  }
}

/** Refuses settings that reach a service by its `ipv4_address`. */
export function checkFixedAddresses(
  { dns, report }: Service,
  texts: readonly SettingText[],
  { services }: Stack,
): void {
  const withDns = [{ setting: "dns", text: dns.join(" "), isUsed: true }, ...texts];
  for (const other of services) {
    const addresses = other.networks.map(({ ipv4Address }) => ipv4Address).filter(Boolean);
    if (addresses.length === 0) continue;
    for (const { setting, text, isUsed } of withDns) {
      if (!text.split(/[^\d.]+/).some((word) => addresses.includes(word))) continue;
      const reason = `${other.name} has only a name here, and no fixed address`;
      report(isUsed ? "refused" : "note", setting, reason);
    }
  }
}

/** Reports the services in `depends_on` and in the option `names` that are not deployed. */
export function checkNamedServices(service: Service, { services, absent }: Stack): void {
  for (const other of absent.filter((other) => dependsOn(service, other))) {
    const kind = service.options.uses ? "ignored" : "fact";
    const text = `${other.name} is not deployed, so its name does not resolve`;
    service.report(kind, "depends_on", text);
  }
  const known = [...services, ...absent].map(({ name }) => name);
  for (const name of service.options.names ?? []) {
    if (known.includes(name)) continue;
    const text = `${name} is not a service${suggestion(name, known)}`;
    service.report("refused", "x-muster.names", text);
  }
}
