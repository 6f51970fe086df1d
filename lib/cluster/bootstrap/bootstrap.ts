import {
  type Address,
  CLUSTER_VERSION,
  ClusterError,
  composedName,
  isJsonObject,
  type Link,
  type Message,
  type Millis,
  parseAddress,
  SEE_NEEDS,
  Signal,
  VERSION_TAG,
} from "../../base/core/mod.ts";
import { ANNOUNCED_CAPABILITIES, ANNOUNCED_TAG } from "../../base/previous_release/mod.ts";
import { FOUNDING_WAIT_MS, TWIN_MS } from "./limits.ts";
import { leadershipMessage, withFolderTag } from "../consensus/mod.ts";
import { type ForcedCluster, forcedText } from "./force_new_cluster.ts";
import { type FormerMember, FormerMembers } from "./former_members.ts";
import { forceWhereLost } from "./forced_return.ts";
import { ExpectBootstrap, GATHER } from "./expect_bootstrap.ts";
import { type Hello, helloMessage, type Messages, type Welcome } from "../../base/transport/mod.ts";
import { numberOf } from "../../base/wire/mod.ts";
import { AddressCheck, checkVoterAddresses } from "./address_check.ts";
import { Admission, checkNewEnough } from "./admission.ts";
import type { BootstrapParts, BootstrapPlan } from "./bootstrap_plan.ts";
import { Seekers } from "./seekers.ts";
import { checkJoining, falseIfAbandoned, joinCluster, noCluster, parseJoined } from "./join.ts";
import type { JoinPlan } from "./join_round.ts";
import { checkKeptEngine, IdentityKeeper, identityOf, type KeptIdentity } from "./kept_identity.ts";
import { servicesInRecord } from "../membership/mod.ts";
import type { SelfDescription } from "../membership/swim/mod.ts";
import type { ClusterIdentity, NodeContext } from "../../base/part/mod.ts";
import { refusedReturn, rejoinCluster } from "./rejoin.ts";
import { findTwin, runsElsewhere, TwinWatch, watchFormer } from "./twin.ts";

/** Brings a node into a cluster: it rejoins its own, joins another, or creates one. */
export class Bootstrap {
  /** The part's name. */
  readonly name = "bootstrap";
  /** The handlers for joins, address checks and `--expect`. */
  readonly messages: Messages = {
    [GATHER]: {
      from: "anyone",
      needs: SEE_NEEDS,
      receive: (connection, message) =>
        connection.send({ ...this.#gatherAnswer(message), ...numberOf(message) }),
    },
    "join": {
      from: "member",
      receive: (connection, message) => void this.#admission.admit(connection, message),
    },
    "address-check": {
      from: "member",
      receive: (_, message) => this.addressCheck.receive(message),
    },
  };
  /** Emitted once, when the node becomes a member. */
  readonly onMember: Signal<[identity: ClusterIdentity]> = new Signal();
  /** Members that dial this address while the node is joining. */
  readonly seekers: Seekers;
  /** Checks that members can be dialled at their advertised addresses. */
  readonly addressCheck: AddressCheck;
  /** The absent and the removed members. */
  readonly former: FormerMembers;
  /** Saves the node's identity. */
  readonly keeper: IdentityKeeper;
  readonly #context: NodeContext;
  readonly #plan: BootstrapPlan;
  readonly #kept: KeptIdentity | undefined;
  readonly #below: BootstrapParts;
  readonly #admission: Admission;
  readonly #twins: TwinWatch;
  readonly #startedAt: Millis;
  /** Aborted when the node stops. */
  readonly #over = new AbortController();
  /** Set while this node waits for the other `--expect` nodes. */
  #gathering: ExpectBootstrap | undefined;
  /** The services that have a route, as far as this node knows. */
  #routed: readonly string[];
  #isFounder = false;

  /** Creates the part. `kept` is the identity stored by an earlier run, if any. */
  constructor(
    context: NodeContext,
    plan: BootstrapPlan,
    kept: KeptIdentity | undefined,
    below: BootstrapParts,
  ) {
    const { ports, store } = context;
    const { local, membership, consensus, peers } = below;
    this.#context = context;
    this.#plan = plan;
    this.#kept = kept;
    this.#routed = kept?.routed ?? [];
    this.#below = below;
    this.#startedAt = ports.clock.now();
    this.former = new FormerMembers(membership, kept?.former);
    this.seekers = new Seekers(ports.clock, () => local.ownAddress.hasOthers(plan.named));
    this.addressCheck = new AddressCheck(context, membership, peers);
    checkVoterAddresses(context, membership, consensus, this.addressCheck);
    this.#admission = new Admission(
      context,
      membership,
      consensus,
      this.addressCheck,
      plan.voterRefusal,
      below.version,
    );
    this.keeper = new IdentityKeeper(
      store,
      ports.clock,
      () => this.#identity(),
      (error) => context.fail(ClusterError.from(error)),
    );
    if (plan.certified !== undefined) plan.certified.changed = () => this.keeper.saveOrStop();
    this.#twins = new TwinWatch(ports, local, consensus, (error) => context.fail(error));
    membership.onTwin.subscribe((address) => void this.#twins.look(address));
    local.onReaddress.subscribe(() => {
      // Only the address changes: leadership, locks and pending requests are unaffected.
      const cause = "a connection to another member showed its address";
      membership.step({ type: "readdress", ...local.self, cause });
      this.keeper.saveOrStop();
    });
  }

  /** Stops looking for a cluster, and saves the node's identity a last time. */
  stop(): void {
    this.#over.abort();
    this.keeper.stop();
    this.addressCheck.stop();
  }

  /**
   * Rejoins, joins or creates a cluster, according to the options.
   *
   * @throws {ClusterError} `NO_CLUSTER` if no member answered, or the cluster's refusal.
   */
  async enter(): Promise<void> {
    const { join, makeMasterOnError, expect } = this.#plan;
    if (this.#kept !== undefined) return await this.#resume(this.#kept);
    if (this.#plan.forceNewCluster) {
      throw new ClusterError(
        "BAD_REQUEST",
        "--force-new-cluster needs the --data directory of a voter of the lost cluster",
      );
    }
    if (expect !== undefined) return await this.#gather(expect);
    const tried = new Map<string, string>();
    if (await this.#join(join, makeMasterOnError ? "found" : "fail", tried)) return;
    if (await this.#joinSeekers(tried)) return;
    if (makeMasterOnError) return await this.#found();
    throw noCluster(join, tried, [...this.seekers.passedBy]);
  }

  /** The members that could return with their data, and the voters, present or not. */
  get remembered(): FormerMember[] {
    return [...this.former.absent, ...this.#below.names.all];
  }

  /** Saves which services have a route: after a restart, the state may be unreachable. */
  setRouted(services: readonly string[]): void {
    if (JSON.stringify(services) === JSON.stringify(this.#routed)) return;
    this.#routed = services;
    this.keeper.saveOrStop({ blocks: false });
  }

  /** Refuses a member whose release is behind the cluster version. */
  checkVersion({ node, version = 0 }: Hello): void {
    if (node !== undefined) checkNewEnough(node.name, version, this.#below.version.known);
  }

  /** Answers a `gather` request from a node started with `--expect`. */
  #gatherAnswer(message: Message): Message {
    return this.#gathering?.answer(message) ??
      { type: GATHER, cluster: this.#below.local.cluster ?? null };
  }

  async #found(): Promise<void> {
    const { ports, self } = this.#context;
    const { consensus } = this.#below;
    const certified = this.#plan.certified?.cluster;
    let cluster = certified ?? ports.ids.next();
    if (consensus.claim !== undefined) {
      const { clusterToFound } = await import("./claim_state.ts");
      const owner = await consensus.claim(cluster);
      cluster = await clusterToFound(ports, owner, self.address, certified);
      checkJoining(this.#context);
    }
    this.#becomeMember({ cluster, isFounder: true });
  }

  /** Makes this node a member. Called once per process. */
  #becomeMember(identity: ClusterIdentity): void {
    this.#below.membership.enter(identity.cluster, this.#description());
    this.#below.local.cluster = identity.cluster;
    this.#isFounder = identity.isFounder;
    // The identity must be durable before the node votes or acknowledges anything under it.
    this.keeper.save();
    this.onMember.emit(identity);
  }

  /** This node's member record, as sent in a join. */
  #description(): SelfDescription {
    const { local: { self }, registry } = this.#below;
    const incarnation = (this.#kept?.incarnation ?? 0) + 1;
    const tags = {
      ...withFolderTag(this.#plan.tags, this.#context.store.isDurable),
      [VERSION_TAG]: String(CLUSTER_VERSION),
      [ANNOUNCED_TAG]: ANNOUNCED_CAPABILITIES.join(","),
    };
    return { ...self, tags, services: servicesInRecord(tags, registry.names), incarnation };
  }

  #identity(): KeptIdentity | undefined {
    const { local, membership, consensus: { view: { voters } }, names } = this.#below;
    const { self, engine } = local;
    const { cluster } = membership;
    if (cluster === undefined) return undefined;
    const known = { cluster, isFounder: this.#isFounder, membership: membership.machine, voters };
    const identity = identityOf({ self, ...known, names, kept: this.#kept });
    const { certified } = this.#plan;
    const former = this.former.toJSON();
    return {
      ...identity,
      ...(former === undefined ? {} : { former }),
      ...(this.#routed.length === 0 ? {} : { routed: this.#routed }),
      ...(engine === undefined ? {} : { engine }),
      ...(this.#context.ports.userCheck?.isOn ? { ownUser: true } : {}),
      ...(certified === undefined ? {} : { certified: certified.keep() }),
    };
  }

  /** Creates a cluster with the other expected nodes, or joins the one that they created. */
  async #gather(expected: number): Promise<void> {
    const { join, joinsNobody } = this.#plan;
    const seekers = joinsNobody ? undefined : this.seekers;
    const gathering = new ExpectBootstrap(this.#context, join, expected, seekers);
    this.#gathering = gathering;
    while (true) {
      const outcome = await gathering.run(this.#over.signal);
      // If the member that was found is gone before the join, keep waiting.
      if (outcome === "join") {
        if (await this.#join(join, "ask-again").catch(falseIfRetryable)) break;
      } else if (await this.#joinSeekers()) break;
      if (outcome !== "found") continue;
      await this.#found();
      break;
    }
    this.#gathering = undefined;
  }

  /**
   * Joins through members that dial this address. The node belonged to their cluster before it
   * restarted, so creating one now would make a second cluster.
   */
  async #joinSeekers(tried?: Map<string, string>): Promise<boolean> {
    const { joinsNobody, port, advertise } = this.#plan;
    // No member can know a port that the system has just assigned.
    const waitMs = port === 0 && advertise === undefined ? 0 : FOUNDING_WAIT_MS;
    const foundsAt = this.#startedAt + waitMs;
    const how = ", which dialled this node as a member of its cluster";
    const join = (those: Address[], isFirst: boolean) => {
      const otherwise = isFirst ? "found" : "ask-again";
      return this.#join(those, otherwise, tried, how).catch(falseIfRetryable);
    };
    const isIn = !joinsNobody &&
      await this.seekers.joinThrough(foundsAt, this.#over.signal, join);
    // A node that was stopped meanwhile must not create a cluster.
    if (!isIn) checkJoining(this.#context);
    return isIn;
  }

  /** Tries to join through one of the addresses. `tried` collects the last outcome of each. */
  #join(
    addresses: readonly Address[],
    otherwise: JoinPlan["otherwise"],
    tried = new Map<string, string>(),
    how = "",
  ): Promise<boolean> {
    const joining = joinCluster(this.#context.ports, {
      id: this.#context.id,
      addresses,
      otherwise,
      hello: this.#hello(),
      life: this.#below.local.life,
      request: (link) => {
        const { local, local: { ownAddress } } = this.#below;
        if (ownAddress.isGuess) local.setAddress(ownAddress.localEndOf(link));
        return { type: "join", id: 1, member: this.#description() };
      },
      admitted: (link, welcome, joined) => {
        checkJoining(this.#context);
        const { cluster, leadership } = parseJoined(joined, link);
        this.#below.consensus.expect(leadership);
        this.#becomeMember({ cluster, isFounder: false });
        this.#joinedThrough(link, welcome, joined);
      },
      isOver: () => this.#context.phase !== "joining",
      attempted: (address, ok, message) => {
        tried.set(address, message);
        const told = message + (ok ? how : "");
        this.#context.events.emit({ event: "join-attempt", address, ok, message: told });
      },
    });
    return otherwise === "fail" ? joining : joining.catch(falseIfAbandoned);
  }

  /**
   * Resumes from the stored identity: the node is a member at once, and then contacts the others.
   */
  async #resume(kept: KeptIdentity): Promise<void> {
    const { cluster, isFounder } = kept;
    const { consensus, local, local: { ownAddress } } = this.#below;
    checkKeptEngine(this.#context.store, kept.engine, local.engine);
    await this.#checkAlone(kept);
    if (consensus.claim !== undefined) {
      const { checkOwner } = await import("./claim_state.ts");
      checkOwner(await consensus.claim(cluster), cluster);
    }
    if (ownAddress.isGuess) local.setAddress(ownAddress.atBoundPort(kept.address));
    const said = this.#description();
    const forced = await forceWhereLost(this.#context, local, kept, this.#plan, said);
    checkJoining(this.#context);
    this.#becomeMember({ cluster, isFounder });
    const { address, name } = this.#context.self;
    if (kept.address !== address) {
      // The node has moved, or its data directory is a copy. If the original starts at the old
      // address, one of the two must stop.
      const former = parseAddress(kept.address);
      const hello = () => this.#hello();
      const found = () => void this.#twins.look(kept.address);
      watchFormer(this.#context.ports, former, local, hello, found, this.#over.signal);
    }
    // Skip stored members with this node's address or name: they have moved or are gone. If not,
    // gossip will bring them back.
    const members = kept.members.filter((member) =>
      isJsonObject(member) && member["address"] !== address &&
      composedName(String(member["name"])) !== name
    );
    this.#below.membership.step({ type: "join", members });
    if (forced !== undefined) this.#forced(forced);
    const rejoining = rejoinCluster(this.#context.ports, {
      id: this.#context.id,
      addresses: this.#plan.join,
      self: address,
      hello: this.#hello(),
      life: local.life,
      request: () => ({ type: "join", id: 1, member: this.#description() }),
      admitted: (link, welcome, joined) => this.#joinedThrough(link, welcome, joined),
      signal: this.#over.signal,
      isOneOfSeveral: kept.members.length > 0,
      hasCompany: () => this.#below.peers.connected > 0,
      attempted: (tried, ok, message) =>
        this.#context.events.emit({ event: "join-attempt", address: tried, ok, message }),
    });
    rejoining.catch((error) => this.#context.fail(refusedReturn(error, cluster)));
  }

  /** Checks that this node is not running at its former address, from the original directory. */
  async #checkAlone({ address, id }: KeptIdentity): Promise<void> {
    const { local } = this.#below;
    if (local.ownAddress.isBoundTo(address)) return;
    const where = parseAddress(address);
    if (await findTwin(this.#context.ports, where, local, TWIN_MS) !== undefined) {
      throw runsElsewhere(where, id);
    }
    checkJoining(this.#context);
  }

  /** This node's hello to other members. */
  #hello(): Message {
    const { cluster, self: node, engine, queues } = this.#below.local;
    return helloMessage({ role: "member", channel: "control", cluster, node, engine, queues });
  }

  /**
   * Handles a hello with this node's own id. From another address, it may come from a process
   * started from a copy of the data directory.
   */
  metItself(hello: Hello | undefined): void {
    const { cluster, self, ownAddress } = this.#below.local;
    if (this.#over.signal.aborted) return;
    const { address } = hello?.node ?? self;
    const isElsewhere = address !== self.address && address !== ownAddress.bound;
    if (isElsewhere && hello?.cluster === cluster) void this.#twins.look(address);
  }

  /** After a forced recovery, warns of possible data loss and removes the lost voters. */
  #forced(forced: ForcedCluster): void {
    const { membership, consensus } = this.#below;
    const message = forcedText(forced, forced.lostVoters.map((id) => consensus.nameOf(id)));
    this.#context.events.emit({ event: "warning", code: "NO_QUORUM", message });
    for (const node of forced.lostVoters) membership.step({ type: "remove", node });
  }

  /** Adopts the connection to the member that admitted this node, and the state in its reply. */
  #joinedThrough(link: Link, welcome: Welcome, joined: Message): void {
    const { membership, consensus } = this.#below;
    const { leadership, members } = parseJoined(joined, link);
    this.#below.local.learnAddress(link);
    const { id, name, address } = welcome.node;
    const peer = { role: "member", node: id, name, channel: "control" } as const;
    this.#below.peers.accept(this.#below.connections.establish(link, peer), address);
    membership.step({ type: "join", members, through: id });
    consensus.leaderTold(id, leadershipMessage(leadership));
    membership.readJoinAnswer(joined);
    this.addressCheck.checkHost(id, address, link.remote);
    // Save now, so that after a crash the node knows a member to rejoin through. Do not throw: the
    // caller would close a connection that it no longer owns.
    this.keeper.saveOrStop();
  }
}

function falseIfRetryable(error: unknown): false {
  if (error instanceof ClusterError && error.retryable) return false;
  throw error;
}
