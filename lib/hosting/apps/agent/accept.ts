import {
  CannotRun,
  ClusterError,
  isLive,
  isLoopback,
  isMetadataInBounds,
  type IsolationOptions,
  type Metric,
  needToDeploy,
  type NodeId,
  parseAddress,
} from "../../../base/core/mod.ts";
import type { Send } from "../../../base/core/shapes/mod.ts";
import type { LogRetention } from "../../logs/mod.ts";
import { MemberLogs } from "../../logs/store/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { MemberCalls } from "../../../base/rpc/mod.ts";
import type { AppSecrets } from "../../secrets/mod.ts";
import { LeaderCalls } from "../../../cluster/state/mod.ts";
import { type Connections, isOfVoter } from "../../../base/transport/mod.ts";
import { Comparisons } from "../compare/mod.ts";
import { CronRunner } from "../cron/mod.ts";
import type { EtcdGateway } from "../patroni_store/gateway/mod.ts";
import { LEASE_SERVICE } from "../data_services.ts";
import { STORE_SERVICE } from "../patroni_store/mod.ts";
import { DEFAULT_TCP_HOST } from "../config/mod.ts";
import { type MemberFiles, openReleaseFiles } from "../files/mod.ts";
import type { AppDependencies } from "../dependencies.ts";
import { DEPLOY_CALL_MS } from "../limits.ts";
import type { CommandWanted, LiveCommand } from "../live_command.ts";
import { ACCESS_SERVICE, DEPLOYS_TAG, SYNC_SERVICE } from "../sync.ts";
import { MemberStandbys } from "../standby/member/mod.ts";
import { UsageMeter } from "../database_usage/mod.ts";
import { MemberDisk } from "../disk_usage/mod.ts";
import { Commands } from "../exec/mod.ts";
import { resolveUser } from "./image_user.ts";
import { ProxyPeers, type ProxyPortOptions } from "../peers/mod.ts";
import { USER_POOL_TAG } from "../placement/mod.ts";
import { MemberVolumes, VolumeDisk, VolumeService } from "../volumes/mod.ts";
import { Agent, type DeployReadiness } from "./agent.ts";
import { NameRelays } from "./name_relays.ts";
import { PullService, UnpackedLayers } from "../images/mod.ts";

/** A member that accepts deploys, as its node sees it. */
export interface Accepting {
  /** Whether it isolates its programs. */
  readonly isolates: boolean;
  /** Whether it has `--user-pool`. */
  readonly hasUserPool: boolean;
  /** Its files. */
  readonly files: MemberFiles;
  /** Pulls images. */
  readonly pulls: PullService;
  /** Its applications' logs. */
  readonly logs: MemberLogs;
  /** Runs operators' commands. */
  readonly commands: Commands;
  /** Measures its database servers. */
  readonly databases: UsageMeter;
  /** Measures what uses its disk. */
  readonly disk: MemberDisk;
  /** Runs its programs with `cron`. */
  readonly cron: CronRunner;
  /** Serves the master's requests about its volumes. */
  readonly volumes: VolumeService;
  /** Their directories. */
  readonly held: MemberVolumes;
  /** Compares them with other copies. */
  readonly comparisons: Comparisons;
  /** Its part in standbys. */
  readonly standbys: MemberStandbys;
  /** Prepares a one-off process in an application's release. */
  command(app: string, signal: AbortSignal, wanted?: CommandWanted): Promise<LiveCommand>;
  /** Connects its proxy to the other members' proxies. */
  readonly peers: ProxyPeers;
  /** Starts what is on disk, and reports to the master. */
  joined(): void;
  /** Stops its hooks and transfers. */
  stop(): Promise<void>;
  /** What it does not serve yet. */
  readiness(): DeployReadiness;
  /** Its metrics. */
  metrics(): Iterable<Metric>;
}

const OPEN_CLUSTER = "in an open cluster beyond loopback, anybody could run code on this machine";
const OPEN_ISOLATION =
  "In an open cluster, an isolated program can still connect and do anything: use --secure";

/**
 * Prepares a node to run what is deployed.
 *
 * @throws {ClusterError} `NOT_PERMITTED` if that is unsafe, or the process lacks a permission.
 */
export async function acceptDeploys(
  node: HostNode,
  tags: Readonly<Record<string, string>>,
  below: AppDependencies,
  secrets: AppSecrets | undefined,
  retention: Partial<LogRetention>,
  isolationFlags?: IsolationOptions,
  proxyPort: ProxyPortOptions = {},
  tcpHost: string = DEFAULT_TCP_HOST,
): Promise<Accepting> {
  const { membership, consensus, workers, rpc } = below;
  // In an open cluster, a program could leave its sandbox by asking the node.
  const isolation = isolationFlags?.isDefault && !membership.isSecured ? undefined : isolationFlags;
  const { bound } = node.local.ownAddress;
  if (!membership.isSecured && !isLoopback(parseAddress(bound).host)) {
    const reason = `Refusing --deploys on ${bound}: ${OPEN_CLUSTER}; use --secure or --token`;
    throw new ClusterError("NOT_PERMITTED", reason);
  }
  const proxyHost = proxyPort.listen?.host;
  if (!membership.isSecured && proxyHost !== undefined && !isLoopback(proxyHost)) {
    const reason = `Refusing --proxy-listen on ${proxyHost}: in an open cluster, anybody could ` +
      "reach the private ports; use --secure or --token";
    throw new ClusterError("NOT_PERMITTED", reason);
  }
  const processes = await workers.processes();
  checkPermission(() => processes.check("sh"));
  const master = new LeaderCalls(node.ports.clock, consensus, trustedCalls(node, below));
  const toMaster = (signal?: AbortSignal): Send => (service, body) =>
    master.call(service, body, DEPLOY_CALL_MS, signal, true);
  const files = await openReleaseFiles({
    node,
    sandbox: isolation && processes,
    members: rpc.client,
    mayRead: async (member, app) => await ACCESS_SERVICE.call({ member, app }, toMaster()) === true,
    mayDeploy: ({ rights, principal = "" }, app) => {
      const need = needToDeploy({ app });
      // A call that another member has passed on has a principal, but no rights.
      return rights?.allows(need) ?? rpc.registry.allows(principal, need);
    },
    isTrusted: (member) => !membership.isSecured || hasVoterCertificate(below.connections, member),
    nameOf: (member) => consensus.nameOf(member),
  });
  if (isolation !== undefined) {
    const warnings = await processes.isolate?.(files.data, isolation);
    if (warnings === undefined) throw new ClusterError("NOT_PERMITTED", "Cannot isolate here");
    for (const message of [...warnings, ...membership.isSecured ? [] : [OPEN_ISOLATION]]) {
      node.events.emit({ event: "warning", code: "NOT_PERMITTED", message });
    }
  }
  const logs = await MemberLogs.open(node, retention);
  const volumeDisk = new VolumeDisk(node.ports, files.system, files.data, async () => {
    await processes.enableImages?.("users");
    node.store.markImageUsers?.();
  });
  const held = new MemberVolumes(node.id, volumeDisk);
  const peers = new ProxyPeers(node, below, proxyPort);
  const imageDependencies = { files, processes, isolates: isolation !== undefined, secrets };
  const pulls = new PullService(imageDependencies);
  const images = new UnpackedLayers(imageDependencies);
  let gateway: Promise<EtcdGateway> | undefined;
  const relayedMaster = relayedCalls(below, master);
  const standbys = new MemberStandbys({
    node,
    processes,
    isolates: isolation !== undefined,
    volumes: held,
    members: rpc.client,
    requestLease: (report, timeoutMs, signal) =>
      LEASE_SERVICE.call(
        report,
        (service, body) => relayedMaster(service, body, timeoutMs, signal, true),
      ),
    useOf: (place) => agent.useOf(place),
    isFenced: (app) => agent.isFenced(app),
    log: (app, level, text) => logs.add({ app, release: 0, source: "standby", level, text }),
  });
  const poolTag = isolation?.userPool === undefined ? {} : { [USER_POOL_TAG]: "true" };
  const agent: Agent = new Agent(
    {
      node,
      tags: { ...tags, ...poolTag },
      store: files,
      images,
      volumes: held,
      standbys,
      processes,
      isolates: isolation !== undefined,
      tcpHost,
      nameRelays: new NameRelays(node.ports.random, async (relays, redirects) => {
        const proxy = await workers.proxy();
        proxy.relays.redirects = redirects;
        return await proxy.relays.hold(relays);
      }),
      nodeAddress: () => ({ ...node.local.ownAddress.local, userCheck: node.ports.userCheck }),
      workers,
      peers,
      secrets,
      certify: below.certificates()?.certify,
      gateway: () =>
        gateway ??= startGateway(relayedMaster).catch((error) => {
          gateway = undefined;
          throw error;
        }),
      log: (line) => logs.add(line),
    },
    (request, signal) => SYNC_SERVICE.call(request, toMaster(signal)),
  );
  const cron = new CronRunner({
    clock: node.ports.clock,
    member: node.self.name,
    queues: below.queues,
    processes,
    applications: () => agent.applications(),
    command: (...wanted) => agent.command(...wanted),
    log: (line) => logs.add(line),
  });
  const saved = await agent.load(isolation?.isDefault);
  const applicationOf = (app: string) =>
    agent.applications().find(({ application }) => application.name === app)?.application;
  const commands = new Commands(node, processes, {
    relayOf: (app, program, { to, tunnel }) =>
      agent.relaysOf(app, tunnel === "hold").enter(program, to),
    applicationOf,
    workers: {
      of: (program) => workers.workersOf(program),
      resolveUser: (files, wanted) => resolveUser({ ...files, user: "" }, wanted),
    },
    command: (...wanted) => agent.command(...wanted),
    log: (line) => logs.add(line),
  });
  const databases = new UsageMeter({
    clock: node.ports.clock,
    processes,
    application: applicationOf,
    command: (app, signal) => agent.command(app, { isUpkeep: true }, signal),
  });
  const disk = new MemberDisk({
    clock: node.ports.clock,
    processes,
    files,
    images,
    logs,
    releases: () => agent.releases(),
  });
  const volumes = new VolumeService(node, processes, held, agent, standbys.transfers);
  const comparisons = new Comparisons({
    node,
    processes,
    members: rpc.client,
    disk: held.disk,
    applicationOf,
    command: (app, signal) => agent.command(app, {}, signal),
    awaitStandby: (app) => standbys.awaitStandby(app),
  });
  await held.disk.cleanUp();
  await standbys.load();
  return {
    isolates: isolation !== undefined,
    hasUserPool: USER_POOL_TAG in poolTag,
    files,
    pulls,
    volumes,
    held,
    comparisons,
    standbys,
    command: (app, signal, wanted = {}) => agent.command(app, wanted, signal),
    commands,
    databases,
    disk,
    logs,
    cron,
    peers,
    joined() {
      const tags = { ...membership.record(node.id)?.tags, ...poolTag, [DEPLOYS_TAG]: "true" };
      // Service names make room for tags.
      if (isMetadataInBounds(tags, [])) membership.step({ type: "describe", tags });
      agent.start(saved);
      void cron.start();
    },
    async stop() {
      await cron.stop();
      master.stop();
      await Promise.all([
        commands.stop(),
        databases.stop(),
        disk.stop(),
        standbys.stop().then(() => volumes.stop()),
        agent.stop(),
        peers.stop(),
        pulls.stop(),
      ]);
      await gateway?.then((started) => started.stop(), () => {});
      await files.stop();
      await logs.stop();
    },
    readiness() {
      const own = agent.readiness();
      const hosts = below.certificates()?.awaitedHosts() ?? [];
      const awaited = [
        ...own.awaited,
        ...hosts.map((host) => `the certificate of ${host}`),
        ...peers.awaited().map((name) => `the proxy of ${name}`),
      ];
      return { ...own, awaited };
    },
    metrics: () => [...agent.metrics(), ...disk.metrics()],
  };
}

/**
 * Calls the master on behalf of programs, which must not stop because one connection is broken.
 *
 * At first the calls use `direct`, which needs a direct connection to check the master's
 * certificate. Once Raft has had a leader here, only voters say who the master is. The check is
 * then unnecessary, and calls may be relayed around a broken connection.
 */
function relayedCalls(
  { consensus, state }: AppDependencies,
  direct: LeaderCalls,
): LeaderCalls["call"] {
  let master = direct;
  return (...call) => {
    if (consensus.hasRaftLeader) master = state.leaderCalls;
    return master.call(...call);
  };
}

/** Starts the etcd gateway for programs such as Patroni, which forwards to the master. */
async function startGateway(callMaster: LeaderCalls["call"]): Promise<EtcdGateway> {
  const { EtcdGateway } = await import("../patroni_store/gateway/mod.ts");
  return await EtcdGateway.start((request, ...options) =>
    STORE_SERVICE.call(request, (service, body) => callMaster(service, body, ...options))
  );
}

/** `check` throws if programs cannot be run, and warns if their children cannot be signalled. */
function checkPermission(check: () => string | undefined): void {
  let cause: unknown;
  try {
    if (check() === undefined) return;
  } catch (error) {
    if (error instanceof CannotRun) throw error;
    cause = error;
  }
  const reason = "--deploys runs any program that is deployed: give the permission --allow-run";
  throw new ClusterError("NOT_PERMITTED", reason, { cause });
}

/**
 * Calls whose answers may be obeyed. A joining node learns who the master is from whichever member
 * admits it, so the master's own certificate must show that it may vote.
 */
export function trustedCalls(
  { id, events }: HostNode,
  { membership, connections, rpc }: AppDependencies,
): MemberCalls {
  let hasWarned = false;
  const check = (master: NodeId): void => {
    if (membership.isSecured) {
      if (master === id || hasVoterCertificate(connections, master)) return;
      throw new ClusterError("FORBIDDEN", "The master has no voter's certificate");
    }
    const remote = membership.members()
      .find(({ state, address }) => isLive(state) && !isLoopback(parseAddress(address).host));
    if (remote === undefined) return;
    const message = `Ignoring deploys while ${remote.address} is a member: ${OPEN_CLUSTER}`;
    if (!hasWarned) events.emit({ event: "warning", code: "NOT_PERMITTED", message });
    hasWarned = true;
    throw new ClusterError("NOT_PERMITTED", message);
  };
  return {
    async call(member, request) {
      // Checked before too, so that the master sees a member that does not obey as away.
      if (!membership.isSecured) check(member);
      const reply = await rpc.client.call(member, request);
      check(member);
      return reply;
    },
  };
}

/** Whether a member has shown a voter's certificate on a connection that is still open. */
function hasVoterCertificate(connections: Connections, member: NodeId): boolean {
  return [...connections.open].some(({ link, peer }) =>
    peer.node === member && peer.role !== "client" && isOfVoter(link)
  );
}
