import { repositoryKind } from "../../../hosting/backups/protocol/mod.ts";
import { clusterHealth, timeOfView } from "../../../messaging/client/surveys/mod.ts";
import { type Address, ClusterError, formatAddress, parseAddress } from "../../../base/core/mod.ts";
import { readContexts } from "../../access/contexts.ts";
import { grantAdminToken, grantMissingTokens, revokeFirstTokens } from "./admin_tokens.ts";
import { about, entryProblems, refuse, versionProblems } from "./checks.ts";
import { type Cluster, votes } from "./cluster.ts";
import type { Host } from "./host.ts";
import { saveInventory, takeInventory, warnOfMissing } from "./inventory.ts";
import { currentLogin, openHosts, openLogin, saveLogin } from "./logins.ts";
import { refuseOldPatroni } from "./patroni.ts";
import { type Machine, machineOf, planInit, planMachines, settingsOf } from "./plan.ts";
import { portProblems, warnOfWebPorts } from "./ports.ts";
import { Recovery } from "./recovery.ts";
import { mountDropIn } from "./recovery_plan.ts";
import { inParallel, type Session } from "./session.ts";
import {
  installOnMembers,
  installSoftware,
  missingPackages,
  packageList,
  planSoftware,
  serversOnAll,
  setUpNamespaces,
  type Software,
} from "./software.ts";

/** `machine init`: creates or restores a cluster on the first host, or continues an attempt. */
export async function init(session: Session): Promise<void> {
  const { args, context } = session;
  // A damaged file of logins must not be found only once the cluster exists.
  await readContexts(context);
  const recovery = await Recovery.of(session);
  const hosts = await session.inspectAll(args.positionals);
  const { machines, founder, mark } = planInit(
    hosts,
    args.texts("address"),
    session.run,
    recovery !== undefined,
  );
  recovery?.check(machines);
  refuse(await portProblems(session, machines));
  await warnOfWebPorts(session, hosts);
  const stored = hosts.filter((host) => host.founder === mark).flatMap((host) => host.packages);
  let software = await planSoftware(session, hosts, withBubblewrap(packageList(session, stored)));
  const { tags, packages: inherited = [], servers = [] } =
    await recovery?.plan(machines, software) ?? {};
  if (inherited.length > 0) {
    const all = withBubblewrap(packageList(session, [...stored, ...inherited]));
    const missing = await missingPackages(session, hosts, all);
    software = software.map((each) => ({
      ...each,
      servers,
      missing: missing.get(each.host) ?? [],
    }));
  }

  const seeds = (own: Machine) =>
    own === founder ? [] : machines.filter((each) => each !== own).map(({ address }) => address);
  await prepare(session, machines, software, mark, seeds, tags);
  await recovery?.restore();
  const cluster = await startCluster(session, hosts, machines, founder);
  const inventory = founder === undefined ? await takeInventory(cluster, hosts) : undefined;
  const packages = packageList(session, [...inventory?.packages ?? [], ...inherited]);
  if (founder === undefined) await allowRepository(cluster, hosts);
  for (const machine of machines) await enter(cluster, machine, machine === founder);
  await revokeFirstTokens(cluster);
  await finish(cluster, machines, inventory?.hosts ?? [], packages, recovery !== undefined);
  // In a rehearsal, the current login is production's.
  if (recovery !== undefined) return await recovery.conclude(await saveLogin(cluster));
  const login = await saveLogin(cluster, true);
  session.say(`Logged in to ${login}: commands now use this cluster by default`);
  session.say("To see it in your browser: muster console");
}

/** Creates the cluster on `founder`, or else starts its existing members, and connects to it. */
async function startCluster(
  session: Session,
  hosts: readonly Host[],
  machines: readonly Machine[],
  founder: Machine | undefined,
): Promise<Cluster> {
  const running = machines.filter((each) => each === founder || each.host.cluster !== "");
  let id = running[0]?.host.cluster;
  if (founder !== undefined) {
    session.say(`creating the cluster as ${titleOf(founder)}`, founder.host);
    const report = await session.step(founder.host, "found", [session.startSeconds]);
    id = report("cluster")[0];
  } else await inParallel(running, ({ host }) => session.start(host, "resume"));

  const holders = hosts.filter((host) => host === founder?.host || host.hasAdminToken);
  const entries = running.map(({ address, host }) => [formatAddress(address), host.destination]);
  return await openHosts(session, id, Object.fromEntries(entries), holders);
}

/** `machine add`: joins hosts to the login's cluster. It has no way to create one. */
export async function add(session: Session): Promise<void> {
  const { args } = session;
  const cluster = await openLogin(session, await currentLogin(session));
  const hosts = await session.inspectAll(args.positionals);
  const removed = cluster.view.members.filter((member) => member.removed).map(({ id }) => id);
  const known = hosts.map((host) =>
    removed.includes(host.node) ? { ...host, isRemoved: true } : host
  );
  refuse([
    ...entryProblems(known, cluster.id),
    ...hosts.flatMap((host) => cloneProblems(cluster, host)),
  ]);
  const machines = planMachines(hosts, cluster.members, args.texts("address"));
  const inventory = await takeInventory(cluster, hosts);
  warnOfMissing(cluster, inventory);
  if (inventory.packages === undefined) {
    session.warn("no voter's host was checked, so ports and the list of packages are unknown");
  }
  const members = inventory.hosts.filter((host) => !hosts.includes(host))
    .map((host) => machineOf(host, cluster.members.find(({ id }) => id === host.node)));
  refuse(await portProblems(session, [...members, ...machines]));
  await warnOfWebPorts(session, hosts);
  const packages = packageList(session, inventory.packages);
  const software = await planSoftware(session, hosts, withBubblewrap(packages));
  const others = members.map(({ host }) => host);
  if (packageList(session).includes("patroni")) await refuseOldPatroni(session, others);
  const versions = await cluster.versions();
  refuse(software.flatMap(({ muster }) => versionProblems(muster.version, versions)));

  const seeds = cluster.addresses.map(parseAddress);
  const voters = others
    .filter(({ node }) => cluster.members.some((member) => member.id === node && votes(member)));
  const servers = serversOnAll(voters);
  await prepare(session, machines, software.map((each) => ({ ...each, servers })), "", () => seeds);
  await installOnMembers(session, others, inventory.missing.size === 0);
  await allowRepository(cluster, hosts);
  for (const machine of machines) {
    if (machine.host.cluster !== "") await session.start(machine.host, "resume");
    await enter(cluster, machine, false);
  }
  await grantMissingTokens(cluster, { ...inventory, hosts: others });
  await finish(cluster, machines, inventory.hosts, packages);
}

/** A host made from a member's disk image has its identity, and must not start with it. */
function cloneProblems({ members }: Cluster, host: Host): string[] {
  const member = members.find(({ id }) => id === host.node);
  if (member === undefined) return [];
  const isThere = host.addresses.some(({ ip }) => ip === parseAddress(member.address).host);
  return about(
    host,
    !isThere && `${host.data} has the data of ${member.name}, which is at ${member.address}: if ` +
        "this host is a copy, run systemctl stop muster there, and move that directory away",
  );
}

/** Installs and configures all hosts. A member keeps its build and settings. */
async function prepare(
  session: Session,
  machines: readonly Machine[],
  software: readonly Software[],
  mark: string,
  seedsOf: (machine: Machine) => readonly Address[],
  tags?: ReadonlyMap<string, readonly string[]>,
): Promise<void> {
  await inParallel(software, async (each) => {
    const { host, muster } = each;
    const machine = machines.find((machine) => machine.host === host) as Machine;
    await installSoftware(session, each, host.cluster === "");
    await session.step(host, "worker_ports", [host.cluster === "" ? muster.build : host.build]);
    if (host.cluster !== "") {
      const needsRestart = await setUpNamespaces(session, host, host.build);
      if (needsRestart) session.say("muster machine upgrade completes its set-up for images", host);
      return session.say(
        "already set up; its tags and address stay as in /etc/muster/muster.env",
        host,
      );
    }
    const own = tags?.get(machine.name) ?? session.args.rawTexts("tag");
    const settings = settingsOf(machine, seedsOf(machine), own);
    await session.step(host, "configure", [muster.build, mark, settings]);
    await setUpNamespaces(session, host, muster.build);
  });
}

/** Lets the hosts that are about to join write to a mounted repository. They can do without it. */
async function allowRepository(cluster: Cluster, hosts: readonly Host[]): Promise<void> {
  const { session } = cluster;
  const joining = hosts.filter((host) => host.cluster === "");
  if (joining.length === 0 || session.args.isOn("observer")) return;
  const path = await cluster.repository();
  if (path === undefined || repositoryKind(path) !== "mount") return;
  await inParallel(joining, async (host) => {
    await session.step(host, "mount", [path, mountDropIn(path)]).catch((error) => {
      if (!(error instanceof ClusterError) || error.code !== "FAILED") throw error;
      session.warn(`${error.message}. Until then, backups fail there`);
    });
  });
}

/** Joins a machine unless it has joined. Each attempt has a new token, so none can be stale. */
async function enter(cluster: Cluster, machine: Machine, isFounder: boolean): Promise<void> {
  const { session } = cluster;
  const { host } = machine;
  const address = formatAddress(machine.address);
  const mayVote = !session.args.isOn("observer");
  if (host.cluster === "" && !isFounder) {
    session.say(`joining as ${titleOf(machine)}`, host);
    const kind = mayVote ? "voter" : "join";
    const token = await cluster.createJoinToken(kind, `muster machine: ${machine.name}`);
    await session.step(host, "join", [session.startSeconds, token]);
  }
  const member = await cluster.awaitMember(address);
  cluster.destinations[address] = host.destination;
  const isTrusted = mayVote && member.role !== "observer";
  if (isTrusted) await grantAdminToken(cluster, host, member);
}

async function finish(
  cluster: Cluster,
  machines: readonly Machine[],
  others: readonly Host[],
  packages: readonly string[],
  isHeld = false,
): Promise<void> {
  const { session } = cluster;
  await saveInventory(cluster, [...others, ...machines.map(({ host }) => host)], packages);
  const eligible = cluster.members.filter(({ role }) => role !== "observer");
  const isRedundant = eligible.length >= 3 && eligible.every(({ state }) => state === "alive");
  const mayFail = isRedundant ? 1 : 0;
  await inParallel(machines, async ({ host, name, address }) => {
    const member = { name, address: formatAddress(address) };
    if (isHeld) await cluster.awaitQuorum(member, mayFail);
    const warnings = isHeld ? [] : await cluster.awaitHealth(member, { mayFail });
    session.sayHealthy(host, [...warnings, ...await cluster.tryImages(host, member.address)]);
  });
  await cluster.refresh();
  await saveLogin(cluster);
  const now = timeOfView(cluster.view, session.context.ports().clock.wallTime());
  session.say(clusterHealth(cluster.view, now).sentence);
}

function withBubblewrap(packages: readonly string[]): string[] {
  return [...new Set(["bubblewrap", ...packages])];
}

function titleOf({ name, address }: Machine): string {
  return `${name} (${formatAddress(address)})`;
}
