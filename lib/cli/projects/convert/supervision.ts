/** Converts the settings that say how a service is placed, checked, reached and stopped. */
import type { JsonObject } from "../../../base/core/mod.ts";
import { canForward } from "../../../hosting/apps/config/mod.ts";
import type { Draft } from "./drafts.ts";
import { type Group, isPinned } from "./groups.ts";
import { LONGEST_MS, SERVICE_START_MS, VOLUME_START_MS } from "./limits.ts";
import type { SecretValues } from "./secret_values.ts";
import { isWeb, publishedPortsOf } from "./service_options.ts";
import { healthTestOf, ownWordsOf, replicasOf, type Service } from "./services.ts";
import { durationMs, isSet, objectOf, stringOf, valueAt } from "./values.ts";

const DOCKER_CHECK = { intervalMs: 30_000, timeoutMs: 30_000, retries: 3 };

/** The fields of a program that keeps running. */
export function supervisedFields(draft: Draft, group: Group, values: SecretValues): JsonObject {
  const { service } = draft;
  const healthcheck = healthcheckOf(service, values);
  const needsProtocol = !isWeb(service.options) && draft.ports.length === 0;
  return {
    ...needsProtocol && { protocol: "none" },
    ...placementOf(service, group),
    healthcheck,
    startTimeoutMs: startTimeoutOf(draft, group),
    maxMemory: memoryLimitOf(draft),
    // Docker signals only the first process, but a shell would not pass the signal on.
    ...!staysInShell(service) && { stopGroup: false },
  };
}

/** A program's `listen`, `ports`, `http` and `tcp`. */
export function portFields({ service: { options }, listen, ports }: Draft): JsonObject {
  const { domain, http = {}, tcp } = options;
  const published = publishedPortsOf(options);
  const unpublished = ports.filter((port) => !published.some(({ listen }) => listen === port));
  const site = domain === undefined ? { forward: isForwarded(http), ...http } : { domain, ...http };
  return {
    listen,
    ports: [...unpublished, ...published],
    ...isWeb(options) && { http: site },
    tcp,
  };
}

function isForwarded(http: JsonObject): boolean {
  try {
    return canForward(http);
  } catch {
    // The application's validation reports the field that has the wrong type.
    return false;
  }
}

function placementOf({ settings, options, report }: Service, group: Group): JsonObject {
  const replicas = replicasOf(settings);
  const isGlobal = valueAt(settings, "deploy.mode") === "global";
  if (isPinned(group)) {
    const text = "it has a volume, so only one copy runs";
    if (replicas > 1 || isGlobal) report("note", "deploy.replicas", text);
    return {};
  }
  if (isGlobal || options["replicas"] || options["singleton"]) return {};
  const isSingleton = settings["container_name"] && options["singleton"] !== false;
  return isSingleton ? { singleton: true } : { replicas };
}

function healthcheckOf(service: Service, values: SecretValues): JsonObject | undefined {
  const [kind, ...words] = healthTestOf(service);
  const given = objectOf(service.settings["healthcheck"]);
  if (kind === undefined) {
    const text = "the image's HEALTHCHECK does not run: write its command in test";
    if (isSet(given) && !given["test"] && !given["disable"]) {
      service.report("note", "healthcheck", text);
    }
    return undefined;
  }
  const shell = kind === "CMD-SHELL" ? ["/bin/sh", "-c"] : [];
  const fromVariables = service.fromVariables.healthcheck?.map((at) => at - 1);
  const command = [...shell, ...values.hideWords("healthcheck", words, fromVariables, shell)];
  return { command, ...checkTimesOf(service) };
}

function checkTimesOf({ settings }: Service): typeof DOCKER_CHECK {
  const { interval, timeout, retries } = objectOf(settings["healthcheck"]);
  return {
    intervalMs: durationMs(interval) || DOCKER_CHECK.intervalMs,
    timeoutMs: Math.min(durationMs(timeout) || DOCKER_CHECK.timeoutMs, LONGEST_MS),
    retries: Number(stringOf(retries)) || DOCKER_CHECK.retries,
  };
}

/** At least the time after which Docker would call the service unhealthy. */
function startTimeoutOf({ service, isDataStore }: Draft, { volumes }: Group): number | undefined {
  const { intervalMs, retries } = checkTimesOf(service);
  const graceMs = durationMs(valueAt(service.settings, "healthcheck.start_period"));
  const dockerMs = Math.min(graceMs + retries * intervalMs, LONGEST_MS);
  if (volumes.length === 0) return Math.max(dockerMs, SERVICE_START_MS);
  // Only without a limit of its own does the master watch for a database that is half set up.
  if (isDataStore && dockerMs <= VOLUME_START_MS) return undefined;
  return Math.max(dockerMs, VOLUME_START_MS);
}

/** A program's `maxMemory`. */
export function memoryLimitOf({ service, runs, isDataStore }: Draft): number | undefined {
  const { settings, options, report } = service;
  const given = valueAt(settings, "deploy.resources.limits.memory") ?? settings["mem_limit"];
  const bytes = Number(stringOf(given));
  if (!(bytes > 0) || options["maxMemory"]) return undefined;
  if (runs === "always" && !isDataStore) return bytes;
  // A database sizes its caches by its cgroup, and would outgrow a limit that it cannot see.
  report("note", "mem_limit", "this limit is not enforced");
  return undefined;
}

function staysInShell(service: Service): boolean {
  const line = ownWordsOf(service).join(" ");
  return /(^|[ /])(a|ba|da)?sh (-\w+ )*-\w*c/.test(line) && !/(^|[;&]|-\w*c) *exec /m.test(line);
}
