/** Which hosts `machine reboot` takes, why it may not begin, and what will be down. */
import type { AppView, DrainedProgram } from "../../../hosting/apps/protocol/mod.ts";
import { isDestination } from "../../ssh/mod.ts";
import { about, refuse } from "./checks.ts";
import { type Cluster, votes } from "./cluster.ts";
import type { Host } from "./host.ts";
import { type Inventory, isNameOf, takeInventory } from "./inventory.ts";
import { memberOf } from "./restarts.ts";
import { inParallel } from "./session.ts";

/**
 * A file that is written on a host before its drain, and deleted once it is back. If the command is
 * interrupted, the next one finds the mark and finishes that reboot.
 */
export interface RebootMark {
  /** The host's `id` before the reboot. Every boot changes it. */
  readonly boot: string;
  /** Whether the command has drained the member. A drain by the operator outlasts the reboot. */
  readonly ownsDrain: boolean;
}

/** A member's host. */
export interface RebootTarget {
  readonly host: Host;
  /** The member's name. */
  readonly name: string;
  /** Whether it is to be rebooted. */
  readonly isChosen: boolean;
  /** Whether this command runs on it. */
  readonly isLocal: boolean;
  /** What an interrupted command has left on it. */
  readonly mark: RebootMark | undefined;
}

/** Inspects the hosts of all members, and throws unless the chosen ones can be rebooted. */
export async function planReboot(cluster: Cluster): Promise<RebootTarget[]> {
  const { session } = cluster;
  const words = session.args.positionals;
  // An argument that names no member must be an SSH destination.
  const others = words.filter((word) => membersNamed(cluster, word).length === 0);
  refuse(others.flatMap((word) => isDestination(word) ? [] : `"${word}" is not a member`));
  const named = await session.inspectAll(others);
  const inventory = await takeInventory(cluster, named);
  const chosen = words.length === 0 ? inventory.hosts.map(({ node }) => node) : [
    ...words.flatMap((word) => membersNamed(cluster, word)),
    ...named.map(({ node }) => node),
  ];
  const targets = await inParallel(inventory.hosts, (host) => readTarget(cluster, host, chosen));
  refuse([
    ...words.filter((word) => membersNamed(cluster, word).length > 1)
      .map((word) => `"${word}" names several members: use an ID from muster members`),
    ...named.filter(({ node }) => !cluster.members.some(({ id }) => id === node))
      .flatMap((host) => about(host, "it is not a member of this cluster")),
    ...missingProblems(cluster, inventory, chosen),
    ...targets.flatMap(targetProblems),
  ]);
  if (words.length === 0) {
    for (const reason of inventory.missing.values()) session.warn(`skipping a host: ${reason}`);
  }
  return targets;
}

/** Whether a host has booted since an interrupted command marked it. */
export function hasBooted({ host, mark }: RebootTarget): boolean {
  return mark !== undefined && mark.boot !== host.id;
}

/** Whether a member is still drained by the marked reboot, and not by the operator since then. */
export async function hasLeftoverDrain(
  cluster: Cluster,
  { host, mark }: Pick<RebootTarget, "host" | "mark">,
): Promise<boolean> {
  if (!mark?.ownsDrain) return false;
  const drain = (await cluster.apps()).drained?.find(({ id }) => id === host.node);
  // `keepSites` tells a reboot's drain from an operator's.
  return drain?.keepSites === true;
}

/** What is unavailable while a host is down, in spite of its drain. */
export function outageWarnings(cluster: Cluster, host: Host, apps: readonly AppView[]): string[] {
  const member = memberOf(cluster, host);
  const outages = apps.flatMap((app) => outageOf(app, member.id) ?? []);
  if (votes(member) && cluster.mostVoters < 3) outages.unshift("the cluster has no quorum");
  return outages.map((outage) => `while ${member.name} reboots, ${outage}`);
}

/** The programs that a drain has left on a member, although no warning has announced that. */
export function failedMoves(
  stuck: readonly DrainedProgram[],
  node: string,
  apps: readonly AppView[],
): DrainedProgram[] {
  return stuck.filter(({ program }) => {
    const [owner, name] = program.split("/");
    const app = apps.find((each) => each.name === owner);
    if (app === undefined) return true;
    const { mode, wanted = 1 } = app.placement.find((each) => each.program === name) ?? {};
    // There is no outage if the program is stopped anyway, or has other replicas.
    const isHarmless = wanted === 0 || (mode === "replicas" && wanted > 1);
    return !isHarmless && outageOf(app, node) === undefined;
  });
}

function outageOf({ risks }: AppView, node: string): string | undefined {
  return risks.find(({ member, effect }) => member.id === node && effect === "stops")?.text;
}

/** The IDs of the members with this name, ID, address or destination. */
function membersNamed(cluster: Cluster, word: string): string[] {
  return cluster.members.filter((member) => isNameOf(cluster, member, word)).map(({ id }) => id);
}

async function readTarget(
  cluster: Cluster,
  host: Host,
  chosen: readonly string[],
): Promise<RebootTarget> {
  const { session } = cluster;
  const report = await session.step(host, "reboot_state");
  const [boot, ownsDrain] = report("mark");
  // That step has created this file on the host, so it can be read here only on the same machine.
  const isLocal = await session.context.readFile(`/run/muster-machine.${session.run}.${host.id}`)
    .then(() => true, () => false);
  return {
    host,
    name: memberOf(cluster, host).name,
    isChosen: chosen.includes(host.node),
    isLocal,
    mark: boot === undefined ? undefined : { boot, ownsDrain: ownsDrain === "true" },
  };
}

/**
 * Refuses to go on while a member's host does not answer, since it may be rebooting already. An
 * observer without a known SSH destination was started by hand, and does not count.
 */
function missingProblems(
  { members, destinations, session }: Cluster,
  { missing }: Inventory,
  chosen: readonly string[],
): string[] {
  return members.flatMap(({ id, name, role, address }) => {
    if (!missing.has(id)) return [];
    const isKnown = address in destinations;
    const problem = `${missing.get(id)}: ${
      isKnown ? `wait until ${name} is up` : "name its [USER@]HOST"
    }`;
    if (chosen.includes(id)) return problem;
    if (session.args.isOn("force") || (role === "observer" && !isKnown)) return [];
    return `${problem}, or pass --force to go on without it`;
  });
}

function targetProblems(target: RebootTarget): string[] {
  const { host, name, isChosen, isLocal, mark } = target;
  return about(
    host,
    isChosen && isLocal &&
      "this command runs there, and would end with the reboot: run it on another computer, or " +
        "name only the other hosts",
    isChosen && host.upgrade !== "" && "an upgrade is unfinished: run muster machine upgrade",
    !isChosen && mark !== undefined && !hasBooted(target) &&
      `another command was about to reboot it: finish that with muster machine reboot ${name}`,
  );
}
