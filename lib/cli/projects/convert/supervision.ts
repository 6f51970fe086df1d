/**
 * Converts the settings that say how a Compose service is placed, checked, reached and stopped into
 * fields of a program in `services.json`. A *draft* is a service with its image, storage and ports.
 * A *group* is the services that become one application.
 */
import type { JsonObject } from "../../../base/core/mod.ts";
import { schedulerIn } from "../../../hosting/apps/config/mod.ts";
import { DOCKER_CHECK, type ImageCheck } from "../../../hosting/apps/protocol/mod.ts";
import { isSet, optionLine } from "../model/mod.ts";
import type { ChosenGroup } from "./choices.ts";
import type { Draft } from "./drafts.ts";
import { type Group, isPinned } from "./groups.ts";
import { LONGEST_MS, SERVICE_START_MS, VOLUME_START_MS } from "./limits.ts";
import type { SecretValues } from "./secret_values.ts";
import { ownWordsOf, type Service } from "./stack.ts";
import { withoutEmpty } from "./values.ts";

/** The fields of a program that keeps running. */
export function supervisedFields(
  draft: Draft,
  group: ChosenGroup,
  values: SecretValues,
): JsonObject {
  const { service } = draft;
  const fromImage = group.imageChecks.has(draft) && !service.healthcheck.isDisabled;
  const inherited = fromImage ? service.config?.healthcheck : undefined;
  const healthcheck = healthcheckOf(service, values, fromImage);
  const needsProtocol = !service.options.site && draft.ports.length === 0;
  return {
    ...needsProtocol && { protocol: "none" },
    ...placementOf(service, group),
    healthcheck,
    startTimeoutMs: startTimeoutOf(draft, group, inherited),
    maxMemory: memoryLimitOf(draft),
    // As in Docker, only the first process is signalled, unless a shell would keep the signal.
    ...!staysInShell(service) && { stopGroup: false },
  };
}

/** A program's `listen`, `ports`, `http` and `tcp`. */
export function portFields({ service: { options }, listen, ports }: Draft): JsonObject {
  const { site, tcp, publish = [] } = options;
  const unpublished = ports.filter((port) => !publish.some(({ listen }) => listen === port));
  return { listen, ports: [...unpublished, ...publish], http: site?.fields, tcp: tcp?.fields };
}

function placementOf(service: Service, group: Group): JsonObject {
  const { replicas, containerName, options: { programFields }, report } = service;
  const isGlobal = service.deployMode === "global";
  if (isPinned(group)) {
    const text = "it has a volume, so only one instance runs";
    if (replicas > 1 || isGlobal) report("fact", "deploy.replicas", text);
    return {};
  }
  const words = ownWordsOf(service);
  const command = [...words, ...words.length === 0 ? service.config?.cmd ?? [] : []].join(" ");
  const isScheduler = schedulerIn(command, service.options.site !== undefined) !== undefined;
  if (isGlobal) return isScheduler ? { singleton: false } : {};
  if (programFields.replicas || programFields.singleton) return {};
  // One replica means at least one. A singleton cannot run beside the other programs of a group.
  const isLoneScheduler = isScheduler && replicas === 1 && group.drafts.length === 1 &&
    programFields.workers === undefined;
  const isSingleton = (containerName || isLoneScheduler) && programFields.singleton !== false;
  return isSingleton ? { singleton: true } : { replicas };
}

/** With `fromImage`, the image supplies what the file omits. Otherwise Docker's defaults do. */
function healthcheckOf(
  service: Service,
  values: SecretValues,
  fromImage: boolean,
): JsonObject | undefined {
  const { test: [kind, ...words], isDisabled, timing } = service.healthcheck;
  if (kind === undefined && !fromImage) {
    const line = optionLine(service.name, "imageHealthcheck: true");
    const text = `the image's HEALTHCHECK does not run: add ${line}`;
    if (isSet(timing) && !isDisabled) service.report("note", "healthcheck", text);
    return undefined;
  }
  const imageShell = fromImage ? service.config?.healthcheck?.shell : undefined;
  const shell = kind === "CMD-SHELL" ? imageShell ?? ["/bin/sh", "-c"] : [];
  // `words` lacks the first word of the test, so the indexes shift.
  const fromVariables = service.fromVariables.healthcheck?.map((at) => at - 1);
  const { intervalMs, timeoutMs, retries } = fromImage ? timing : { ...DOCKER_CHECK, ...timing };
  return withoutEmpty({
    ...fromImage && { fromImage },
    command: [...shell, ...values.hideWords("healthcheck", words, fromVariables, shell)],
    intervalMs,
    timeoutMs: timeoutMs && Math.min(timeoutMs, LONGEST_MS),
    retries,
  });
}

/** At least the time after which Docker would call the service unhealthy. */
function startTimeoutOf(
  { service, isDataStore }: Draft,
  { volumes }: Group,
  inherited: ImageCheck | undefined,
): number | undefined {
  const timing = { ...DOCKER_CHECK, ...inherited, ...service.healthcheck.timing };
  const { startPeriodMs, intervalMs, retries } = timing;
  const dockerMs = Math.min(startPeriodMs + retries * intervalMs, LONGEST_MS);
  if (volumes.length === 0) return Math.max(dockerMs, SERVICE_START_MS);
  // A database gets no time limit if it can do without: the master watches for a half-initialized
  // one only if the program sets none.
  if (isDataStore && dockerMs <= VOLUME_START_MS) return undefined;
  return Math.max(dockerMs, VOLUME_START_MS);
}

/** A program's `maxMemory`. */
export function memoryLimitOf({ service, runs, isDataStore }: Draft): number | undefined {
  const { memoryBytes, options, report } = service;
  if (!(memoryBytes > 0) || options.programFields.maxMemory) return undefined;
  if (runs === "always" && !isDataStore) return memoryBytes;
  // A database sizes its caches by its cgroup, and would outgrow a limit that it cannot see.
  report("fact", "mem_limit", "this limit is not enforced");
  return undefined;
}

/** Whether the command is `sh -c SCRIPT` without `exec`, so the shell stays the first process. */
function staysInShell(service: Service): boolean {
  const line = ownWordsOf(service).join(" ");
  return /(^|[ /])(a|ba|da)?sh (-\w+ )*-\w*c/.test(line) && !/(^|[;&]|-\w*c) *exec /m.test(line);
}
