import {
  type AppList,
  type DrainedProgram,
  IMAGE_CHECK_SERVICE,
  type VariablesView,
  type VolumeList,
  type VolumeView,
} from "../../../hosting/apps/protocol/mod.ts";
import { BACKUPS_SERVICE, type BackupStatus } from "../../../hosting/backups/protocol/mod.ts";
import { Client, FailoverClient, type SavedCluster } from "../../../messaging/client/mod.ts";
import {
  type ClusterPrograms,
  clusterPrograms,
  clusterStatus,
} from "../../../messaging/client/surveys/mod.ts";
import {
  ClusterError,
  type JsonObject,
  type Millis,
  parseTypedAddress,
  sleep,
} from "../../../base/core/mod.ts";
import { type MembersView, type MemberView, readMembersView } from "../../../base/wire/mod.ts";
import { withToken } from "../../access/with_token.ts";
import { voterAddresses } from "../../access/voter_addresses.ts";
import { type Flag, type ParsedArguments, parseFlags } from "../../arguments/flags.ts";
import { checkHealth, type HealthCheck } from "../../access/node_health.ts";
import { removeMember } from "../../access/remove_member.ts";
import {
  createToken,
  listTokens,
  revokeToken,
  type TokenOptions,
  type TokenView,
  trustedPins,
} from "../../access/tokens.ts";
import { type ClusterTarget, withConnection } from "../../access/with_client.ts";
import { AppClient, drainMember, type DrainOptions } from "../apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { JOIN_LIFE_MS } from "../../limits.ts";
import { throughSsh } from "../../ssh/mod.ts";
import { watchArrivals } from "./arrivals.ts";
import { failure } from "./checks.ts";
import type { Destinations, Host } from "./host.ts";
import { MACHINE_REQUEST_MS, MACHINE_RETRY_MS } from "./limits.ts";
import type { Session } from "./session.ts";

/** The typed client of `muster machine`. Each request connects again, since nodes restart. */
export class Cluster {
  readonly session: Session;
  /** Empty for an unsecured cluster, which is reached only directly. */
  readonly token: string;
  /** Grows as the members' hosts become known. */
  readonly destinations: Destinations;
  /** The members as of the last `refresh`. */
  view: MembersView = readMembersView({});
  /** The most voters that any `refresh` has seen: a restarted one may lose its vote for a while. */
  mostVoters = 0;
  #addresses: readonly string[];
  readonly #context: CommandContext;

  private constructor(session: Session, entry: SavedCluster, context: CommandContext) {
    this.session = session;
    this.token = entry.token;
    this.destinations = { ...entry.ssh };
    this.#addresses = [...new Set([...entry.addresses, ...Object.keys(this.destinations)])];
    this.#context = context;
  }

  /** Connects, directly or through SSH, and reads the members. */
  static async open(session: Session, entry: SavedCluster): Promise<Cluster> {
    let { context } = session;
    if (entry.token !== "") {
      const route = await throughSsh(context, session.ssh, entry);
      context = await withToken(route.context, entry.token);
    }
    const cluster = new Cluster(session, entry, context);
    await cluster.refresh();
    return cluster;
  }

  /** The cluster's ID. */
  get id(): string {
    return String(this.view.cluster);
  }

  /** The members that are running or expected back. */
  get members(): MemberView[] {
    return this.view.members.filter(({ state, removed, superseded }) =>
      state !== "guest" && !removed && !superseded
    );
  }

  /** The voters' addresses, and those of the members that may take their place. */
  get addresses(): string[] {
    const eligible = this.members.filter(({ role }) => role !== "observer");
    return voterAddresses(this.view, eligible.map(({ address }) => address));
  }

  /** Reads the members again. */
  async refresh(): Promise<void> {
    this.view = await this.#patiently(async () => {
      await using client = await this.#connect();
      const view = readMembersView(await client.request({ type: "members" }, MACHINE_REQUEST_MS));
      if (view.cluster !== null) return view;
      throw new ClusterError("NOT_READY", `${client.node.name} has not joined its cluster yet`);
    });
    this.#addresses = [...new Set([...this.addresses, ...this.#addresses])];
    this.mostVoters = Math.max(this.mostVoters, this.members.filter(votes).length);
  }

  /** The members that the list has dropped, as far as the one that answers remembers them. */
  forgottenMembers(): Promise<MemberView[]> {
    return this.#patiently(async () => {
      await using client = await this.#connect();
      const reply = await client.request({ type: "members", forgotten: true }, MACHINE_REQUEST_MS);
      return readMembersView({ members: reply["forgotten"] }).members;
    });
  }

  /** The versions of the members that answer, by name. */
  async versions(): Promise<Map<string, string>> {
    await using client = await this.#connect();
    const all = await clusterStatus(this.#context.ports(), this.view, MACHINE_REQUEST_MS, client);
    return new Map(all.flatMap(({ name, version }) => version === null ? [] : [[name, version]]));
  }

  /** The address of the backup repository, if there is one. */
  async repository(): Promise<string | undefined> {
    return (await this.backupStatus())?.settings?.repository;
  }

  /** The status of backups, unless the cluster is unsecured and so has none. */
  async backupStatus(): Promise<BackupStatus | undefined> {
    const { ports, addresses } = this.#target();
    await using client = await FailoverClient.connect(ports, addresses);
    try {
      const patience = { timeoutMs: MACHINE_REQUEST_MS };
      return await BACKUPS_SERVICE
        .call({ op: "status" }, (service, body) => client.askMaster(service, body, patience));
    } catch (error) {
      if (ClusterError.from(error).code !== "UNKNOWN_SERVICE") throw error;
      return undefined;
    }
  }

  /** Has a member start a tiny image. Images are optional, so it returns a failure as a warning. */
  async tryImages({ destination }: Host, address: string): Promise<string[]> {
    try {
      await using client = await this.#connect([address]);
      const node = client.node.id;
      await client.call({
        service: IMAGE_CHECK_SERVICE.name,
        body: {},
        node,
        timeoutMs: MACHINE_REQUEST_MS,
      });
      return [];
    } catch (thrown) {
      const { message, retryable } = ClusterError.from(thrown);
      const scope = retryable ? "images were not tried" : "the check for container images failed";
      return [`${destination}: ${scope}: ${message}`];
    }
  }

  /** Drains a member with progress, and returns whether everything has moved. */
  async drain(member: MemberView): Promise<boolean> {
    return (await this.moveOff(member)).length === 0;
  }

  /** Drains a member with progress, and returns the programs that cannot move. */
  async moveOff(
    { id, name }: MemberView,
    options: DrainOptions = {},
  ): Promise<readonly DrainedProgram[]> {
    await using apps = await AppClient.connect({ ...this.#target(), timeoutMs: undefined });
    const print = (line: string) => this.session.say(`${name}: ${line}`);
    print("draining");
    const { stuck } = await drainMember(apps, this.#context, id, print, options);
    return stuck;
  }

  /** Ends a member's drain. */
  async undrain(node: string): Promise<void> {
    await this.#patiently(async () => {
      await using apps = await AppClient.connect(this.#target());
      await apps.ask({ op: "drain", node, undo: true });
    });
  }

  /** The applications, and the members that are drained. */
  apps(): Promise<AppList> {
    return this.#patiently(async () => {
      await using apps = await AppClient.connect(this.#target());
      return await apps.ask({ op: "list" });
    });
  }

  /** Removes a member permanently. The reply says what became of the tokens on its host. */
  remove(node: string, force = false): Promise<JsonObject> {
    return this.#patiently(() => removeMember(this.#target(), node, force));
  }

  /** The volumes of all applications, with the copies that members report. */
  volumes(): Promise<VolumeList> {
    return this.#patiently(async () => {
      await using apps = await AppClient.connect(this.#target());
      return await apps.ask({ op: "volumes", sizes: true });
    });
  }

  /** The volumes that have a standby. None if the master cannot say. */
  async standbyVolumes(): Promise<VolumeView[]> {
    try {
      await using apps = await AppClient.connect(this.#target());
      const { volumes } = await apps.ask({ op: "volumes" });
      return volumes.filter(({ standby }) => standby !== undefined);
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      return [];
    }
  }

  /** The variables of each application's live release. None if the master cannot say. */
  async variables(): Promise<Map<string, VariablesView>> {
    const variables = new Map<string, VariablesView>();
    try {
      await using apps = await AppClient.connect(this.#target());
      for (const { name: app } of (await apps.ask({ op: "list" })).apps) {
        variables.set(app, await apps.ask({ op: "variables", app }));
      }
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
    }
    return variables;
  }

  /** The programs of the members that answer. */
  programs(): Promise<ClusterPrograms> {
    return this.#patiently(() => withConnection(this.#target(), clusterPrograms));
  }

  /** The valid tokens. */
  async tokens(): Promise<TokenView[]> {
    const { tokens } = await this.#patiently(() => listTokens(this.#target()));
    return tokens;
  }

  /** Throws the cluster's refusal unless our token is an admin's. */
  async checkAdmin(): Promise<void> {
    await this.tokens();
  }

  /** Creates an admin token that never expires. */
  createAdminToken(note: string): Promise<string> {
    return this.#createToken({ kind: "admin", roles: ["admin"], uses: null, lifeMs: null }, note);
  }

  /** Creates a token with which one machine can join. */
  createJoinToken(kind: "voter" | "join", note: string): Promise<string> {
    return this.#createToken({ kind, uses: 1, lifeMs: JOIN_LIFE_MS }, note);
  }

  /** Revokes a token by its ID. */
  async revokeToken(id: string): Promise<void> {
    await this.#patiently(() => revokeToken(this.#target(), id));
  }

  /** The pins of the CAs that the cluster trusts now. */
  trustedPins(): Promise<string[]> {
    return this.#patiently(() => trustedPins(this.#target()));
  }

  /** The arguments and context with which another command, which has these flags, runs here. */
  invocation(
    flags: readonly Flag[],
    words: readonly string[] = [],
  ): [ParsedArguments, CommandContext] {
    const alive = this.members.filter(({ state }) => state === "alive");
    const addresses = alive.map(({ address }) => address).join();
    return [parseFlags([...words, "--clusterip", addresses], flags), this.#context];
  }

  /**
   * Waits until a member and its programs are healthy, and the cluster passes `check`. The time
   * starts again whenever more of an image has arrived there.
   *
   * @returns its warnings, such as an application that has never started there.
   */
  async awaitHealth(
    { name, address }: Pick<MemberView, "name" | "address">,
    check: Pick<HealthCheck, "mayFail" | "needsFailover"> = {},
    timeoutMs: Millis = this.session.startMs,
  ): Promise<string[]> {
    const target = { ...this.#target([address]), timeoutMs };
    const hasProgressed = watchArrivals(this.session, this.destinations[address] ?? name);
    const patience = { isWaiting: true, hasProgressed };
    const { reasons, warnings = [] } = await checkHealth(target, { ...check, ...patience });
    if (reasons.length > 0) throw failure(`${name} is not healthy: ${reasons.join("; ")}`);
    return warnings;
  }

  /** Like `awaitHealth`, but ignores programs: a held cluster starts none. */
  awaitQuorum({ name, address }: Pick<MemberView, "name" | "address">, mayFail = 0): Promise<void> {
    return this.#patiently(async () => {
      const health = await checkHealth(this.#target([address]), { mayFail });
      if (health.reasons.length === 0) return;
      throw new ClusterError("NOT_READY", `${name} is not healthy: ${health.reasons.join("; ")}`);
    }, this.session.startMs);
  }

  /** Waits until a member is alive at an address, and returns it. */
  awaitMember(address: string, timeoutMs: Millis = this.session.startMs): Promise<MemberView> {
    return this.#patiently(async () => {
      await this.refresh();
      const found = this.members.find((each) => each.address === address && each.state === "alive");
      if (found !== undefined) return found;
      const reason = `No member is alive at ${address}: see journalctl -u muster there`;
      throw new ClusterError("NOT_READY", reason);
    }, timeoutMs);
  }

  async #createToken(options: TokenOptions, note: string): Promise<string> {
    const { token } = await this.#patiently(() => createToken(this.#target(), options, note));
    return token;
  }

  #target(members: readonly string[] = this.#addresses): ClusterTarget {
    const addresses = members.map((text) => parseTypedAddress(text));
    return { ports: this.#context.ports(), addresses, timeoutMs: MACHINE_REQUEST_MS };
  }

  #connect(members?: readonly string[]): Promise<Client> {
    const { ports, addresses } = this.#target(members);
    return Client.connect(ports, addresses);
  }

  async #patiently<T>(
    attempt: () => Promise<T>,
    withinMs: Millis = MACHINE_REQUEST_MS,
  ): Promise<T> {
    const { clock } = this.#context.ports();
    const giveUpAt = clock.now() + withinMs;
    while (true) {
      try {
        return await attempt();
      } catch (error) {
        if (!ClusterError.from(error).retryable || clock.now() >= giveUpAt) throw error;
      }
      await sleep(clock, MACHINE_RETRY_MS);
    }
  }
}

/** Whether a member votes now, which proves that it is fully trusted. */
export function votes({ role }: Pick<MemberView, "role">): boolean {
  return role === "master" || role === "voter";
}
