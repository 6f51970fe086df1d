import { Buffer } from "node:buffer";
import { assertEquals } from "@std/assert";
import type { VolumeList } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { MemberStandbys } from "../../../../lib/hosting/apps/standby/member/mod.ts";
import type { JsonObject, Processes } from "../../../../lib/base/core/mod.ts";
import type { HostProcess } from "../../../support/simulation/mod.ts";
import { DAEMON, DeployWorld, inject } from "../deploy_world.ts";
import * as simulatedRounds from "../standby/simulated_rounds.ts";

/** How long the `tar` of a conversion takes, and `sync` after it. */
export const COPY_MS = 1_000;

/** The flags of a member that matches `fileOn(disk)`. */
export function tagged(disk: number): string[] {
  return ["--deploys", "--tag", `disk=${disk}`];
}

/** An application with one volume, whose program is placed by a tag. */
export function fileOn(disk: number, more: JsonObject = {}): JsonObject {
  const programs = { app: { ...DAEMON, on: { disk: `${disk}` } } };
  return { volumes: { files: { path: "var/storage" } }, programs, ...more };
}

/** A cluster whose program keeps a counter in its volume, and notices any other value there. */
export class VolumeWorld extends DeployWorld {
  /** The last value that any program has written. */
  count = 0;
  /** Each time that a program found an empty or outdated copy. */
  readonly violations: string[] = [];
  /** What `du` prints for every directory. */
  kibibytes: number | undefined;
  /** How long a command takes. */
  commandMs = COPY_MS;
  /** Each run of the command `report`. */
  readonly reports: { machine: number; secrets: unknown }[] = [];
  readonly #rounds = inject(
    MemberStandbys.prototype,
    "loadRounds",
    () => () => Promise.resolve(simulatedRounds as never),
  );

  /** Three voters, each with its own tag, and with the further flags that `flagsOf` returns. */
  static async start(
    seed = 1,
    flagsOf: (machine: number) => string[] = () => [],
  ): Promise<VolumeWorld> {
    const world = new VolumeWorld(seed);
    const { machines, machines: { scriptsOf } } = world;
    machines.commandsOf = (process) => world.#tools(process);
    machines.scriptsOf = (process) => ({
      ...scriptsOf(process),
      app(script) {
        const files = machines.fileSystem(process.number);
        const link = files.info(`${script.start.cwd}/var/storage`);
        const path = link && `${files.readLink(`${script.start.cwd}/var/storage`)}/count`;
        const write = () => {
          if (process.isDead || path === undefined) return;
          const found = Number(files.text(path) ?? 0);
          if (found === world.count) files.put(path, `${++world.count}`);
          else world.violations.push(`node${process.number} read ${found}, not ${world.count}`);
          script.after(200, write);
        };
        write();
        // It goes on writing while it shuts down.
        const terminated = () => script.after(500, () => script.exit(0));
        return { ...scriptsOf(process)["app"]!(script), terminated };
      },
    });
    await world.found(1, [...tagged(1), ...flagsOf(1)]);
    for (const machine of [2, 3]) {
      await world.add(machine, "--voter", [...tagged(machine), ...flagsOf(machine)]);
    }
    await machines.pass(3_000);
    return world;
  }

  /** The copies of all volumes, as `node1:old node2:current`. */
  async copies(): Promise<string> {
    const { volumes }: VolumeList = JSON.parse(await this.succeed("volume", "list", "--json"));
    return volumes.flatMap(({ copies }) => copies)
      .map(({ member, state }) => `${member.name}:${state}`).join(" ");
  }

  /** Waits until exactly these versions run, and checks that the counter goes on unbroken. */
  async counts(expected: string): Promise<void> {
    await this.runs(expected);
    const before = this.count;
    await this.machines.pass(3_000);
    const found = [this.violations.slice(0, 3), this.running, this.count > before];
    assertEquals(found, [[], expected, expected !== ""]);
  }

  override [Symbol.dispose](): void {
    this.#rounds[Symbol.dispose]();
    super[Symbol.dispose]();
  }

  /** Plays `tar`, whose archive is the counter. Any other command only takes time. */
  #tools(process: HostProcess): Pick<Processes, "startCommand"> {
    const files = this.machines.fileSystem(process.number);
    const pause = () => new Promise<void>((done) => process.clock.setTimer(this.commandMs, done));
    return {
      startCommand: ({ command: [tool, flags], cwd, secrets }, output) => {
        if (tool === "report") this.reports.push({ machine: process.number, secrets });
        const [input, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<number>()];
        const run = async () => {
          if (flags?.startsWith("-x")) return await input.promise;
          const archive = Buffer.from(files.text(`${cwd}/count`) ?? "0");
          if (tool === "tar" && "bytes" in output) await output.bytes("out", archive);
          if (tool !== "du") return await pause();
          if ("bytes" in output) await output.bytes("out", Buffer.from(`${this.kibibytes}\t.`));
        };
        void run().then(() => 0, () => 1).then(ended.resolve);
        return Promise.resolve({
          pid: 1,
          ended: ended.promise.then((code) => ({ code, signal: null })),
          renew() {},
          write: (bytes) => Promise.resolve(files.put(`${cwd}/count`, `${Buffer.from(bytes)}`)),
          end: input.resolve,
          resize() {},
          stop: () => ended.resolve(143),
        });
      },
    };
  }
}
