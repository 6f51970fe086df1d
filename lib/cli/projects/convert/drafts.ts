/** Gathers what is known about each service, before the services are grouped into applications. */
import {
  checkFixedAddresses,
  checkNamedServices,
  checkResolution,
  hostsOf,
  proxyHostsOf,
  referencesOf,
} from "./host_names.ts";
import { checkFirstProcess, imageOf, type ServiceImage } from "./image_sources.ts";
import { settingTextsOf } from "./mentions.ts";
import { type Snapshots, snapshotsOf, withConfiguration } from "./redis.ts";
import { type Role, roleOf } from "./roles.ts";
import { ownWordsOf, type Service, type Stack } from "./stack.ts";
import { type Storage, storageOf } from "./storage.ts";

/** A service with its image, storage and role. */
export interface Draft extends Storage, Role {
  readonly service: Service;
  readonly image: ServiceImage;
  /** The host names that Docker would resolve for it, with the service that each leads to. */
  readonly hosts: ReadonlyMap<string, Service>;
  /** The same for the name in its `forwardAuth`, which only the proxy must resolve. */
  readonly loginHosts: ReadonlyMap<string, Service>;
  /** The services that its settings use as hosts. */
  readonly mentioned: ReadonlySet<Service>;
  /** Its own `entrypoint` and `command`. Flags stand for a mounted configuration of Redis. */
  readonly configuredWords: readonly string[];
  /** Set for a Redis that saves only snapshots to its volume. */
  readonly snapshots: Snapshots | undefined;
}

/** Drafts the deployed services. Roles come last, since they depend on the others' settings. */
export function draftServices(stack: Stack): Draft[] {
  const scanned = stack.services.map((service) => {
    stack.findings.push(...service.findings);
    checkFirstProcess(service);
    checkNamedServices(service, stack);
    const storage = storageOf(service, stack);
    const texts = settingTextsOf(service, [
      ...storage.mounts,
      ...storage.volumes.flatMap(({ seeded }) => seeded ?? []),
    ]);
    checkResolution(service, texts);
    checkFixedAddresses(service, texts, stack);
    const hosts = hostsOf(service, stack);
    const references = referencesOf(service, texts, hosts);
    const text = service.options.site?.loginUrl;
    const logins = text
      ? referencesOf(
        service,
        [{ setting: "x-muster.http", text, isUsed: true }],
        proxyHostsOf(service, stack),
      )
      : [];
    return { service, storage, texts, hosts, logins, references: [...references, ...logins] };
  });
  const inbound = Map.groupBy(scanned.flatMap(({ references }) => references), ({ to }) => to);
  return scanned.map(({ service, storage, texts, hosts, logins, references }) => ({
    ...storage,
    ...roleOf(service, texts, inbound.get(service) ?? [], stack),
    service,
    image: imageOf(service, stack),
    hosts,
    loginHosts: new Map(logins.map(({ host, to }) => [host, to])),
    mentioned: new Set(references.map(({ to }) => to)),
    configuredWords: withConfiguration(ownWordsOf(service), service, texts),
    snapshots: snapshotsOf(service, texts, storage.volumes),
  }));
}
