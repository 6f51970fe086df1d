import { IMAGE_CHECK_SERVICE } from "../../apps/protocol/mod.ts";
import { BACKUPS_SERVICE, type BackupStatus } from "../../backups/protocol/mod.ts";
import { Client, FailoverClient, type SavedCluster } from "../../client/mod.ts";
import { clusterStatus } from "../../client/surveys/mod.ts";
import { ClusterError, type Millis, parseTypedAddress, sleep } from "../../core/mod.ts";
import { type MembersView, type MemberView, readMembersView } from "../../wire/mod.ts";
import { withToken } from "../access/with_token.ts";
import { voterAddresses } from "../access/voter_addresses.ts";
import { findCommand } from "../arguments/find_command.ts";
import { CLUSTER_FLAG } from "../arguments/flag_values.ts";
import { parseFlags } from "../arguments/flags.ts";
import { AppSession, drainMember } from "../commands/apps/mod.ts";
import type { CommandContext } from "../context.ts";
import { throughSsh } from "../ssh/mod.ts";
import { failure } from "./checks.ts";
import type { Destinations, Host } from "./host.ts";
import { MACHINE_REQUEST_MS, MACHINE_RETRY_MS } from "./limits.ts";
import type { Session } from "./session.ts";

/** Part of the output of `muster health --json`. */
interface Health {
  readonly reasons: string[];
  readonly warnings?: string[];
}

/** A cluster, operated through the CLI's own commands. Each reconnects, since nodes restart. */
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
    const { context, ssh } = session;
    const own = entry.token === ""
      ? context
      : await withToken((await throughSsh(context, ssh, entry)).context, entry.token);
    const cluster = new Cluster(session, entry, own);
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

  /** The versions of the members that answer, by name. */
  async versions(): Promise<Map<string, string>> {
    await using client = await this.#connect();
    const all = await clusterStatus(this.#context.ports(), this.view, MACHINE_REQUEST_MS, client);
    return new Map(all.flatMap(({ name, version }) => version === null ? [] : [[name, version]]));
  }

  /** The address of the backup repository, if there is one. */
  async repository(): Promise<string | undefined> {
    const addresses = this.#addresses.map((text) => parseTypedAddress(text));
    await using client = await FailoverClient.connect(this.#context.ports(), addresses);
    try {
      const patience = { timeoutMs: MACHINE_REQUEST_MS };
      const status = await client.askMaster(BACKUPS_SERVICE, { op: "status" }, patience);
      return (status as unknown as BackupStatus).settings?.repository;
    } catch (error) {
      if (ClusterError.from(error).code !== "UNKNOWN_SERVICE") throw error;
      return undefined;
    }
  }

  /** Has a member try the sandboxes of images. It can do without, so a failure only warns. */
  async tryImages({ destination }: Host, address: string): Promise<void> {
    try {
      await using client = await Client.connect(this.#context.ports(), [
        parseTypedAddress(address),
      ]);
      const node = client.node.id;
      await client.call({
        service: IMAGE_CHECK_SERVICE,
        body: {},
        node,
        timeoutMs: MACHINE_REQUEST_MS,
      });
    } catch (thrown) {
      const { code, message, retryable } = ClusterError.from(thrown);
      // An older version has no images.
      if (code === "UNKNOWN_SERVICE") return;
      this.session.warn(`${destination}: ${retryable ? "images were not tried: " : ""}${message}`);
    }
  }

  /** Drains a member with progress, and returns whether everything has moved. */
  async drain({ id, name }: MemberView): Promise<boolean> {
    const args = parseFlags([`--clusterip=${this.#addresses.join(",")}`], [CLUSTER_FLAG]);
    await using apps = await AppSession.open(args, this.#context);
    const print = (line: string) => this.session.say(`${name}: ${line}`);
    print("draining");
    return (await drainMember(apps, this.#context, id, print)).stuck.length === 0;
  }

  /** Runs a command that is safe to repeat, and returns what it prints with `--json`. */
  ask<Reply>(...words: string[]): Promise<Reply> {
    return this.#patiently(() => this.#json(words, MACHINE_REQUEST_MS));
  }

  /**
   * Waits until a member and its programs are healthy, and `mayFail` voters may fail.
   *
   * @returns its warnings, such as an application that has never started there.
   */
  async awaitHealth(
    { name, address }: Pick<MemberView, "name" | "address">,
    mayFail = 0,
    ...flags: string[]
  ): Promise<string[]> {
    const words = ["health", "--wait", `--may-fail=${mayFail}`, ...flags];
    const { startMs } = this.session;
    const { reasons, warnings = [] } = await this.#json<Health>(words, startMs, [address]);
    if (reasons.length > 0) throw failure(`${name} is not healthy: ${reasons.join("; ")}`);
    return warnings;
  }

  /** Like `awaitHealth`, but ignores programs: a held cluster starts none. */
  awaitQuorum({ name, address }: Pick<MemberView, "name" | "address">, mayFail = 0): Promise<void> {
    const words = ["health", `--may-fail=${mayFail}`];
    return this.#patiently(async () => {
      const health = await this.#json<Health>(words, MACHINE_REQUEST_MS, [address]);
      if (health.reasons.length === 0) return;
      throw new ClusterError("NOT_READY", `${name} is not healthy: ${health.reasons.join("; ")}`);
    }, this.session.startMs);
  }

  /** Waits until a member is alive at an address, and returns it. */
  awaitMember(address: string): Promise<MemberView> {
    return this.#patiently(async () => {
      await this.refresh();
      const found = this.members.find((each) => each.address === address && each.state === "alive");
      if (found !== undefined) return found;
      const reason = `No member is alive at ${address}: see journalctl -u muster there`;
      throw new ClusterError("NOT_READY", reason);
    }, this.session.startMs);
  }

  async #json<Reply>(
    words: string[],
    timeoutMs: Millis,
    addresses: readonly string[] = this.#addresses,
  ): Promise<Reply> {
    let text = "";
    const out = (line: string) => text += line;
    const output = Object.create(this.#context.output, {
      out: { value: out },
      err: { value: () => {} },
    });
    const { command, rest } = await findCommand(this.session.catalog, words, false);
    const flags = ["--json", `--timeout=${timeoutMs}ms`, `--clusterip=${addresses.join(",")}`];
    await command.run(parseFlags([...flags, ...rest], command.flags), { ...this.#context, output });
    return JSON.parse(text);
  }

  #connect(): Promise<Client> {
    const addresses = this.#addresses.map((text) => parseTypedAddress(text));
    return Client.connect(this.#context.ports(), addresses);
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
