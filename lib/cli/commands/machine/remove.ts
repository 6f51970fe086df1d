import { lossObstacle } from "../../../hosting/apps/copies/mod.ts";
import type { VolumeList } from "../../../hosting/apps/protocol/mod.ts";
import { isLive, sleep } from "../../../base/core/mod.ts";
import { type MemberView, readMemberView } from "../../../base/wire/mod.ts";
import { UsageError } from "../../exit_code.ts";
import { hostTokenLines } from "../../output/host_tokens.ts";
import { isDestination } from "../../ssh/mod.ts";
import type { HostTokens } from "../../../cluster/security/rules/operations/mod.ts";
import { grantMissingTokens, revokeAdminToken, warnOfAdminToken } from "./admin_tokens.ts";
import { failure, refuse } from "./checks.ts";
import type { Cluster } from "./cluster.ts";
import type { Host } from "./host.ts";
import { type Inventory, isNameOf, saveInventory, takeInventory } from "./inventory.ts";
import { MACHINE_DRAINED_MS } from "./limits.ts";
import { currentLogin, openLogin } from "./logins.ts";
import { isLostWith } from "./lost_volumes.ts";
import { inParallel, isHost, type Session } from "./session.ts";
import { failoverProblem, standbyWarnings } from "./standbys.ts";
import { VolumeRescue } from "./volume_rescue.ts";

/** The machine to remove. */
interface Target {
  readonly member: MemberView;
  /** Whether it has been down so long that the member list has dropped it. */
  readonly isForgotten: boolean;
  /** Absent if it cannot be reached, or no longer has the node's unit. */
  readonly host: Host | undefined;
}

/** `machine remove`: drains a member or recovers its volumes, removes it, and disables its unit. */
export async function remove(session: Session): Promise<void> {
  const cluster = await openLogin(session, await currentLogin(session));
  const inventory = await takeInventory(cluster, []);
  const target = await findTarget(cluster, session.args.positionals[0] ?? "");
  const { member, host } = target;
  const others = inventory.hosts.filter(({ node }) => node !== member.id);
  // A repeated command finds the member removed, and finishes the other steps.
  const isMember = !member.removed;
  if (isMember) await checkRemoval(cluster, member, host === undefined ? inventory : undefined);
  const rescue = isLive(member.state) ? undefined : await VolumeRescue.offer(cluster, member, host);
  if (isMember) await grantMissingTokens(cluster, { ...inventory, hosts: others });
  await rescue?.beforeRemoval();
  const keptTokens = isMember ? await endMembership(cluster, target, rescue !== undefined) : [];
  await retireHost(cluster, target, keptTokens);
  const unfinished = await rescue?.afterRemoval() ?? [];
  forgetDestinations(cluster, target);
  await saveInventory(cluster, others, inventory.packages);
  sayRemoved(session, member);
  if (unfinished.length > 0) throw failure("The recovery is incomplete:", unfinished);
}

/** Revokes the admin token of a removed member's host, and disables its unit. */
async function retireHost(
  cluster: Cluster,
  { member, host }: Target,
  keptTokens: string[],
): Promise<void> {
  const { session } = cluster;
  await cluster.refresh();
  await revokeAdminToken(cluster, member.id);
  await warnOfAdminToken(cluster, host, keptTokens);
  if (host !== undefined) {
    await session.step(host, "disable");
    session.say(`the unit is disabled; any data stays in ${host.data}`, host);
  } else session.warn(`if ${member.name} returns with its old data, disable its muster.service`);
}

function sayRemoved(session: Session, { name, role }: MemberView): void {
  session.say(`${name} is removed`);
  session.say("Remove its address from your DNS records, load balancers and firewall rules");
  if (role === "observer") return;
  session.say("It held the CA key: run muster ca --rotate, with --stolen if it may be compromised");
}

/** Throws if a member must stay. `VolumeRescue` decides about the volumes that are lost with it. */
async function checkRemoval(
  cluster: Cluster,
  member: MemberView,
  unreached: Inventory | undefined,
): Promise<void> {
  const list = await cluster.volumes();
  const volumes = list.volumes.filter((each) => isLive(member.state) || !isLostWith(member, each));
  refuse([
    ...memberProblems(cluster, member, unreached),
    ...volumeProblems(member, { volumes }, { willDrain: willDrain(cluster.session, member) }),
  ]);
  for (const warning of copyWarnings(member, list)) cluster.session.warn(warning);
}

/**
 * Drains and removes a member, and returns the IDs of its host's tokens that stay valid.
 *
 * @param acceptsLoss whether the operator has given up the volumes that only this member has.
 */
async function endMembership(
  cluster: Cluster,
  { member, isForgotten }: Target,
  acceptsLoss: boolean,
): Promise<string[]> {
  const { session } = cluster;
  const isDrained = willDrain(session, member);
  if (isDrained) await drain(cluster, member);
  // The drain should have handed volumes to their standbys, but a failover can bring them back.
  const { volumes } = await cluster.volumes();
  const givenUp = volumes.filter((each) => acceptsLoss && isLostWith(member, each));
  const needed = volumes.filter((each) => !givenUp.includes(each));
  const problems = volumeProblems(member, { volumes: needed });
  if (problems.length > 0) {
    throw failure(`${member.name} is ${isDrained ? "drained, but " : ""}still a member`, problems);
  }
  for (const warning of standbyWarnings(member, volumes)) session.warn(warning);
  // Without `force`, the master refuses to remove the last replica of a replicated volume.
  const force = givenUp.some(({ replication }) => replication !== undefined);
  // The member that we ask may not know a forgotten member's ID, and then needs `force` too.
  const removal = await cluster.remove(member.id, force || isForgotten);
  for (const line of hostTokenLines(removal)) session.print("err", line);
  return ((removal as HostTokens).keptTokens ?? []).map(({ id }) => id);
}

function willDrain({ args }: Session, { state }: MemberView): boolean {
  return isLive(state) && !args.isOn("force");
}

/** Drops a removed machine's SSH destinations, unless another member now has its address. */
function forgetDestinations(cluster: Cluster, { member, host }: Target): void {
  for (const [address, destination] of Object.entries(cluster.destinations)) {
    const isOwn = address === member.address || destination === host?.destination;
    const isReused = cluster.members.some((each) =>
      each.address === address && each.id !== member.id
    );
    if (isOwn && !isReused) delete cluster.destinations[address];
  }
}

/** Drains a member, and waits for load balancers: once removed, it cannot forward requests. */
async function drain(cluster: Cluster, member: MemberView): Promise<void> {
  const { name } = member;
  if (!await cluster.drain(member)) {
    throw failure(`${name} is still a member: pass --force, or run muster drain ${name} --undo`);
  }
  cluster.session.say(`${name}: waiting for load balancers to notice`);
  await sleep(cluster.session.context.ports().clock, MACHINE_DRAINED_MS);
}

/** Why a member's volumes prevent its removal. Per-member volumes never do. */
export function volumeProblems(
  { id, name }: Pick<MemberView, "id" | "name">,
  { volumes }: Pick<VolumeList, "volumes">,
  { willDrain = false }: { readonly willDrain?: boolean } = {},
): string[] {
  return volumes.flatMap((volume) => {
    const title = `${volume.app}/${volume.name}`;
    if (volume.movingTo === name) return `${title} is being moved to ${name}: move it back`;
    const pending = failoverProblem({ id, name }, volume);
    if (pending !== undefined) return pending;
    if (willDrain && volume.standby?.member) return [];
    const obstacle = lossObstacle(volume.replication?.copies ?? [], id);
    if (obstacle !== undefined) {
      const problem = `${name} has a copy of ${title}, and ${obstacle}: see muster volume list, ` +
        `or give that copy up with muster remove ${name} --force`;
      return volume.problem ? [problem, `${title}: ${volume.problem}`] : problem;
    }
    const state = volume.copies.find(({ member }) => member.id === id)?.state;
    const isOnlyCopy = volume.kind === "single" || volume.replication?.copies.length === 1;
    if (!isOnlyCopy || (state !== "current" && state !== "away")) return [];
    const fix = state === "current"
      ? `run muster volume move ${title} NODE`
      : `start it and move the volume, or give that up with muster remove ${name}`;
    return `${name} holds the volume ${title}: ${fix}`;
  });
}

/** Names a member's unused copies of volumes, which no list shows once it is removed. */
export function copyWarnings(
  { id, name }: Pick<MemberView, "id" | "name">,
  { volumes }: Pick<VolumeList, "volumes">,
): string[] {
  return volumes.flatMap((volume) => {
    const own = volume.copies.find(({ member }) => member.id === id);
    const previous = (volume.previousCopies ?? []).filter(({ member }) => member.id === id)
      .map(({ directory }) => directory);
    // After a restore to another member, the old copy has the writes since the backup.
    const isUnused = own?.state === "old" || own?.state === "unclaimed";
    const paths = [isUnused && own.directory, ...previous].filter(Boolean);
    if (paths.length === 0) return [];
    return `${name} has unused copies of ${volume.app}/${volume.name}, whose data may exist ` +
      `nowhere else. Before you erase the host, save what you need from ${paths.join(", ")}`;
  });
}

/** Finds a member by name, ID, address or destination, or else by asking the host of that name. */
async function findTarget(cluster: Cluster, text: string): Promise<Target> {
  const { members, view } = cluster;
  const isMeant = (member: MemberView) => isNameOf(cluster, member, text);
  const forgotten = await cluster.forgottenMembers();
  const meant = (members.some(isMeant) ? members : forgotten).filter(isMeant);
  if (meant.length > 1) {
    const ids = meant.map(({ id, name }) => `${id} (${name})`).join(", ");
    throw new UsageError(`"${text}" names several members: choose one of ${ids}`);
  }
  const named = meant[0] ?? view.members.findLast(isMeant);
  const host = await findHost(cluster, named, text);
  const node = named?.id ?? host?.node ?? await forgottenHolder(cluster, text);
  if (node === undefined) throw failure(`"${text}" is neither a member nor a member's host`);
  const listed = view.members.find(({ id }) => id === node);
  if (listed !== undefined) return { member: listed, isForgotten: false, host };
  const member = forgotten.find(({ id }) => id === node) ??
    readMemberView({ id: node, name: text, state: "dead" });
  return { member, isForgotten: true, host: host ?? await forgottenHost(cluster, node) };
}

/** The host of the member `named`, or else the host `text` if it belongs to this cluster. */
async function findHost(
  { id, session, destinations }: Cluster,
  named: MemberView | undefined,
  text: string,
): Promise<Host | undefined> {
  const destination = destinations[named?.address ?? ""] ?? text;
  const found = isDestination(destination) ? await session.inspect(destination) : undefined;
  if (!isHost(found)) return undefined;
  if (named === undefined) return found.cluster === id ? found : undefined;
  // A host whose data directory was wiped has only its unit left, so we trust the saved address.
  const isWiped = found.cluster === "" && found.command !== "" && named.state !== "alive" &&
    named.address in destinations;
  return isWiped || (found.cluster === id && found.node === named.id) ? found : undefined;
}

/** Looks for a forgotten member's host among the saved destinations that no member uses. */
async function forgottenHost(
  { session, destinations, members }: Cluster,
  node: string,
): Promise<Host | undefined> {
  const unused = Object.entries(destinations)
    .filter(([address]) => members.every((member) => member.address !== address));
  const found = await inParallel(unused, ([, destination]) => session.inspect(destination));
  return found.filter(isHost).find((host) => host.node === node);
}

/** Looks up a forgotten member's ID in the volumes that it held, which still name it. */
async function forgottenHolder(cluster: Cluster, text: string): Promise<string | undefined> {
  const { volumes } = await cluster.volumes();
  return volumes.flatMap(({ copies }) => copies)
    .find(({ member, state }) => state === "away" && [member.id, member.name].includes(text))
    ?.member.id;
}

/** Why a member must stay, apart from its volumes. `unreached` is given if its host is silent. */
function memberProblems(
  { members }: Cluster,
  { id, name, state }: MemberView,
  unreached: Inventory | undefined,
): string[] {
  if (members.every((each) => each.id === id || each.role === "observer")) {
    return [`${name} is the last member that may vote: add another machine first`];
  }
  if (unreached === undefined || !isLive(state)) return [];
  return [`${unreached.missing.get(id)}: name it as [USER@]HOST, or use muster remove ${name}`];
}
