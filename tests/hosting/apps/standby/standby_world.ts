import { assert, assertEquals } from "@std/assert";
import type { JsonObject, Processes, ProgramLease } from "../../../../lib/base/core/mod.ts";
import type {
  StandbyFailover,
  StandbyView,
  VolumeList,
} from "../../../../lib/hosting/apps/protocol/mod.ts";
import { AppTable } from "../../../../lib/hosting/apps/app_table.ts";
import { allowsLoss } from "../../../../lib/hosting/apps/config/mod.ts";
import { type AppRecord, releaseOf } from "../../../../lib/hosting/apps/records.ts";
import { ReleaseChecks } from "../../../../lib/hosting/apps/master/requests/release_checks.ts";
import { StandbyKeeper } from "../../../../lib/hosting/apps/master/standby/mod.ts";
import { MemberStandbys } from "../../../../lib/hosting/apps/standby/member/mod.ts";
import { type HostProcess, ScriptedProcesses } from "../../../support/simulation/mod.ts";
import { WALL_EPOCH_MS } from "../../../support/simulation/host_world.ts";
import type { MachineProgram } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../deploy_world.ts";
import * as simulatedRounds from "./simulated_rounds.ts";

export const FLAGS = ["--deploys", "--isolate"];
export const MAX_LOSS_MS = 60_000;
const VOLUMES = ["db", "files"];

/** An application with two volumes and a standby. */
export const STANDBY_FILE: JsonObject = {
  standby: { maxLossMs: MAX_LOSS_MS },
  volumes: { db: { path: "db" }, files: { path: "files" } },
  programs: { app: DAEMON },
};

/**
 * Likewise with `wait`. Simulated machines have no proxy, so the world stands in for it: it gives a
 * release with this variable `wait`, and acknowledges its writes when `awaitStandby` allows that.
 */
export const WAITING_FILE: JsonObject = { ...STANDBY_FILE, standby: true, env: { WAIT: "1" } };

/** One step of the program's count. */
interface Write {
  readonly machine: number;
  readonly at: number;
  /** The count that it found. */
  readonly after: number;
  readonly isMigration?: boolean;
  /** For how long its response was held, once that has been released. */
  heldMs?: number;
  /** Set once a failover has lost it that had to keep all acknowledged writes. */
  isLostInSync?: boolean;
}

/** A start on files that lacked the last writes. */
export interface Loss {
  /** The machine that made those writes, and the last count that it wrote. */
  readonly machine: number;
  readonly count: number;
  /** The time from the first lost write to the last. */
  readonly lostMs: number;
}

/** Three voters whose program counts in both its volumes, and notices any lost write. */
export class StandbyWorld extends DeployWorld {
  readonly losses: Loss[] = [];
  /** What must never happen. */
  readonly violations: string[] = [];
  /** Every write. A volume's count is an index into this. */
  readonly writes: Write[] = [{ machine: 0, at: 0, after: 0 }];
  /** The failovers since the last write. */
  #failovers: (StandbyFailover & { isCommanded: boolean; allowsLoss: boolean })[] = [];
  /** By machine, each in its latest life. */
  readonly #members = new Map<number, MemberStandbys>();
  #booting = 0;
  readonly #load = inject(MemberStandbys.prototype, "load", (load) => {
    const loaded = (member: MemberStandbys) => this.#members.set(this.#booting, member);
    return function (this: MemberStandbys) {
      loaded(this);
      return load.call(this);
    };
  });
  readonly #wait = inject(
    ReleaseChecks.prototype,
    "stored",
    (stored) =>
      function (this: ReleaseChecks, file) {
        const standby = { wait: true, ...file.standby !== true && file.standby };
        return stored.call(this, file.env?.["WAIT"] ? { ...file, standby } : file);
      },
  );
  #lastStandby: AppRecord["standby"];
  readonly #watch = inject(AppTable.prototype, "apply", (apply) => {
    const applied = () => this.#noteFailover();
    return function (this: AppTable, command) {
      const result = apply.call(this, command);
      applied();
      return result;
    };
  });
  readonly #rounds = inject(
    MemberStandbys.prototype,
    "loadRounds",
    () => () => Promise.resolve(simulatedRounds as never),
  );

  /** A cluster without an application, of machine 1 and the `others`. */
  static async start(seed = 1, others: readonly number[] = [2, 3]): Promise<StandbyWorld> {
    // A failed setup must not leave its patches to other tests.
    using onFailure = new DisposableStack();
    const world = onFailure.use(new StandbyWorld(seed));
    const { machines, machines: { scriptsOf } } = world;
    const fenced = new Map<HostProcess, Partial<Processes>>();
    machines.commandsOf = (process) => {
      if (!fenced.has(process)) fenced.set(process, fencedProcesses());
      return fenced.get(process)!;
    };
    machines.scriptsOf = (process) => ({
      ...scriptsOf(process),
      sh(script) {
        if (script.start.command.at(-1) === "migrate") world.#write(process, true);
        return scriptsOf(process)["sh"]!(script);
      },
      app(script) {
        const daemon = scriptsOf(process)["app"]!(script);
        const step = () => {
          const write = process.isDead ? undefined : world.#write(process);
          if (write) world.#respond(write, script.start.env?.["WAIT"] !== undefined);
          script.after(500, step);
        };
        step();
        // It goes on writing while it shuts down.
        return { ...daemon, terminated: () => script.after(800, () => script.exit(0)) };
      },
    });
    await world.found(1, FLAGS);
    for (const machine of others) await world.add(machine, "--voter", FLAGS);
    await machines.pass(3_000);
    onFailure.move();
    return world;
  }

  /** A cluster with the application on node1, and a standby on node2 that is ready. */
  static async deployed(seed = 1, file = STANDBY_FILE): Promise<StandbyWorld> {
    using onFailure = new DisposableStack();
    const world = onFailure.use(await StandbyWorld.start(seed));
    assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node1"), 0);
    await world.protects(1, 2);
    onFailure.move();
    return world;
  }

  override boot(machine: number, first?: readonly string[]): Promise<MachineProgram> {
    this.#booting = machine;
    return super.boot(machine, first);
  }

  get holder(): number {
    return Number(this.record?.volumes?.["db"]?.holder?.name.slice(4));
  }

  /** 0 if there is none. */
  get standby(): number {
    return Number(this.record?.standby?.member?.name.slice(4) ?? 0);
  }

  /** Waits until the program runs on `holder` alone, with an eligible standby. */
  async protects(holder: number, standby?: number, withinMs = 60_000): Promise<void> {
    const isDone = () =>
      new RegExp(`^${holder}:\\w+$`).test(this.running) && this.holder === holder &&
      this.record?.standby?.isEligible === true && this.standby === (standby ?? this.standby);
    const describe = () => `"${this.running}" runs, with ${JSON.stringify(this.record?.standby)}`;
    await this.until(isDone, describe, withinMs).catch(async ({ message }) => {
      const status = [await this.run("releases", "shop"), await this.run("logs", "shop")];
      throw new Error([message, ...status.map(({ out }) => out.slice(-3_000))].join("\n"));
    });
    assertEquals(this.violations.slice(0, 3), []);
  }

  /** Waits until the standby is in sync too. */
  async syncs(holder: number, standby?: number, withinMs = 60_000): Promise<void> {
    await this.protects(holder, standby, withinMs);
    await this.until(() => this.record?.standby?.isInSync === true, () => "behind", withinMs);
  }

  async volumes(): Promise<VolumeList["volumes"]> {
    return JSON.parse(await this.succeed("volume", "list", "--json")).volumes;
  }

  async standbyView(): Promise<StandbyView> {
    return (await this.volumes())[0]!.standby!;
  }

  /** Fails the present holder's renewals. Unlike a crash, gossip cannot notice that first. */
  dropRenewals(): Disposable {
    const holder = this.record?.standby?.holder.id;
    return inject(
      StandbyKeeper.prototype,
      "renew",
      (renew) =>
        function (this: StandbyKeeper, from, body) {
          return from === holder ? Promise.resolve(false) : renew.call(this, from, body);
        },
    );
  }

  /** Returns a function that puts a machine's volumes and rounds back to their present state. */
  snapshot(machine: number): () => void {
    const { inodes } = this.machines.fileSystem(machine);
    const list = () => [...inodes].filter(([path]) => path.includes("/volumes/"));
    const saved = list();
    return () => {
      for (const [path] of list()) inodes.delete(path);
      for (const [path, inode] of saved) inodes.set(path, inode);
    };
  }

  /** Checks that each lost write is in a copy that operators can see. */
  async assertLostWritesKept(): Promise<void> {
    for (const { name, copies, previousCopies = [] } of await this.volumes()) {
      if (!VOLUMES.includes(name)) continue;
      for (const { machine, count } of this.losses) {
        const files = this.machines.fileSystem(machine);
        const counts = [...copies, ...previousCopies].map(({ directory }) =>
          files.text(`${directory}/count`)
        );
        assert(counts.includes(`${count}`), `node${machine} has not kept write ${count}`);
      }
    }
  }

  override [Symbol.dispose](): void {
    this.#watch[Symbol.dispose]();
    this.#rounds[Symbol.dispose]();
    this.#load[Symbol.dispose]();
    this.#wait[Symbol.dispose]();
    super[Symbol.dispose]();
  }

  #write({ number: machine }: HostProcess, isMigration = false): Write | undefined {
    const files = this.machines.fileSystem(machine);
    const directories = VOLUMES.map((name) => `/data${machine}/volumes/shop/${name}/data`);
    if (files.readOnly || directories.some((each) => files.info(each) === undefined)) return;
    const [found = 0, other] = directories.map((each) => Number(files.text(`${each}/count`) ?? 0));
    const writers = this.started.filter(({ name, isRunning }) => isRunning && name !== "install");
    if (writers.some((each) => each.machine !== machine)) this.violations.push("two writers");
    if (found !== other) this.violations.push("the volumes are from different moments");
    if (found !== this.writes.length - 1) this.#noteLoss(found);
    const write = { machine, at: this.machines.world.now, after: found, isMigration };
    const count = this.writes.push(write) - 1;
    this.#failovers = [];
    for (const directory of directories) files.put(`${directory}/count`, `${count}`);
    return write;
  }

  #respond(write: Write, waits: boolean): void {
    const release = () => {
      write.heldMs = this.machines.world.now - write.at;
      this.#checkAcknowledged(write);
    };
    if (waits) this.#members.get(write.machine)!.awaitStandby("shop").then(release, () => {});
    else release();
  }

  #checkAcknowledged({ heldMs, isLostInSync }: Write): void {
    if (isLostInSync && heldMs !== undefined) this.violations.push("an acknowledged write is lost");
  }

  #noteLoss(found: number): void {
    const last = this.writes.at(-1)!;
    const lost = [last];
    while (lost[0]!.after > found) lost.unshift(this.writes[lost[0]!.after]!);
    const first = lost[0]!;
    if (first.after !== found) this.violations.push("files that a failover left behind have run");
    const lostMs = last.at - first.at;
    this.losses.push({ machine: last.machine, count: this.writes.length - 1, lostMs });
    const [failover] = this.#failovers;
    if (failover === undefined) return void this.violations.push("a loss without a failover");
    if (WALL_EPOCH_MS + first.at < failover.lostSince) {
      this.violations.push("the alert hides a loss");
    }
    for (const write of lost) {
      write.isLostInSync = failover.wasInSync || !(failover.isCommanded || failover.allowsLoss);
      this.#checkAcknowledged(write);
    }
    if (failover.isCommanded) return;
    if (failover.allowsLoss && lostMs > MAX_LOSS_MS) {
      this.violations.push("a loss of more than maxLossMs");
    }
    if (lost.some(({ isMigration }) => isMigration)) this.violations.push("a lost migration");
  }

  #noteFailover(): void {
    const before = this.#lastStandby;
    this.#lastStandby = this.record?.standby;
    const failover = this.#lastStandby?.failover;
    if (failover === undefined || failover.at === before?.failover?.at) return;
    this.#failovers.push({
      ...failover,
      isCommanded: before?.takeover === "commanded",
      allowsLoss: allowsLoss(releaseOf(this.record!, this.record!.live)?.application),
    });
  }
}

/** Gives the processes of a fence its lease. */
function fencedProcesses(): Partial<Processes> {
  const leases = new Map<string, ProgramLease>();
  let running = 0;
  return {
    openFence(name, lease) {
      leases.set(name, lease);
      return {
        get isEmpty() {
          return running === 0;
        },
        [Symbol.dispose]: () => leases.delete(name),
      } as never;
    },
    spawn(start, handler, own) {
      const spawn = ScriptedProcesses.prototype.spawn.bind(this);
      if (start.isolation?.fence === undefined) return spawn(start, handler, own);
      const lease = leases.get(start.isolation.fence);
      if (!lease?.leftMs) throw new Error("its lease has ended");
      const ended = handler.ended.bind(handler);
      running++;
      handler.ended = (how) => {
        running--;
        ended(how);
      };
      return spawn(start, handler, lease);
    },
  };
}
