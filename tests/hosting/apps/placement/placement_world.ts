import { type AppRecord, placementOf, rolloutOf } from "../../../../lib/hosting/apps/records.ts";
import { type JsonObject, randomBetween } from "../../../../lib/base/core/mod.ts";
import { DAEMON, type DeployWorld } from "../deploy_world.ts";

/** A file of daemons with these further fields. Each has its name in the variable `NAME`. */
export function daemons(programs: Record<string, JsonObject>): JsonObject {
  const entries = Object.entries(programs)
    .map(([name, fields]) => [name, { ...DAEMON, env: { NAME: name }, ...fields }]);
  return { programs: Object.fromEntries(entries) };
}

/** The machine of each process of such a daemon. */
export function copiesOf(world: DeployWorld, name: string): number[] {
  return world.started.filter((each) => each.name === "app" && each.isRunning)
    .filter(({ env }) => env["NAME"] === name)
    .map(({ machine }) => machine).sort();
}

/** The machines that the live release's committed placement names for a program. */
export function chosenFor(record: AppRecord | undefined, name: string): number[] {
  const { members = [] } = (record && placementOf(record, record.live))?.[name] ?? {};
  return members.map(({ name }) => Number(name.slice(4))).sort();
}

/** What a test adds to the random faults. */
export interface FaultPlan {
  /** The machines that are hit more often. */
  victims(): number[];
  /** The file for the next deploy. */
  file(): JsonObject;
  /** Further steps to choose from. */
  more?(victim: number): (() => unknown)[];
}

/** Kills, cuts, drains, deploys and elects at random. */
export class Faults {
  readonly #down = new Set<number>();
  readonly #commands: Promise<unknown>[] = [];

  constructor(readonly world: DeployWorld, readonly all: readonly number[]) {}

  pick<T>(all: readonly T[]): T {
    return all[Math.floor(randomBetween(this.world.machines.world.random, 0, all.length))] as T;
  }

  /** Starts a command, which may fail. */
  start(...args: string[]): void {
    this.#commands.push(this.world.start([...args, "--timeout", "20s"]).done);
  }

  /** Suspends a node, but not its programs. */
  freeze(machine: number): void {
    this.world.process(machine).pause();
  }

  /** Afterwards all machines are up, and no rollout is in progress. */
  async run(steps: number, { victims, file, more }: FaultPlan): Promise<void> {
    const { world, world: { machines }, all } = this;
    for (let step = 0; step < steps; step++) {
      const victim = this.pick([this.pick(all), ...victims()]);
      await this.pick<() => unknown>([
        () => this.#fail(victim),
        () => world.master().then(this.#fail, this.#heal),
        () => machines.world.cuts.partition([[victim], all.filter((each) => each !== victim)]),
        this.#heal,
        this.#heal,
        () => this.start("drain", `node${victim}`),
        () => this.start("drain", `node${this.pick(all)}`, "--undo"),
        () => this.start("rollback", "shop"),
        ...[[], [], all].map((app) => () => {
          world.write({ version: app[0] ? "bad" : `v${step}`, fails: { app } }, file());
          this.start("deploy", "/shop");
        }),
        ...more?.(victim) ?? [],
      ])();
      await machines.pass(this.pick([100, 800, 3_000, 20_000]));
    }
    await this.#heal();
    await machines.until(Promise.all(this.#commands));
    await machines.pass(10_000);
    await world.until(() => !rolloutOf(world.record as AppRecord), () => "the rollout stalls");
  }

  async undrain(machines: readonly number[]): Promise<void> {
    for (const machine of machines) await this.world.succeed("drain", `node${machine}`, "--undo");
  }

  readonly #fail = (machine: number): void => {
    if (this.#down.has(machine)) return;
    this.world.process(machine)[this.pick(["kill", "silence"] as const)]();
    this.#down.add(machine);
  };

  readonly #heal = async (): Promise<void> => {
    this.world.machines.world.cuts.heal();
    for (const machine of this.all) this.world.process(machine).resume();
    for (const machine of this.#down) await this.world.boot(machine);
    this.#down.clear();
  };
}

/** Waits until a daemon runs on exactly these machines. */
export function runsOn(
  world: DeployWorld,
  name: string,
  machines: number[],
  withinMs = 10_000,
): Promise<void> {
  const now = () => copiesOf(world, name).join();
  const describe = () => `${name} runs on [${now()}], not [${machines}]`;
  return world.until(() => now() === machines.join(), describe, withinMs);
}
