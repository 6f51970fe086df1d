/** The cluster of the standby proof: three hosts with `--secure`, `--isolate` and a disk each. */
import { dirname } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type Random, SeededRandom } from "../../../lib/base/core/mod.ts";
import { RESYNC_MAX_MS } from "../../../lib/hosting/apps/standby/limits.ts";
import { outputOf } from "../../support/output_of.ts";
import { installedCommand } from "../../../scripts/package/installed.ts";
import { LoopDisk } from "../support/disks.ts";
import { HostNodes, typeOn, until, untilHealthy } from "../support/host_nodes.ts";
import { IsolatedHost } from "../support/isolated_host.ts";
import { CLIENT_HOST, type Heal, MEMBER_HOSTS, type NetworkLab } from "../support/network_lab.ts";
import { APP, type ImagePaths, PAUSE_MS, releaseFiles, SCRIPTS } from "./application.ts";
import { gatesOf, installGates, mountGates } from "./gates.ts";
import { inPoolHost, writeImage } from "./image.ts";
import { Observer } from "./observer.ts";
import { freeze, processesOf } from "./processes.ts";
import { Visitors } from "./visitors.ts";
import { Witness } from "./witness.ts";

/** The address of the operator's host. */
export const LAPTOP = "10.77.0.9";

/** The hosts by their roles when a scenario begins. */
export interface Roles {
  readonly holder: IsolatedHost;
  readonly standby: IsolatedHost;
  readonly third: IsolatedHost;
}

/** One test case. It heals its faults, and the caller then checks the guarantees. */
export type Scenario = (lab: StandbyLab, roles: Roles) => Promise<void>;

export class StandbyLab implements AsyncDisposable {
  readonly nodes: HostNodes = new HostNodes();
  readonly witness: Witness = new Witness((line) => this.log(line));
  readonly hosts: IsolatedHost[] = [];
  /** What else to print about the current scenario. */
  readonly remarks: string[] = [];
  /** Whether it prints its timeline. */
  isVerbose = false;
  /** Whether the application is an image with its own users. Set it before `create`. */
  hasImageUsers = false;
  /** If set before `create`, the application has a web program and visitors, and this `wait`. */
  wait: boolean | undefined;
  /** The application's `pauseMs`, unless it has the default. Set it before `create`. */
  pauseMs: number | undefined = PAUSE_MS;
  /** Keeps all disks but the first holder's in memory, since real hosts do not share its device. */
  hasOneRealDisk = false;
  /** For a scenario's own choices. */
  random: Random = new SeededRandom(1);
  observer!: Observer;
  /** Set if `hasVisitors`. */
  visitors!: Visitors;
  readonly #network: NetworkLab;
  readonly #main: string;
  readonly #directory = Deno.makeTempDirSync({ prefix: "muster-standby-" });
  readonly #laptop: IsolatedHost;
  readonly #cleanup = new AsyncDisposableStack();
  readonly #disks = new Map<IsolatedHost, LoopDisk>();
  readonly #timeline: string[] = [];
  #image: ImagePaths | undefined;
  #schema = 0;
  #hasBackup = false;
  /** When each `adopt` began and ended, in Unix milliseconds. */
  readonly #adoptions: { from: number; to: number }[] = [];

  /** @param main the bundle that nodes and commands run. */
  constructor(network: NetworkLab, main: string) {
    this.#network = network;
    this.#main = main;
    this.#laptop = this.#newHost("laptop", LAPTOP);
    this.#cleanup.defer(() => Deno.remove(this.#directory, { recursive: true }));
  }

  get hasVisitors(): boolean {
    return this.wait !== undefined;
  }

  /** Starts the cluster, and deploys the application. */
  async create(): Promise<void> {
    // A standby has a large upload twice: in its journal, and among its files.
    const diskSize = this.hasVisitors ? "8G" : "4G";
    for (const [index, address] of MEMBER_HOSTS.entries()) {
      const isInMemory = this.hasOneRealDisk && index > 0;
      const image = isInMemory ? `/dev/shm/muster-${crypto.randomUUID()}.img` : undefined;
      const disk = await LoopDisk.create(`${this.#directory}/n${index}`, diskSize, image);
      this.#cleanup.defer(() => disk.remove());
      const host = this.#newHost(`n${index}`, address);
      this.#disks.set(host, disk);
      this.#cleanup.use(await installGates(host));
      void this.witness.listen(host);
      this.hosts.push(host);
    }
    this.#cleanup.use(this.witness);
    this.#cleanup.use(this.nodes);
    if (this.hasImageUsers) this.#image = await this.#prepareImage();
    // The `sleep` keeps a host's other processes alive when only its node is killed.
    const adapt = (node: string, host: IsolatedHost): string =>
      `${mountGates(host)}; PATH=/usr/local/bin:$PATH
      ${this.#unprivileged(`${node} --isolate`, host)} || sleep infinity`;
    await this.nodes.found(this.#laptop, this.hosts as [IsolatedHost], adapt);
    // The hosts' scripts and tokens must outlast a power cut.
    await outputOf(["sync", "-f", ...this.hosts.map(({ disk }) => disk)], "/");
    await this.run(`muster login --clusterip ${MEMBER_HOSTS.join()} --token @admin.token`);
    await this.run(this.newRelease({ migrates: true }));
    const token = await this.run("cat admin.token");
    this.observer = this.#cleanup.use(await Observer.connect(token, (line) => this.log(line)));
    if (this.hasVisitors) this.visitors = this.#cleanup.use(new Visitors());
  }

  /** Adds a line to the timeline, which a failure saves. */
  log(line: string): void {
    this.#timeline.push(`${new Date().toISOString()} ${line}`);
    if (this.isVerbose) console.error(this.#timeline.at(-1));
  }

  /** Runs a shell command on the laptop, which must succeed. */
  run(command: string): Promise<string> {
    this.log(`$ ${command}`);
    return typeOn(this.#laptop, command);
  }

  /** Runs a command that a fault may disturb, and returns its exit code. */
  async attempt(command: string): Promise<number | undefined> {
    this.log(`$ ${command}`);
    const running = this.#laptop.start(command);
    this.#cleanup.defer(() => running.kill());
    await running.ended;
    this.log(`${command} exited with ${running.code}:\n${running.lines.join("\n")}`);
    return running.code;
  }

  /** Writes the next release, and returns the command that deploys it. */
  newRelease({ migrates }: { migrates: boolean }): string {
    // The last migration may have failed, so a release without one relies only on the first.
    const schema = migrates ? ++this.#schema : 1;
    this.#laptop.write(
      APP,
      releaseFiles({
        schema,
        migrates,
        image: this.#image,
        wait: this.wait,
        pauseMs: this.pauseMs,
      }),
    );
    return `muster deploy ${APP}`;
  }

  /** Deploys another application, with its volumes on `holder`. */
  async deployBeside(name: string, holder: IsolatedHost, fields: object): Promise<void> {
    this.#laptop.write(name, { "services.json": JSON.stringify({ name, ...fields }) });
    await this.run(`muster deploy ${name} --volume-on ${holder.name}`);
  }

  /** Makes a backup, unless there is one. */
  async ensureBackup(): Promise<void> {
    if (this.#hasBackup) return;
    const directory = await Deno.makeTempDir({ prefix: "muster-backups-" });
    this.#cleanup.defer(() => Deno.remove(directory, { recursive: true }));
    Deno.chmodSync(directory, 0o777);
    await this.run(`muster backups setup ${directory}/repository; muster backups run`);
    this.#hasBackup = true;
  }

  async makeMaster({ name }: IsolatedHost): Promise<void> {
    await this.until(`${name} is the master`, async () => {
      return await this.observer.master() === name ||
        await this.attempt(`muster transfer ${name}`) === 0;
    });
  }

  /** Promotes the standby by command, as soon as the holder counts as failed. */
  async adopt({ name }: IsolatedHost): Promise<void> {
    const from = Date.now();
    await this.until(`${name} is promoted`, async () => {
      if ((this.observer.standby?.failover?.at ?? 0) > from) return true;
      await delay(2_000);
      return await this.attempt(`muster volume adopt ${APP}/files ${name}`) === 0;
    });
    this.#adoptions.push({ from, to: Date.now() });
  }

  /** Whether `adopt` was running at that time. */
  wasAdoptedAt(at: number): boolean {
    return this.#adoptions.some(({ from, to }) => from <= at && at <= to);
  }

  /** Ends all processes of these hosts at once, and drops what their disks have not synced. */
  async cutPower(...hosts: IsolatedHost[]): Promise<void> {
    const disks = hosts.map((host) => this.#disks.get(host) as LoopDisk);
    for (const host of hosts) freeze(host);
    this.log(`power cut: ${hosts.map(({ name }) => name).join()}`);
    await Promise.all(disks.map((disk) => disk.cutPower()));
    await this.nodes.powerOff(...hosts);
    await Promise.all(disks.map((disk) => disk.mount()));
  }

  /** Cuts a host off from another, by default from everything. */
  cut(host: IsolatedHost, from?: IsolatedHost): Heal {
    const cut = this.#cleanup.use(new DisposableStack());
    // Each peer is named, since deleting a rule for "all" may delete that of another cut instead.
    const peers = from ? [from.address] : [...MEMBER_HOSTS, LAPTOP, CLIENT_HOST];
    cut.defer(this.#network.cut(host.address, peers.filter((peer) => peer !== host.address)));
    return () => cut.dispose();
  }

  /** Waits for a condition, but throws as soon as the witness has seen a violation. */
  until(what: string, condition: () => boolean | Promise<boolean>, extraWaitMs = 0): Promise<void> {
    const check = (): boolean | Promise<boolean> => {
      if (this.witness.violation) throw this.witness.violation;
      return condition();
    };
    return until(what, check, undefined, extraWaitMs);
  }

  /** Waits for a new write, on any host but `except`. */
  untilWrite(except?: IsolatedHost, extraWaitMs = 0): Promise<void> {
    const since = Date.now();
    return this.until(except ? `${except.name} is replaced` : "a write succeeds", () => {
      const { at = 0, host } = this.witness.lastWrite ?? {};
      return at > since && host !== except;
    }, extraWaitMs);
  }

  /** Waits for the response to a new upload. */
  untilUpload(): Promise<void> {
    const since = Date.now();
    return this.until(
      "an upload is acknowledged",
      () =>
        this.visitors.visits.some(({ sentAt, isAcknowledged }) => isAcknowledged && sentAt > since),
    );
  }

  /** Waits for a new view in which the standby is ready, which with `wait` means in sync. */
  untilInSync(): Promise<void> {
    const since = Date.now();
    return this.until(
      "the standby is in sync",
      () => this.observer.askedAt > since && this.observer.standby?.state === "ready",
      RESYNC_MAX_MS,
    );
  }

  /**
   * Waits until the application writes, and its standby is ready with a round from after `since`.
   */
  async settled(since: number): Promise<Roles> {
    const calledAt = Date.now();
    await untilHealthy(this.#laptop);
    let member: string | undefined;
    await this.until("the application writes, and its standby has a new round", () => {
      const { standby, volumes, askedAt } = this.observer;
      const { at = 0, host } = this.witness.lastWrite ?? {};
      const isInPlace = volumes.every(({ movingTo, copies }) =>
        !movingTo && copies.length === 1 && copies[0]?.member.name === host?.name
      );
      member = standby?.member?.name;
      return isInPlace && askedAt > calledAt && at > askedAt && standby?.state === "ready" &&
        askedAt - (standby.ageMs ?? Infinity) > since;
    }, this.wait ? RESYNC_MAX_MS : 0);
    const holder = this.witness.lastWrite?.host;
    const standby = this.hosts.find(({ name }) => name === member);
    const third = this.hosts.find((host) => host !== holder && host !== standby);
    return { holder, standby, third } as Roles;
  }

  /** Saves the timeline, the logs, and lists of processes and directories. */
  async saveLogs(directory: string): Promise<void> {
    const processes = this.hosts.flatMap((host) =>
      processesOf(host).map((each) => `${host.name} ${JSON.stringify(each)}`)
    );
    const list = "find n?/muster/volumes -maxdepth 4 || true";
    const directories = [await outputOf(["sh", "-c", list], this.#directory)];
    const commands = ["status", "ps", `releases ${APP}`, `logs ${APP} --lines 400`];
    const asked = Promise.all(commands.map((command) => this.attempt(`muster ${command}`)));
    await Promise.race([asked, delay(30_000)]);
    await Deno.mkdir(directory, { recursive: true });
    const files = { timeline: this.#timeline, nodes: this.nodes.lines, processes, directories };
    for (const [name, lines] of Object.entries(files)) {
      await Deno.writeTextFile(`${directory}/${name}.log`, `${lines.join("\n")}\n`);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#cleanup.disposeAsync();
  }

  /** The hosts share the `source` volume with the gates, since it must have one marker. */
  async #prepareImage(): Promise<ImagePaths> {
    const gates = `${this.#directory}-gates`;
    Deno.mkdirSync(`${gates}/own`, { recursive: true });
    this.#cleanup.defer(() => Deno.remove(gates, { recursive: true }));
    Deno.chmodSync(gates, 0o777);
    Deno.chmodSync(dirname(this.#main), 0o755);
    await writeImage(`${this.#laptop.disk}/home/image.tar`, SCRIPTS, !this.hasVisitors);
    return { archive: "../image.tar", gates };
  }

  /** With an image, each host has a pool with a different range of ids. */
  #unprivileged(node: string, host: IsolatedHost): string {
    if (this.#image === undefined) return IsolatedHost.unprivileged(node);
    return `mount --bind '${gatesOf(host)}' '${this.#image.gates}/own'
      ${inPoolHost(node, 1_000_000 * (this.hosts.indexOf(host) + 1))}`;
  }

  #newHost(name: string, address: string): IsolatedHost {
    const host = new IsolatedHost(this.#network, this.#directory, name, address);
    host.install(this.#main);
    // An installed node has fewer permissions than `install` gives it.
    host.write("bin", { muster: `#!/bin/sh\nexec ${installedCommand(this.#main).join(" ")} "$@"` });
    return host;
  }
}

/** The directory with the application's volumes on a host. */
export function volumesOf(host: IsolatedHost): string {
  return `${host.disk}/muster/volumes/${APP}`;
}
