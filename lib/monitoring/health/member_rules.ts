/** Finds members that are down, short of disk or memory, overloaded or otherwise unhealthy. */
import { DEPLOYS_TAG, diskUseTitle } from "../../hosting/apps/protocol/mod.ts";
import { formatAge } from "../../base/core/mod.ts";
import type { MemberView } from "../../base/wire/mod.ts";
import {
  CERTIFICATE_WARNING_MS,
  COUNTER_SAMPLE_MS,
  COUNTER_SAMPLES,
  SHORTAGE_END_PERCENT,
  SHORTAGE_PERCENT,
  SLOW_LOOP_MS,
  TOLERATED_PROXY_RESTARTS,
} from "./limits.ts";
import type { Source } from "./problem.ts";
import { gaugeOf, type MemberReport, openSince, samplesOf, type Snapshot } from "./snapshot.ts";
import { command, namesText, problemId, type Symptom } from "./symptom.ts";

/**
 * The members that are dead, do not answer, have expired from the member list, or were stopped.
 * Stopped members come last, so that a crashed one is blamed first for other problems.
 */
export function downMembers(snapshot: Snapshot): Symptom[] {
  const down = (name: string, text: string): Symptom => ({
    code: "MEMBER_DOWN",
    subject: { kind: "member", name },
    message: `${name} ${text}`,
    next: command("why", name),
    sources: ["members"],
    members: [name],
  });
  const gone = (member: MemberView, text: string): Symptom => ({
    ...down(member.name, text),
    since: snapshot.stateSince.get(member.id) || undefined,
  });
  // A member is `superseded` if it is gone and a later member has taken its name. For a voter, that
  // member must have the same address too.
  const listed = snapshot.view.members.filter(({ removed, superseded }) => !removed && !superseded);
  return [
    ...listed.filter(({ state }) => state === "dead").map((each) => ({
      ...gone(each, "is down"),
      detail: dnsAdvice(each, snapshot),
    })),
    ...Array.from(
      snapshot.silent,
      ([name, detail]) => ({ ...down(name, "does not answer"), detail }),
    ),
    ...forgottenMembers(snapshot).map((name): Symptom => ({
      ...down(name, "is down, and no longer in the member list"),
      next: command(...snapshot.apps.value ? ["volume", "list"] : ["why", "master"]),
      sources: ["members", "apps"],
    })),
    ...listed.filter(isStoppedButNeeded).map((each) => gone(each, "is stopped")),
  ];
}

/** Advises removing a dead host from DNS, since browsers keep trying it while it is listed. */
function dnsAdvice({ tags }: MemberView, { apps }: Snapshot): string | undefined {
  const sites = apps.value?.apps.flatMap(({ sites }) => sites) ?? [];
  const hosts = [...new Set(sites.flatMap(({ hosts }) => hosts))];
  if (hosts.length === 0 || !(DEPLOYS_TAG in tags)) return undefined;
  return `remove any DNS record of ${namesText(hosts)} that leads to it`;
}

/**
 * Whether a member has left although the cluster needs it to vote or to run applications. Other
 * members, such as a `muster serve` process, join and leave routinely.
 */
function isStoppedButNeeded({ state, role, tags }: MemberView): boolean {
  return state === "left" && (role === "voter" || DEPLOYS_TAG in tags);
}

/**
 * The voters, and the members that store a volume of a live release, that are missing from the
 * member list. That list drops a dead member after a day or a restart, although the cluster still
 * depends on it.
 */
function forgottenMembers({ view, status: { voters }, apps }: Snapshot): string[] {
  const holders = (apps.value?.apps ?? [])
    .flatMap(({ volumes = [] }) => volumes)
    .flatMap(({ path, copies }) => path === null ? [] : copies)
    .map(({ member }) => member.name);
  const needed = new Set([...Array.isArray(voters) ? voters.map(String) : [], ...holders]);
  return [...needed.difference(new Set(view.members.map(({ name }) => name)))];
}

/** What is wrong with the members that are up, and which are drained. */
export function* memberSymptoms(snapshot: Snapshot): Iterable<Symptom> {
  for (const member of snapshot.members) {
    const { name } = member;
    for (const fault of [...shortagesOf(member, snapshot), ...faultsOf(member, snapshot)]) {
      const sources: Source[] = [`member:${name}`];
      if (fault.code === "PROXY_FAILING") sources.push("counters");
      yield { ...fault, subject: { kind: "member", name }, sources };
    }
  }
  for (const { name } of snapshot.apps.value?.drained ?? []) {
    yield {
      code: "MEMBER_DRAINED",
      subject: { kind: "member", name },
      message: `${name} is drained`,
      next: command("drain", name, "--undo"),
      sources: ["apps"],
    };
  }
}

type Fault = Omit<Symptom, "subject" | "sources">;

function* shortagesOf(member: MemberReport, snapshot: Snapshot): Iterable<Fault> {
  const { name } = member;
  const percent = (free: string, all: string): number =>
    Math.floor(100 * gaugeOf(member, free) / gaugeOf(member, all));
  // The threshold is higher while a shortage is open (hysteresis), so that it does not flap.
  const enough = (code: Fault["code"]): number =>
    openSince(snapshot, problemId(code, name)) ? SHORTAGE_END_PERCENT : SHORTAGE_PERCENT;
  const disk = [
    { what: "space", free: percent("muster_disk_free_bytes", "muster_disk_size_bytes") },
    { what: "inodes", free: percent("muster_disk_free_inodes", "muster_disk_inodes") },
  ].find(({ free }) => free < enough("DISK_LOW"));
  if (disk !== undefined) {
    const largest = largestUsesOf(member, disk.what);
    const uses = largest.length === 0 ? "" : `; largest: ${largest.join(", ")}`;
    yield {
      code: "DISK_LOW",
      message: `The disk of ${name} is running out of ${disk.what}: ${disk.free}% free${uses}`,
      next: command("disk", "--node", name),
    };
  } else yield* inMemoryLayerFaults(member);
  const memory = percent("muster_host_memory_available_bytes", "muster_host_memory_bytes");
  if (memory < enough("MEMORY_LOW")) {
    yield {
      code: "MEMORY_LOW",
      message: `The host of ${name} is short of memory: ${memory}% available`,
      next: command("ps", "--node", name),
    };
  }
}

/** What uses the most `space` or `inodes` on a member, each like `shop/uploads volume (40%)`. */
function largestUsesOf(member: MemberReport, what: string): string[] {
  const isSpace = what === "space";
  const total = gaugeOf(member, isSpace ? "muster_disk_size_bytes" : "muster_disk_inodes");
  const uses = samplesOf(member, isSpace ? "muster_disk_used_bytes" : "muster_disk_used_inodes");
  return uses.flatMap(({ labels: { kind = "", app = "", name }, value }) => {
    const percent = Math.round(100 * Number(value) / total);
    // Applications that share an image are all in the label.
    const owner = app.includes(",") ? "shared" : app + (name ? `/${name}` : "");
    return percent > 0 ? `${owner} ${diskUseTitle(kind)} (${percent}%)`.trimStart() : [];
  });
}

/**
 * A container that starts on a full disk gets a small writable layer in memory. `DISK_LOW` stays
 * open until its program is restarted, even if the disk has space again.
 */
function* inMemoryLayerFaults(member: MemberReport): Iterable<Fault> {
  const program = samplesOf(member, "muster_program_layer_in_memory")
    .flatMap(({ labels }) => labels["program"] ?? []).find((each) => isSupervised(member, each));
  if (program === undefined) return;
  yield {
    code: "DISK_LOW",
    message: `${program} started while the disk of ${member.name} was full, so it can write ` +
      "little outside its volumes",
    next: command("restart", program, "--node", member.name),
  };
}

/** Whether `muster restart` applies to a program. Only supervised programs have this metric. */
function isSupervised(member: MemberReport, program: string): boolean {
  return samplesOf(member, "muster_program_unready")
    .some(({ labels }) => labels["program"] === program);
}

function* faultsOf(member: MemberReport, { time, view, memory }: Snapshot): Iterable<Fault> {
  const { name } = member;
  const lagMs = gaugeOf(member, "muster_loop_lag_seconds") * 1_000;
  if (lagMs > SLOW_LOOP_MS) {
    yield {
      code: "LOOP_LAG",
      message: `${name} is overloaded: its event loop lags by ${Math.round(lagMs)} ms`,
      next: command("top"),
      possibleCauses: [problemId("MEMORY_LOW", name)],
    };
  }
  const leftMs = gaugeOf(member, "muster_certificate_expiry_timestamp_seconds") * 1_000 - time;
  if (leftMs < CERTIFICATE_WARNING_MS) {
    const end = leftMs > 0 ? `expires in ${formatAge(leftMs)}` : "has expired";
    const address = view.members.find(({ id }) => id === member.id)?.address ?? name;
    yield {
      code: "MEMBER_CERTIFICATE_EXPIRING",
      message: `The certificate of ${name} was not renewed, and ${end}`,
      next: command("status", "--clusterip", address, "--verbose"),
    };
  }
  // Members without `--deploys` may be programs on a laptop, or share a host with another member.
  const isServer = view.members.some(({ id, tags }) => id === member.id && DEPLOYS_TAG in tags);
  if (isServer && gaugeOf(member, "muster_host_reboot_required") === 1) {
    yield {
      code: "REBOOT_REQUIRED",
      message: `${name} needs a reboot to finish an update`,
      next: command("machine", "reboot", name),
    };
  } else if (isServer && gaugeOf(member, "muster_host_restart_required") === 1) {
    yield {
      code: "RESTART_REQUIRED",
      message: `${name} needs a restart to use updated libraries`,
      next: command("machine", "reboot", name),
    };
  }
  for (const { labels } of samplesOf(member, "muster_http_proxy_runtime_outdated")) {
    yield {
      code: "RUNTIME_OUTDATED",
      message: `The HTTP proxy of ${name} can crash on Deno ${labels["version"]}`,
      detail: "restart the node with Deno 2.9.5 or later",
      next: command("machine", "upgrade"),
    };
  }
  const keepsExiting = keepsRestarting(member) || memory.trends?.restarting.includes(member.id);
  if (keepsExiting || gaugeOf(member, "muster_http_proxy_up") === 0) {
    yield {
      code: "PROXY_FAILING",
      message: `The HTTP proxy of ${name} ${keepsExiting ? "keeps exiting" : "is down"}`,
      next: command("ps", "--node", name),
    };
  }
}

/** Whether a member's proxy has exited too often since the oldest kept sample, `before`. */
export function keepsRestarting(member: MemberReport, before?: MemberReport): boolean {
  const metric = "muster_http_proxy_restarts_total";
  // If the member started within the sampled period, all of its proxy's restarts are recent.
  const isNew = member.uptimeMs < COUNTER_SAMPLES * COUNTER_SAMPLE_MS;
  return gaugeOf(member, metric) - (isNew ? 0 : gaugeOf(before, metric)) > TOLERATED_PROXY_RESTARTS;
}
