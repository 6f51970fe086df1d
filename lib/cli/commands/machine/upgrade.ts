import { ClusterError, messageOf, sleep } from "../../../base/core/mod.ts";
import { grantMissingTokens, revokeOrphanedTokens } from "./admin_tokens.ts";
import {
  about,
  compareVersions,
  failure,
  isolationProblems,
  platformProblems,
  refuse,
  unitProblems,
  versionProblems,
} from "./checks.ts";
import { type Cluster, votes } from "./cluster.ts";
import { hasBuild, type Host } from "./host.ts";
import { type Inventory, saveInventory, takeInventory } from "./inventory.ts";
import { MACHINE_SETTLE_MS } from "./limits.ts";
import { currentLogin, destinationsOf, openHosts, openLogin } from "./logins.ts";
import { refuseOutdated } from "./outdated.ts";
import { passwordProblems } from "./passwords.ts";
import { awaitRedundancy, memberOf, sortForRestart } from "./restarts.ts";
import { inParallel, isHost, type Session } from "./session.ts";
import {
  installSoftware,
  packageList,
  planSoftware,
  setUpNamespaces,
  type Software,
} from "./software.ts";
import { awaitStandbys } from "./standbys.ts";

/** `machine upgrade`: replaces the build on one host at a time, primaries and the master last. */
export async function upgrade(session: Session): Promise<void> {
  const named = await session.inspectAll(session.args.positionals);
  const cluster = await open(session, named);
  const inventory = await takeInventory(cluster, named);
  const hosts = named.length > 0 ? named : allHosts(cluster, inventory);
  refuse(hosts.flatMap((host) => [
    ...platformProblems(host),
    ...unitProblems(host),
    ...about(host, !inventory.hosts.includes(host) && "it is not a member, or is named twice"),
  ]));
  await refuseOutdated(session, inventory.hosts);
  const packages = packageList(session, inventory.packages);
  const software = await planSoftware(session, hosts, packages);
  await checkVersions(cluster, software);

  // A host that an interrupted run had switched is accepted or put back before any other stops.
  for (const host of inventory.hosts) {
    if (host.upgrade === "started") await verify(cluster, host, host.build);
  }
  let hasRestarted = inventory.hosts.some((host) => host.upgrade !== "");
  while (software.length > 0) {
    await cluster.refresh();
    await sortForRestart(cluster, software);
    const next = software.shift() as Software;
    const { host, muster: { build } } = next;
    await installSoftware(session, next);
    await session.step(host, "worker_ports", [build]);
    const needsRestart = await setUpNamespaces(session, host, build);
    if (hasBuild(host, build) && !needsRestart) {
      session.say(`has ${build}`, host);
      continue;
    }
    if (hasRestarted) await sleep(session.context.ports().clock, MACHINE_SETTLE_MS);
    await replace(cluster, host, build);
    hasRestarted = true;
  }
  await cluster.refresh();
  await saveInventory(cluster, inventory.hosts, inventory.packages && packages);
  if (!session.args.isOn("force")) {
    await inParallel(hosts, (host) => awaitRedundancy(cluster, host));
  }
  await inParallel(hosts, async (host) => {
    const warnings = await cluster.tryImages(host, memberOf(cluster, host).address);
    for (const warning of warnings) session.warn(warning);
  });
  await grantMissingTokens(cluster, inventory);
  await revokeOrphanedTokens(cluster);
  session.say(`${hosts.length} of ${cluster.members.length} members are upgraded`);
}

/** Opens the cluster, after repairing hosts that were cut off in a switch: it may need them. */
async function open(session: Session, named: readonly Host[]): Promise<Cluster> {
  const login = named.length === 0 ? await currentLogin(session) : undefined;
  const [first] = named;
  refuse(named.flatMap((host) =>
    about(
      host,
      host.cluster === ""
        ? "it has no member's data: use muster machine add"
        : host.cluster !== first?.cluster && `it is not in the cluster of ${first?.destination}`,
    )
  ));
  const destinations = [...new Set(Object.values(login?.saved.ssh ?? {}))];
  const known = await inParallel(destinations, (each) => session.inspect(each));
  const hosts = [...named, ...known.filter(isHost)].filter(({ isRemoved }) => !isRemoved);
  const unfinished = hosts.filter(({ upgrade }) => upgrade !== "");
  // A stopped node that the login still lists may no longer be a member.
  const inUse = hosts.filter((host) =>
    host.isActive || host.upgrade !== "" || named.includes(host)
  );
  await refuseOutdated(session, inUse);
  const undo = async (host: Host) => {
    session.say("undoing an interrupted upgrade", host);
    const report = await session.start(host, "revert");
    for (const outcome of report("outcome")) session.say(outcome, host);
    host.upgrade = "cut";
  };
  for (const host of unfinished) if (host.upgrade === "cut" || !host.isActive) await undo(host);
  const connect = () => login === undefined ? openNamed(session, named) : openLogin(session, login);
  return await connect().catch(async (error) => {
    // The new build of the only voter may listen, and yet never answer.
    const suspect = unfinished.find(({ upgrade }) => upgrade === "started");
    if (suspect === undefined || !ClusterError.from(error).retryable) throw error;
    await undo(suspect);
    return await connect();
  });
}

async function openNamed(session: Session, named: readonly Host[]): Promise<Cluster> {
  const guessed = destinationsOf(named);
  const cluster = await openHosts(
    session,
    named[0]?.cluster,
    guessed,
    named.filter((host) => host.hasAdminToken),
  );
  // The inventory supplies the addresses that the members really use.
  for (const address of Object.keys(guessed)) delete cluster.destinations[address];
  return cluster;
}

/** The hosts of all members, except observers that were started by hand, as by `muster serve`. */
function allHosts(cluster: Cluster, { hosts, missing }: Inventory): readonly Host[] {
  refuse(cluster.members.flatMap(({ id, name, role, address }) => {
    if (!missing.has(id)) return [];
    if (role !== "observer" || address in cluster.destinations) {
      return `${missing.get(id)}: name the hosts, as in muster machine upgrade [USER@]HOST…`;
    }
    cluster.session.warn(`skipping ${name}: ${missing.get(id)}`);
    return [];
  }));
  return hosts;
}

async function checkVersions(cluster: Cluster, software: readonly Software[]): Promise<void> {
  const versions = await cluster.versions();
  const passwords = cluster.session.args.isOn("force")
    ? []
    : await passwordProblems(cluster, [...versions.values()]);
  const isChosen = cluster.session.args.text("package") !== undefined;
  refuse(
    software.flatMap(({ host, muster: { version } }) => {
      const { name } = memberOf(cluster, host);
      const running = versions.get(name) ?? (host.build || version);
      return versionProblems(version, new Map(versions).set(name, running)).concat(
        about(
          host,
          !isChosen && compareVersions(version, running) < 0 &&
            `it runs ${running}, which is newer than this muster: to roll back, pass --package`,
        ),
        isolationProblems(host, running),
      );
    }).concat(passwords),
  );
}

async function replace(cluster: Cluster, host: Host, build: string): Promise<void> {
  const { session } = cluster;
  if (!session.args.isOn("force")) {
    session.say("waiting until it may restart", host);
    await awaitStandbys(cluster, memberOf(cluster, host));
    await awaitRedundancy(cluster, host).catch((error) => {
      const advice = `${host.destination} was not restarted. Fix that, or pass --force`;
      throw failure(messageOf(error), [advice]);
    });
  }
  if (votes(memberOf(cluster, host)) && cluster.mostVoters < 3) {
    session.warn("with fewer than three voters, writes may pause during the restart");
  }
  session.say(`restarting with ${build}`, host);
  const report = await session.start(host, "switch", build);
  for (const file of report("kept")) session.say(`keeping your edited ${file}`, host);
  await verify(cluster, host, build);
  if (host.settings["MAKE_MASTER_ON_ERROR"] === "true") {
    session.warn(
      `${host.destination} would create a second cluster if it lost its data: remove ` +
        "MUSTER_MAKE_MASTER_ON_ERROR and MUSTER_SECURE from /etc/muster/muster.env",
    );
  }
}

/** @internal Commits a host's new build once it is healthy, and otherwise reverts it. */
export async function verify(cluster: Cluster, host: Host, build: string): Promise<void> {
  const { session } = cluster;
  const member = memberOf(cluster, host);
  let warnings: string[] = [];
  try {
    await cluster.awaitMember(member.address);
    if (!session.args.isOn("force")) warnings = await cluster.awaitHealth(member);
  } catch (error) {
    session.warn(messageOf(error));
    const outcome = await revert(cluster, host, build);
    throw failure(`${host.destination}: build ${build} is not healthy; ${outcome}`);
  }
  await session.step(host, "commit");
  session.sayHealthy(host, warnings);
}

/**
 * Puts a host's previous build back, and returns what runs there now. If the new node was the last
 * to join, the cluster's version may have risen. The previous build then exits, and `build` stays.
 */
async function revert(cluster: Cluster, host: Host, build: string): Promise<string> {
  const { session } = cluster;
  const report = await session.start(host, "revert");
  const outcome = String(report("outcome"));
  if (report("stays").length > 0) return outcome;
  // The host watches its node only briefly, and a node that is slow to find the master exits later.
  const hasJoined = await cluster.awaitQuorum(memberOf(cluster, host)).then(
    () => true,
    () => false,
  );
  if (hasJoined || (await session.reinspect(host.destination)).isActive) return outcome;
  await session.start(host, "switch", build);
  await session.step(host, "commit");
  return `the previous build has exited, so build ${build} stays`;
}
