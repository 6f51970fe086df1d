import type {
  Address,
  Clock,
  LookupResult,
  Network,
  Ports,
  Processes,
  ProgramStart,
} from "../../lib/base/core/mod.ts";
import {
  type HostProcess,
  portsOf,
  ScriptedProcesses,
  type Scripts,
  SimDisk,
} from "../support/simulation/mod.ts";
import type { CommandContext } from "../../lib/cli/context.ts";
import { MemoryFileSystem } from "../hosting/apps/files/memory_file_system.ts";
import { NodeWorld } from "../sim/node_world.ts";
import { PaperCertificates } from "../sim/paper_certificates.ts";
import { SecuredNetwork } from "../sim/secured_network.ts";
import {
  type Run,
  type RunningProgram,
  startProgram,
  type Surroundings,
} from "../support/cli_harness.ts";
import { filesIn } from "./played_machine.ts";
import { nextTurn } from "./played_member.ts";
import { COMMANDS, nodeCommand } from "../../lib/cli/commands/mod.ts";
// What is loaded when it is needed takes real time, in which simulated minutes would pass.
import "../../lib/cli/startup/given_programs.ts";
import "../../lib/cli/startup/secured_start.ts";
import "../../lib/cli/access/shown_token.ts";
import "../../lib/cli/startup/state_choice.ts";
import "../../lib/monitoring/health_watch/surveyor.ts";
import "../../lib/monitoring/history/recording/mod.ts";
import "../../lib/monitoring/metrics/own_numbers.ts";
import "../../lib/hosting/secrets/mod.ts";
import "../../lib/hosting/certificates/mod.ts";
import "../../lib/cluster/security/mod.ts";
import "../../lib/hosting/workers/programs/mod.ts";
import { WALL_EPOCH_MS } from "../support/simulation/host_world.ts";
import "../support/preloaded.ts";

for (const load of [nodeCommand, ...Object.values(COMMANDS)]) {
  const { subcommands = {} } = await load();
  for (const loadInner of Object.values(subcommands)) await loadInner();
}

/** Milliseconds that pass at once, and how many of these at the most until something has come. */
const [STEP_MS, STEPS] = [5, 20_000];
/** Where commands run that are to end soon. */
export const DESK = 200;

/** Programs that each machine can run. */
const SCRIPTS: Scripts = {
  /** It answers each line with itself. */
  parrot: (world) => ({ line: (text) => world.say(text) }),
  /** It does so after five seconds. */
  sloth: (world) => ({ line: (text) => world.after(5_000, () => world.say(text)) }),
};

/** The program on a simulated machine. */
export interface MachineProgram extends RunningProgram {
  /** Its process: it can be killed, or stopped for a while. */
  readonly process: HostProcess;
}

/**
 * Machines of a simulated world, 10.0.0.1 and so on, on which the program runs as it is: real nodes
 * and commands, whose minutes take no time. Certificates are on paper.
 */
export class SimulatedMachines {
  /** The network between them. */
  readonly world: NodeWorld;
  /** The files of all machines. */
  readonly files = new Map<string, string>();
  /** The paths of those that only their user may read. */
  readonly secrets = new Set<string>();
  /** How nodes have started programs that serve. */
  readonly served: ProgramStart[] = [];
  /** The data folders of all machines. */
  readonly disks = new Map<string, SimDisk>();
  /** What DNS answers. Other names are unknown. */
  readonly names = new Map<string, LookupResult | "silent">();
  /** Further programs that a machine can run. */
  scriptsOf: (process: HostProcess) => Scripts = () => ({});
  readonly #fileSystems = new Map<number, MemoryFileSystem>();
  readonly #certificates: PaperCertificates;

  constructor(seed = 1) {
    this.world = new NodeWorld(seed);
    this.#certificates = new PaperCertificates(this.world.random);
  }

  /** Replace it to give a machine one-off commands. */
  commandsOf(_process: HostProcess): Partial<Processes> {
    return {};
  }

  /** The files of one machine that deploys read and write. Commands run on the default one. */
  fileSystem(machine: number = DESK): MemoryFileSystem {
    const found = this.#fileSystems.get(machine) ??
      new MemoryFileSystem({ wallTime: () => WALL_EPOCH_MS + this.world.now });
    this.#fileSystems.set(machine, found);
    return found;
  }

  /** Starts the program on a machine where none is running, or beside a running one. */
  start(
    at: number | MachineProgram,
    args: readonly string[],
    { machine: more, ...surroundings }: Surroundings = {},
  ): MachineProgram {
    const process = typeof at === "number" ? this.world.boot(at) : at.process;
    const scripts = Object.entries({ ...SCRIPTS, ...this.scriptsOf(process) }).map((
      [name, script],
    ): [string, Scripts[string]] => [
      name,
      (world) => {
        this.served.push(world.start);
        return script(world);
      },
    ]);
    const processes = new ScriptedProcesses(process, Object.fromEntries(scripts));
    const ports: Ports = {
      ...{ ...portsOf(process), clock: clockOf(process) },
      loadProcesses: (loaded) => loaded(Object.assign(processes, this.commandsOf(process))),
      loadFileSystem: (loaded) => loaded(this.fileSystem(process.number)),
    };
    this.#withDns(ports.network, process);
    const own = { ...this.#machineOf(process, args.includes("--deploys")), ...more };
    return { ...startProgram(args, { ports, ...surroundings, machine: own }), process };
  }

  /** Starts a node that others reach at its machine's address, and waits until it is ready. */
  async node(
    machine: number,
    args: readonly string[],
    surroundings?: Surroundings,
  ): Promise<MachineProgram> {
    const own = ["--host", `10.0.0.${machine}`, "--name", `node${machine}`];
    const node = this.start(machine, [...own, ...args], surroundings);
    await this.until(node.line(/ready/));
    return node;
  }

  /** Runs a command to its end. */
  run(args: readonly string[], surroundings?: Surroundings): Promise<Run> {
    return this.until(this.start(DESK, args, surroundings).done);
  }

  /** Lets time pass until a promise is settled, and gives what it gives. */
  async until<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = () => isSettled = true;
    promise.then(settle, settle);
    for (let step = 0; !isSettled && step < STEPS; step++) {
      await nextTurn(this.world.events === 0);
      await this.world.run(STEP_MS);
    }
    if (!isSettled) throw new Error(`Nothing came of it in ${STEP_MS * STEPS / 1_000} s`);
    return await promise;
  }

  /** Lets so much time pass. */
  async pass(durationMs: number): Promise<void> {
    const end = this.world.now + durationMs;
    while (this.world.now < end) {
      await nextTurn(false);
      await this.world.run(Math.min(STEP_MS, end - this.world.now));
    }
  }

  #withDns(network: Network, { clock }: HostProcess): Network {
    const lookup = ({ host }: Address, done: (result: LookupResult) => void) => {
      const result = this.names.get(host) ?? "unknown";
      if (result !== "silent") clock.setTimer(1, () => done(result));
    };
    return Object.assign(network, { lookup });
  }

  #machineOf(process: HostProcess, hasDirectory: boolean): Partial<CommandContext> {
    const cryptography = this.#certificates;
    const disk = (folder: string) => {
      const found = this.disks.get(folder) ?? new SimDisk(1);
      this.disks.set(folder, found);
      return Object.assign(found.mount(process), hasDirectory ? { directory: folder } : {});
    };
    return {
      ...filesIn(this.files, this.secrets),
      openInput: async (path) => {
        const text = await filesIn(this.files).readFile(path);
        return {
          bytes: ReadableStream.from([new TextEncoder().encode(text)]),
          isFile: true,
          size: text.length,
        };
      },
      openDataFolder: (folder) => Promise.resolve(disk(folder)),
      makeDataFolder: (folder, fill) => Promise.resolve(fill(disk(folder))),
      securedPorts: () =>
        Promise.resolve({
          cryptography,
          network: (security, token) =>
            this.#withDns(new SecuredNetwork(process, security, cryptography, token), process),
        }),
    };
  }
}

/** Its date has whole milliseconds, as that of any system. */
function clockOf({ clock }: HostProcess): Clock {
  return {
    now: () => clock.now(),
    wallTime: () => Math.floor(clock.wallTime()),
    setTimer: (delay, callback) => clock.setTimer(delay, callback),
  };
}

/** The lines of a run, without the times at their beginnings. */
export function timeless(text: string): string[] {
  return text.split("\n").map((line) => line.replace(/^\d{4}-\d\d-\d\dT[\d:+-]+ /, ""));
}
