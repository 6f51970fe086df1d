import {
  type Address,
  ClusterError,
  composedName,
  isJsonObject,
  type Link,
  type Message,
  type Millis,
  parseAddress,
  SEE_NEEDS,
  Signal,
  unsupported,
  withCapabilities,
} from "../core/mod.ts";
import { FOUNDING_WAIT_MS, TWIN_MS } from "./limits.ts";
import { leadershipMessage, withFolderTag } from "../consensus/mod.ts";
import { type ForcedCluster, forcedText } from "./force_new_cluster.ts";
import { forceWhereLost } from "./forced_return.ts";
import { ExpectBootstrap, GATHER } from "./expect_bootstrap.ts";
import {
  checkEngine,
  checkQueueStore,
  type Hello,
  helloMessage,
  type Messages,
  type Welcome,
} from "../transport/mod.ts";
import { numberOf } from "../wire/mod.ts";
import { AddressCheck, checkVoterAddresses } from "./address_check.ts";
import { Admission } from "./admission.ts";
import type { BootstrapParts, BootstrapPlan } from "./bootstrap_plan.ts";
import { Seekers } from "./seekers.ts";
import { checkJoining, falseIfAbandoned, joinCluster, noCluster, parseJoined } from "./join.ts";
import type { JoinPlan } from "./join_round.ts";
import { checkKeptEngine, IdentityKeeper, identityOf, type KeptIdentity } from "./kept_identity.ts";
import type { SelfDescription } from "../membership/swim/mod.ts";
import type { ClusterIdentity, NodeContext } from "../part/mod.ts";
import { refusedReturn, rejoinCluster } from "./rejoin.ts";
import { findTwin, runsElsewhere, TwinWatch, watchFormer } from "./twin.ts";

/** A node's way into a cluster: back to its own, into another's, or into one that it founds. */
export class Bootstrap {
  /** Its name among the parts. */
  readonly name = "bootstrap";
  /** How nodes ask to become members, or to found a cluster together. */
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
  /** The node is a member from now on; told once. */
  readonly onMember: Signal<[identity: ClusterIdentity]> = new Signal();
  /** Members that look for one of theirs at this address, while it joins. */
  readonly seekers: Seekers;
  /** Whether members can be dialled at the addresses that they give. */
  readonly addressCheck: AddressCheck;
  /** Keeps who the node is. */
  readonly keeper: IdentityKeeper;
  readonly #context: NodeContext;
  readonly #plan: BootstrapPlan;
  readonly #kept: KeptIdentity | undefined;
  readonly #below: BootstrapParts;
  readonly #admission: Admission;
  readonly #twins: TwinWatch;
  readonly #startedAt: Millis;
  /** Aborted when the node is no longer a member. */
  readonly #over = new AbortController();
  /** While this node waits for those with whom it founds. */
  #gathering: ExpectBootstrap | undefined;
  /** The services that have a route, as far as this node knows. */
  #routed: readonly string[];
  #isFounder = false;

  /**
   * Belongs to no cluster yet.
   *
   * @param kept who the node was in its life before this one, if it had one.
   * @param below the parts that it leads into a cluster.
   */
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
    this.seekers = new Seekers(ports.clock, () => local.ownAddress.hasOthers(plan.named));
    this.addressCheck = new AddressCheck(context, membership, peers);
    checkVoterAddresses(context, membership, consensus, this.addressCheck);
    this.#admission = new Admission(context, membership, consensus, this.addressCheck);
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
      // The same member says more of itself: whatever it leads, holds or waits for goes on.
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
   * Takes the place that the node had, joins a cluster, or founds one, as its options say.
   *
   * @throws {ClusterError} `NO_CLUSTER` when nobody answered, or what the cluster refused with.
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

  /** Saves which services have a route: after a restart, the state may be unreachable. */
  setRouted(services: readonly string[]): void {
    if (JSON.stringify(services) === JSON.stringify(this.#routed)) return;
    this.#routed = services;
    this.keeper.saveOrStop();
  }

  /**
   * Refuses a member that would ignore the routes. A voter is exempt, since a quorum may need it:
   * it stops by itself when it reaches a route in the log.
   */
  checkRouteSupport({ node, cluster, capabilities }: Hello): void {
    if (this.#routed.length === 0 || node === undefined || capabilities.includes("routes")) return;
    if (this.#below.consensus.view.voters.includes(node.id)) return;
    const { message } = unsupported("routes", `Member ${node.name}`);
    // REMOVED is the only refusal that stops a 0.1.0 node that is a member already.
    throw new ClusterError(
      cluster === undefined ? "NOT_SUPPORTED" : "REMOVED",
      `${message}, or delete all routes`,
    );
  }

  /** Answers another node that waits for those with whom it founds. */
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

  /**
   * The node is in a cluster now: it is a member when this returns. Called once in the life of a
   * process.
   */
  #becomeMember(identity: ClusterIdentity): void {
    this.#below.membership.enter(identity.cluster, this.#description());
    this.#below.local.cluster = identity.cluster;
    this.#isFounder = identity.isFounder;
    // Nothing may be promised under an identity that a crash could take away.
    this.keeper.save();
    this.onMember.emit(identity);
  }

  /** What the node says of itself when it joins. */
  #description(): SelfDescription {
    const { local: { self }, registry } = this.#below;
    const incarnation = (this.#kept?.incarnation ?? 0) + 1;
    const given = withFolderTag(this.#plan.tags, this.#context.store.isDurable);
    const tags = withCapabilities(given, registry.names);
    return { ...self, tags, services: registry.names, incarnation };
  }

  #identity(): KeptIdentity | undefined {
    const { local, membership, consensus: { view: { voters } }, names } = this.#below;
    const { self, engine } = local;
    const { cluster } = membership;
    if (cluster === undefined) return undefined;
    const known = { cluster, isFounder: this.#isFounder, membership: membership.machine, voters };
    const identity = identityOf({ self, ...known, names, kept: this.#kept });
    const { certified } = this.#plan;
    return {
      ...identity,
      ...(this.#routed.length === 0 ? {} : { routed: this.#routed }),
      ...(engine === undefined ? {} : { engine }),
      ...(certified === undefined ? {} : { certified: certified.keep() }),
    };
  }

  /** Founds together with the others that are expected, or joins those of them who have. */
  async #gather(expected: number): Promise<void> {
    const { join, joinsNobody } = this.#plan;
    const seekers = joinsNobody ? undefined : this.seekers;
    const gathering = new ExpectBootstrap(this.#context, join, expected, seekers);
    this.#gathering = gathering;
    while (true) {
      const outcome = await gathering.run(this.#over.signal);
      // The node that has the cluster may be gone before we reach it: then the waiting goes on.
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
   * Joins through members that look for this node: it was one of theirs before it was started anew,
   * and a cluster that it founded now would be a second one.
   */
  async #joinSeekers(tried?: Map<string, string>): Promise<boolean> {
    const { joinsNobody, port, advertise } = this.#plan;
    // Nobody can know a port that the system has just given.
    const waitMs = port === 0 && advertise === undefined ? 0 : FOUNDING_WAIT_MS;
    const foundsAt = this.#startedAt + waitMs;
    const how = ", which dialled this node as a member of its cluster";
    const join = (those: Address[], isFirst: boolean) => {
      const otherwise = isFirst ? "found" : "ask-again";
      return this.#join(those, otherwise, tried, how).catch(falseIfRetryable);
    };
    const isIn = !joinsNobody &&
      await this.seekers.joinThrough(foundsAt, this.#over.signal, join);
    // A node that was told to leave meanwhile founds nothing either.
    if (!isIn) checkJoining(this.#context);
    return isIn;
  }

  /** Tries to be let in through one of the addresses; `tried` gets what came of each last. */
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
      request: (link, { engine, queues }) => {
        const { local, local: { ownAddress } } = this.#below;
        // Members of an older version let everybody in.
        checkEngine(engine, local.engine);
        checkQueueStore(queues, local.queues);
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

  /** Takes the place that the node had: it is a member at once, and shows itself to the others. */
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
      // It has moved, or its folder is a copy: should the original be started where it was, one of
      // the two stops.
      const former = parseAddress(kept.address);
      const hello = () => this.#hello();
      const found = () => void this.#twins.look(kept.address);
      watchFormer(this.#context.ports, former, local, hello, found, this.#over.signal);
    }
    // A member that was at the address which is ours now has moved, or is gone; if not, the others
    // will tell us.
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

  /**
   * A folder and its copy must not both run: asks at the node's former address, unless this node is
   * there itself.
   */
  async #checkAlone({ address, id }: KeptIdentity): Promise<void> {
    const { local } = this.#below;
    if (local.ownAddress.isBoundTo(address)) return;
    const where = parseAddress(address);
    if (await findTwin(this.#context.ports, where, local, TWIN_MS) !== undefined) {
      throw runsElsewhere(where, id);
    }
    checkJoining(this.#context);
  }

  /** How it introduces itself to members. */
  #hello(): Message {
    const { cluster, self: node, engine, queues } = this.#below.local;
    return helloMessage({ role: "member", channel: "control", cluster, node, engine, queues });
  }

  /**
   * Somebody said hello under this very node's id. At another address that may be a node that was
   * started from a copy of its folder.
   */
  metItself(hello: Hello | undefined): void {
    const { cluster, self, ownAddress } = this.#below.local;
    if (this.#over.signal.aborted) return;
    const { address } = hello?.node ?? self;
    const isElsewhere = address !== self.address && address !== ownAddress.bound;
    if (isElsewhere && hello?.cluster === cluster) void this.#twins.look(address);
  }

  /** This node is the only voter now: says what that may have cost, and keeps the others out. */
  #forced(forced: ForcedCluster): void {
    const { membership, consensus } = this.#below;
    const message = forcedText(forced, forced.lostVoters.map((id) => consensus.nameOf(id)));
    this.#context.events.emit({ event: "warning", code: "NO_QUORUM", message });
    for (const node of forced.lostVoters) membership.step({ type: "remove", node });
  }

  /** A member let this node in: its link is ours, and what it knows. */
  #joinedThrough(link: Link, welcome: Welcome, joined: Message): void {
    const { membership, consensus } = this.#below;
    const { leadership, members } = parseJoined(joined, link);
    this.#below.local.learnAddress(link);
    const { id, name, address } = welcome.node;
    const { capabilities } = welcome;
    const peer = { role: "member", node: id, name, channel: "control", capabilities } as const;
    this.#below.peers.accept(this.#below.connections.establish(link, peer), address);
    membership.step({ type: "join", members, through: id });
    consensus.leaderTold(id, leadershipMessage(leadership));
    membership.readJoinAnswer(joined);
    this.addressCheck.checkHost(id, address, link.remote);
    // A crash in the next moment must find somebody to come back to. The link is in use by now: the
    // code that asked to join must not hear of a failure, and close what it no longer owns.
    this.keeper.saveOrStop();
  }
}

function falseIfRetryable(error: unknown): false {
  if (error instanceof ClusterError && error.retryable) return false;
  throw error;
}
