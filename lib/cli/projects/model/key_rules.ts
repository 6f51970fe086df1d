/** Classifies every key of the Compose specification, so that none is dropped silently. */
import type { JsonObject } from "../../../base/core/mod.ts";
import type { Finding, Report } from "./findings.ts";
import { entriesOf, isSet, itemsOf, objectOf, stringOf, stringsOf } from "./json_values.ts";

type Verdict = Pick<Finding, "kind" | "text">;

/**
 * A `converted` key has a field in the model, or the parser has already applied it. The keys inside
 * a `nested` one have their own rules, as do those inside each value of a `named` one.
 */
type Rule =
  | "converted"
  | "nested"
  | "named"
  | Verdict
  | ((value: unknown) => Verdict | "converted");

const METADATA = ignored("only Docker's tools read it");
const SANDBOXED = ignored("every process has its own sandbox, without privileges");
const NO_BRIDGE = ignored("a network decides only which services reach each other");
const NO_DEVICES = refused("a sandbox has no access to the host's devices");
const NO_LIMIT = fact("this limit is not enforced");
const UNKNOWN = refused("Muster does not know this setting: remove it");

/** A sandbox with the image's users has what these allow. With a single user, it is faked. */
const NEEDLESS_CAPABILITY = /^(CHOWN|DAC_\w+|FOWNER|FSETID|KILL|NET_BIND_SERVICE|SET[UG]ID)$/;
const HOST_CAPABILITY = /^(ALL|BPF|NET_ADMIN|SYS_(ADMIN|BOOT|MODULE|RAWIO|TIME))$/;
const SHARED_NAMESPACE = /^(host$|service:|container:)/;

/** The rule for each key of a service, by its dotted path. */
export const SERVICE_RULES: ReadonlyMap<string, Rule> = rulesOf([
  ["nested", "build configs deploy healthcheck ports secrets volumes"],
  ["nested", "deploy.resources deploy.resources.{limits,reservations} volumes.volume"],
  ["nested", "deploy.restart_policy"],
  ["named", "depends_on networks"],
  ["converted", "command container_name entrypoint env_file environment expose extends image"],
  ["converted", "extra_hosts links mem_limit profiles restart scale stop_grace_period stop_signal"],
  ["converted", "tmpfs user working_dir networks.aliases depends_on.{condition,required}"],
  ["converted", "build.{args,context,dockerfile,tags,target} ports.{mode,protocol,target}"],
  ["converted", "{configs,secrets}.source {configs,secrets}.target group_add hostname init"],
  ["converted", "configs.{gid,mode,uid} secrets.{gid,mode,uid}"],
  ["converted", "deploy.{mode,replicas,resources.limits.memory,restart_policy.condition}"],
  ["converted", "healthcheck.{disable,interval,retries,start_period,test,timeout}"],
  ["converted", "volumes.{bind,image,read_only,source,target,tmpfs,type,volume.subpath}"],
  ["converted", "ports.{host_ip,published} volumes_from umask networks.use_service_name_alias"],
  ["nested", "triggers triggers.schedule"],
  ["converted", "triggers.manual triggers.schedule.{concurrency,cron,missed_fires,timezone}"],
  [METADATA, "annotations attach develop label_file build.{labels,provenance,sbom} deploy.labels"],
  [METADATA, "labels ports.{app_protocol,name} volumes.{consistency,volume.labels}"],
  [SANDBOXED, "cap_drop cgroup_parent isolation userns_mode"],
  [NO_BRIDGE, "networks.{driver_opts,gw_priority,interface_name,priority} deploy.endpoint_mode"],
  [ignored("muster logs has the output"), "logging"],
  [ignored("/dev/shm has no limit of its own"), "shm_size"],
  [ignored("a starting service is checked every second"), "healthcheck.start_interval"],
  [ignored("a name still leads to a service that has restarted"), "depends_on.restart"],
  [ignored("the builder uses its own cache"), "build.{cache_from,cache_to}"],
  [ignored("nothing is reserved"), "mem_reservation deploy.resources.reservations.{cpus,memory}"],
  [NO_LIMIT, "blkio_config cpus cpuset cpu_{count,percent,period,quota,rt_period,rt_runtime}"],
  [NO_LIMIT, "cpu_shares mem_swappiness memswap_limit oom_{kill_disable,score_adj} pids_limit"],
  [NO_LIMIT, "storage_opt deploy.resources.limits.{cpus,pids}"],
  [ignored("the node's own limits apply"), "ulimits"],
  [ignored("kernel parameters are not set"), "sysctls"],
  [note("the host's resolver is used: it must know the names that this one does"), "dns"],
  [fact("the host's settings for DNS apply"), "dns_opt dns_search domainname"],
  [fact("the image for the members' architecture is used"), "platform build.platforms"],
  [fact("the root is writable, and every restart discards the changes"), "read_only"],
  [ignored("there is no terminal or input, so a program that needs one exits"), "stdin_open tty"],
  [fact("a new volume always starts with the image's files"), "volumes.volume.nocopy"],
  [
    fact("a service that exits is restarted without a limit, after Muster's own pauses"),
    "deploy.restart_policy.{delay,max_attempts,window}",
  ],
  [note("this hook does not run: have the program do that on its stop signal"), "pre_stop"],
  [ignored("Swarm's settings do not apply"), "deploy.{rollback_config,update_config}"],
  [note('choose its hosts with "on" in x-muster'), "deploy.placement"],
  [fact("the builder does not get it"), "build.{extra_hosts,isolation,network,shm_size,ulimits}"],
  [
    fact("the builder uses its cache, except as --pull says"),
    "build.{no_cache,no_cache_filter,pull}",
  ],
  [
    fact("a service has no fixed address, so others must use its name"),
    "mac_address networks.{ipv4_address,ipv6_address,link_local_ips,mac_address}",
  ],
  [NO_DEVICES, "device_cgroup_rules devices gpus"],
  [NO_DEVICES, "deploy.resources.reservations.{devices,generic_resources}"],
  [refused("a sandbox never has privileges"), "privileged"],
  [refused("it needs Docker itself"), "credential_spec models provider use_api_socket"],
  [refused('names lead only to this project: reach others with "uses"'), "external_links"],
  [refused("hooks do not run: use the command, or a service that runs once"), "{post,pre}_start"],

  [refused("put it in a Dockerfile"), "build.dockerfile_inline"],
  [
    refused("the builder does not get it: push the image to a registry, and remove build"),
    "build.{additional_contexts,entitlements,privileged,secrets,ssh}",
  ],
  [judgeCapabilities, "cap_add"],
  [judgeNamespace, "cgroup ipc pid uts"],
  [
    (value) => SHARED_NAMESPACE.test(stringOf(value)) ? judgeNamespace(value) : "converted",
    "network_mode",
  ],
  [judgeSecurityOptions, "security_opt"],
  [judgePullPolicy, "pull_policy pull_refresh_after"],
  [(value) => value === "runc" ? SANDBOXED : refused("there is no other runtime"), "runtime"],
]);

/** The rule for each key outside the services. */
export const PROJECT_RULES: ReadonlyMap<string, Rule> = rulesOf([
  ["named", "configs networks secrets volumes"],
  ["converted", "include name services version {configs,networks,secrets,volumes}.name"],
  [
    "converted",
    "configs.{content,environment,external,file} volumes.{driver,driver_opts,external}",
  ],
  ["converted", "secrets.{content,environment,external,file} networks.internal"],
  [METADATA, "models {configs,networks,secrets,volumes}.labels"],
  [NO_BRIDGE, "networks.{attachable,driver,driver_opts,enable_ipv4,ipam}"],
  [ignored("a sandbox has only IPv4"), "networks.enable_ipv6"],
  [fact("names lead only to this project's services"), "networks.external"],
  [refused("it needs Swarm"), "{configs,secrets}.template_driver secrets.{driver,driver_opts}"],
]);

/** Reports each key of `settings` that is not converted. */
export function classify(
  settings: JsonObject,
  rules: ReadonlyMap<string, Rule>,
  report: Report,
  prefix: string = "",
): void {
  for (const [key, value] of entriesOf(settings)) {
    const path = prefix + key;
    const rule = rules.get(path) ?? UNKNOWN;
    if (key.startsWith("x-") || rule === "converted") continue;
    if (rule === "nested" || rule === "named") {
      const parts = rule === "named" ? Object.values(objectOf(value)) : itemsOf(value);
      for (const part of parts) classify(objectOf(part), rules, report, `${path}.`);
    } else if (isSet(value) || (rule === UNKNOWN && typeof value !== "object")) {
      const verdict = typeof rule === "function" ? rule(value) : rule;
      if (verdict !== "converted") report(verdict.kind, path, verdict.text);
    }
  }
}

function judgeCapabilities(value: unknown): Verdict {
  const names = stringsOf(value).map((name) => name.toUpperCase().replace(/^CAP_/, ""))
    .filter((name) => !NEEDLESS_CAPABILITY.test(name));
  if (names.length === 0) return ignored("it has these capabilities, or needs none");
  const text = `a sandbox cannot have ${names.join(", ")}`;
  return names.some((name) => HOST_CAPABILITY.test(name)) ? refused(text) : fact(text);
}

function judgeNamespace(value: unknown): Verdict {
  if (value === "none") return refused("a sandbox cannot turn it off");
  if (!SHARED_NAMESPACE.test(stringOf(value))) return SANDBOXED;
  return refused(
    `a sandbox cannot share ${value === "host" ? "the host's" : "another's"} namespace`,
  );
}

function judgeSecurityOptions(value: unknown): Verdict {
  const isDefault = stringsOf(value).every((option) => option.startsWith("no-new-privileges"));
  return isDefault ? SANDBOXED : fact("the sandbox's own restrictions apply");
}

function judgePullPolicy(value: unknown): Verdict {
  if (value === "never") return fact("an image without build always comes from its registry");
  if (/^(build|missing|if_not_present)$/.test(stringOf(value))) return METADATA;
  return fact("a service with a volume keeps its image until you deploy with --pull");
}

/** Each row lists keys between spaces, where `a.{b,c}` stands for `a.b` and `a.c`. */
function rulesOf(rows: readonly [Rule, string][]): Map<string, Rule> {
  const rules = new Map<string, Rule>();
  for (const [rule, keys] of rows) {
    for (const key of keys.split(" ")) {
      const [before, choices = "", after = ""] = key.split(/[{}]/);
      for (const choice of choices.split(",")) rules.set(before + choice + after, rule);
    }
  }
  return rules;
}

function ignored(text: string): Verdict {
  return { kind: "ignored", text };
}

function fact(text: string): Verdict {
  return { kind: "fact", text };
}

function note(text: string): Verdict {
  return { kind: "note", text };
}

function refused(text: string): Verdict {
  return { kind: "refused", text };
}
