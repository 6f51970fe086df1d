import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { AppTable } from "../../../lib/hosting/apps/app_table.ts";
import type { AppView } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { AppRecord } from "../../../lib/hosting/apps/records.ts";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import type { HostProcess, Scripts, ScriptWorld } from "../../support/simulation/mod.ts";
import type { Run } from "../../support/cli_harness.ts";
import { unisolated } from "../../support/isolation_flag.ts";
import { DESK, type MachineProgram, SimulatedMachines } from "../../cli/simulated_machines.ts";
// Loading takes real time, in which simulated minutes would pass.
import "../../../lib/hosting/apps/agent/mod.ts";
import "../../../lib/hosting/apps/master/mod.ts";
import "../../../lib/hosting/secrets/mod.ts";
import "../../../lib/hosting/certificates/mod.ts";
import { checkSchedule } from "../../../lib/messaging/queues/mod.ts";

await checkSchedule({ queue: "mail", cron: "0 3 * * *" });

/** How long a hook runs, and how long a program must stay up. */
export const WORK_MS = 300;

/** What a test puts into the file `plan` of a release, where hooks and programs read it. */
export interface Behaviour {
  /** Names this version of the files. */
  readonly version: string;
  /** The machines on which each exits with an error. */
  readonly fails?: Partial<Record<"install" | "migrate" | "app", readonly number[]>>;
  /** The hook that never ends. */
  readonly hangs?: string;
  /** Whether what fails first prints many long lines. */
  readonly isVerbose?: boolean;
}

/** A run of a hook or program. */
export interface Started {
  readonly name: string;
  readonly machine: number;
  readonly version: string;
  readonly secrets: Readonly<Record<string, string>>;
  readonly env: Readonly<Record<string, string>>;
  readonly isRunning: boolean;
}

/** A daemon of the application. */
export const DAEMON = { command: ["app"], protocol: "none", minHealthyMs: WORK_MS };

/** A secured cluster of real nodes and commands on simulated machines, which deploy `shop`. */
export class DeployWorld implements Disposable {
  readonly machines: SimulatedMachines;
  /** By machine, each in its latest life. */
  readonly nodes = new Map<number, MachineProgram>();
  /** Every hook and program that has been started. */
  readonly started: Started[] = [];
  /** The answers to the program `caller`, which makes the call that its argument describes. */
  readonly answers: string[] = [];
  /** Machines on which every program fails, whatever its release. */
  readonly broken = new Set<number>();
  /** The newest record that any replica has. */
  record: AppRecord | undefined;
  /** Called when the first replica has applied a change. */
  onWrite: (record: AppRecord) => void = () => {};
  /** The machine with the founder's data directory, and so with the admin token. */
  founder = 1;
  readonly #flags = new Map<number, readonly string[]>();
  readonly #apply = AppTable.prototype.apply;

  constructor(seed = 1) {
    this.machines = new SimulatedMachines(seed);
    this.machines.scriptsOf = (process) => this.#scripts(process);
    const apply = this.#apply;
    const written = (record: AppRecord | undefined) => {
      if (record === undefined || record.version <= (this.record?.version ?? 0)) return;
      this.onWrite(this.record = record);
    };
    AppTable.prototype.apply = function (command) {
      const result = apply.call(this, command);
      written(this.apps.get("shop"));
      return result;
    };
  }

  /** Starts a voter for each list of flags. */
  static async of(voters: readonly (readonly string[])[], seed = 1): Promise<DeployWorld> {
    const world = new DeployWorld(seed);
    const [first = [], ...others] = voters;
    await world.found(1, first);
    for (const [at, flags] of others.entries()) await world.add(at + 2, "--voter", flags);
    await world.machines.pass(3_000);
    return world;
  }

  /** Creates a cluster. */
  async found(machine: number, flags: readonly string[]): Promise<void> {
    this.#flags.set(this.founder = machine, flags);
    const own = ["--clusterip", `10.0.0.${machine}`, "--secure", "--makeMasterOnError"];
    await this.machines.until((await this.boot(machine, own)).line(/full access/));
  }

  /** Admits a new machine. */
  async add(machine: number, kind: "--voter" | "--join", flags: readonly string[]): Promise<void> {
    const token = (await this.succeed("token", "create", kind)).match(/muster-1-\S+/)?.[0];
    this.machines.files.set("/token", `${token}`);
    this.#flags.set(machine, flags);
    await this.boot(machine, ["--clusterip", this.#addresses(), "--token", "@/token"]);
  }

  /** Starts a machine's node, and waits until it is a member. */
  async boot(machine: number, first: readonly string[] = []): Promise<MachineProgram> {
    const flags = ["--data", `/data${machine}`, ...first, ...this.#flags.get(machine) ?? []];
    const node = await this.machines.node(machine, unisolated(flags));
    this.nodes.set(machine, node);
    return node;
  }

  /** Kills a machine's node, and starts it with other flags. */
  async reboot(machine: number, flags = this.#flags.get(machine) ?? []): Promise<void> {
    this.process(machine).kill();
    this.#flags.set(machine, flags);
    await this.boot(machine);
  }

  /** A machine's process. */
  process(machine: number): HostProcess {
    return (this.nodes.get(machine) as MachineProgram).process;
  }

  /** Writes the application's directory. */
  write(behaviour: Behaviour, file: JsonObject = {}, directory = "/shop"): void {
    const hooks = { install: ["install"], migrate: ["migrate"] };
    const text = JSON.stringify({ name: "shop", ...hooks, programs: { app: DAEMON }, ...file });
    this.machines.files.set(`${directory}/services.json`, text);
    for (const desk of [DESK, DESK + 1]) {
      this.machines.fileSystem(desk).put(`${directory}/services.json`, text);
      this.machines.fileSystem(desk).put(`${directory}/plan`, JSON.stringify(behaviour));
    }
  }

  /** Starts a command as the admin. */
  start(args: readonly string[], desk: number = DESK, input = ""): MachineProgram {
    const token = args.includes("--token") ? [] : ["--token", `@/data${this.founder}/admin.token`];
    const environment = { USER: desk === DESK ? "ada" : "grace" };
    const all = [...args, "--clusterip", this.#addresses(), ...token];
    return this.machines.start(desk, all, { environment, input });
  }

  /** Runs a command to its end. */
  run(...args: string[]): Promise<Run> {
    return this.machines.until(this.start(args).done);
  }

  /** Runs a command that must succeed, and returns its output. */
  async succeed(...args: string[]): Promise<string> {
    const { code, out, err } = await this.run(...args);
    assertEquals(code, 0, `${args.join(" ")}: ${out}\n${err}`);
    return out;
  }

  /** Writes the directory and deploys it. */
  deploy(behaviour: Behaviour, file: JsonObject = {}, ...flags: string[]): Promise<Run> {
    this.write(behaviour, file);
    return this.run("deploy", "/shop", ...flags);
  }

  /** What `muster releases shop` says. */
  async view(): Promise<AppView> {
    return JSON.parse(await this.succeed("releases", "shop", "--json"));
  }

  /** The machine of the master. */
  async master(): Promise<number> {
    const { members, master } = JSON.parse(await this.succeed("members", "--json"));
    return Number(members.find(({ id }: JsonObject) => id === master).name.slice(4));
  }

  /** The versions that each machine runs, as `1:v2 2:v2`. */
  get running(): string {
    return this.started.filter(({ name, isRunning }) => name === "app" && isRunning)
      .map(({ machine, version }) => `${machine}:${version}`).sort().join(" ");
  }

  /** The machines on which a hook of a version has been started. */
  ran(hook: string, version: string): number[] {
    return this.started.filter((each) => each.name === hook && each.version === version)
      .map(({ machine }) => machine).sort();
  }

  /** Lets time pass until a condition holds. */
  async until(isDone: () => boolean, what: () => string, withinMs = 90_000): Promise<void> {
    const end = this.machines.world.now + withinMs;
    while (!isDone()) {
      assert(this.machines.world.now < end, what());
      await this.machines.pass(50);
    }
  }

  /** Waits until exactly these versions run. */
  runs(expected: string): Promise<void> {
    return this.until(() => this.running === expected, () => `${this.running} is not ${expected}`);
  }

  [Symbol.dispose](): void {
    AppTable.prototype.apply = this.#apply;
  }

  #addresses(): string {
    return [...this.nodes.keys()].map((machine) => `10.0.0.${machine}`).join();
  }

  #scripts(process: HostProcess): Scripts {
    const machine = process.number;
    const begin = (world: ScriptWorld, name: string) => {
      const plan = this.machines.fileSystem(machine).text(`${world.start.cwd}/plan`);
      const { version, fails = {}, hangs, isVerbose }: Behaviour = JSON.parse(plan ?? "{}");
      const { secrets = {}, env = {} } = world.start;
      this.started.push({
        ...{ name, machine, version, secrets, env },
        get isRunning() {
          return world.isRunning && !process.isDead;
        },
      });
      const isFailing = fails[name as "app"]?.includes(machine) ||
        Object.values(secrets).includes("wrong") || (name === "app" && this.broken.has(machine));
      if (isFailing && isVerbose) { for (let n = 0; n < 30; n++) world.sayError('"é'.repeat(200)); }
      if (isFailing) world.sayError(`${name} of ${version} broke`);
      else if (name !== "app") world.say(`${name} of ${version} ran`);
      if (isFailing) world.after(WORK_MS / 2, () => world.exit(3));
      else if (name !== "app" && name !== hangs) world.after(WORK_MS, () => world.exit(0));
      return { line: () => {}, inputEnded: () => {} };
    };
    return {
      app: (world) => begin(world, "app"),
      caller: (world) => {
        const call = { type: "call", id: 1, ...JSON.parse(world.start.command[1] as string) };
        world.say(JSON.stringify({ type: "ready", capabilities: ["streams"] }));
        world.after(2_000, () => world.say(JSON.stringify(call)));
        return { line: (text) => text.includes('"id":1') && this.answers.push(text) };
      },
      sh: (world) => begin(world, world.start.command.at(-1) as string),
    };
  }
}

/** Checks a command's exit code, and that it has printed all of `texts`. */
export function assertRun({ code, out, err }: Run, expected: number, ...texts: string[]): void {
  assertEquals(code, expected, `${out}\n${err}`);
  for (const text of texts) assertStringIncludes(`${out}\n${err}`, text);
}

/** Replaces a method until the result is disposed. */
export function inject<Target, Name extends keyof Target>(
  target: Target,
  name: Name,
  alter: (original: Target[Name]) => Target[Name],
): Disposable {
  const original = target[name];
  const isInherited = !Object.hasOwn(target as object, name);
  target[name] = alter(original);
  return {
    [Symbol.dispose](): void {
      // A copy of an inherited method would hide a later test's replacement in the base class.
      if (isInherited) delete target[name];
      else target[name] = original;
    },
  };
}
