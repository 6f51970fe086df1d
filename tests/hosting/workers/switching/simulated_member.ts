import process from "node:process";
import {
  ClusterError,
  type JsonObject,
  type Millis,
  type Random,
  SeededRandom,
} from "../../../../lib/base/core/mod.ts";
import { loadValidator } from "../../../../lib/messaging/middleware/schema/validator.ts";
import { type RunningNode, startNode } from "../../../../lib/node/running_node.ts";
import type { NodeEvent, ProgramView } from "../../../../lib/base/wire/mod.ts";
import { readServices } from "../../../../lib/hosting/workers/configuration/mod.ts";
import type { ProgramPlan } from "../../../../lib/hosting/workers/mod.ts";
import { hostOf, HostWorld, portsOf } from "../../../support/simulation/mod.ts";
import { type Executable, ScriptedPrograms } from "./scripted_programs.ts";
import { SimulatedSockets, type Site } from "./simulated_sockets.ts";
import "../../../support/preloaded.ts";
import "../../../../lib/hosting/web/mod.ts";
import "../../../../lib/hosting/workers/programs/loopback.ts";
import "../../../../lib/hosting/workers/programs/worker_ports.ts";
import "../../../../lib/hosting/workers/programs/mod.ts";

// Its first import takes real time, in which a call would time out.
await loadValidator("any", true);

/** The application that `deploy` and `develop` switch. */
export const APP = "app";
/** Milliseconds that a call may take: more than any stop and start. */
const CALL_MS: Millis = 120_000;
/** Milliseconds after which an operation counts as stuck. */
const STUCK_MS: Millis = 600_000;

/** The `programs` of a `services.json`. */
export type Programs = Readonly<Record<string, JsonObject>>;
/** A service's name, or a site. */
export type Target = string | Site;

/** A call or a request, and its outcome. */
export interface Probe {
  /** As {@linkcode nameOf} gives it. */
  readonly target: string;
  readonly method: "call" | "GET" | "POST";
  readonly sentAt: Millis;
  endedAt?: Millis;
  /** `PROGRAM VERSION` if a worker answered; otherwise one word, such as an error code. */
  outcome?: string;
}

/** A real node, alone in its cluster, with scripted programs on virtual time. */
export class SimulatedMember implements Disposable {
  readonly world: HostWorld;
  readonly sockets: SimulatedSockets;
  readonly processes: ScriptedPrograms;
  readonly probes: Probe[] = [];
  /** Told what processes, ports and the node's events show. */
  onStep: (step: string) => void = () => {};
  /** Called whenever an event and all its promises have run. */
  onSettled: () => void = () => {};
  #node!: RunningNode;
  #file: Programs = {};
  readonly #starting: Promise<unknown>;

  private constructor(seed: number, random: Random | undefined) {
    this.world = new HostWorld(new SeededRandom(seed));
    const host = this.world.boot(1);
    this.sockets = new SimulatedSockets(this.world, host.host);
    this.sockets.onPort = (port, isOpen) =>
      this.onStep(`port ${port} ${isOpen ? "opens" : "closes"}`);
    const processes = this.processes = new ScriptedPrograms(host, this.sockets);
    processes.onStep = ({ number, program, version }, step) =>
      this.onStep(`[${number}] ${program} ${version} ${step}`);
    const readPlans = () => Promise.resolve(plansOf(this.#file));
    this.#starting = startNode(
      { ...portsOf(host), ...random && { random }, loadProcesses: (loaded) => loaded(processes) },
      {
        host: hostOf(1),
        port: 8001,
        name: "n1",
        join: [],
        makeMasterOnError: true,
        insecure: true,
      },
      (event) => this.#record(event),
      undefined,
      { more: [{ name: "programs", supplies: { readPlans } }] },
    ).then((node) => {
      this.#node = node as RunningNode;
    });
  }

  /** `random` replaces the node's generator, which jitters the pauses between restarts. */
  static async start(seed: number, random?: Random): Promise<SimulatedMember> {
    const member = new SimulatedMember(seed, random);
    try {
      await member.complete(member.#starting);
      await member.run(1_000);
      return member;
    } catch (error) {
      member[Symbol.dispose]();
      throw error;
    }
  }

  [Symbol.dispose](): void {
    this.sockets[Symbol.dispose]();
  }

  get now(): Millis {
    return this.world.now;
  }

  /** Lets time pass, or less if `isDone` before. */
  async run(durationMs: Millis, isDone: () => boolean = () => false): Promise<void> {
    const end = this.now + durationMs;
    do {
      // As in a real event loop, all promises run before the next event.
      await new Promise((resolve) => process.nextTick(resolve));
      this.onSettled();
    } while (!isDone() && this.world.step(end));
  }

  /** Lets time pass until an operation has ended. */
  async complete<T>(operation: Promise<T>): Promise<T> {
    let isDone = false;
    const end = () => isDone = true;
    operation.then(end, end);
    await this.run(STUCK_MS, () => isDone);
    if (!isDone) throw new Error(`An operation has not ended after ${STUCK_MS} ms`);
    return await operation;
  }

  /** Switches the application, as a rollout does on each member. */
  deploy(programs: Programs, signal?: AbortSignal): Promise<void> {
    return this.#node.parts.workers.become(APP, plansOf(programs).map(ofApp), { signal });
  }

  /** Switches the application, as `muster dev` does. */
  develop(programs: Programs): Promise<ProgramView[]> {
    const plans = plansOf(programs).map((plan) => ({
      ...ofApp(plan),
      minHealthyMs: 0,
      supervision: { ...plan.supervision, isDevelopment: true },
    }));
    return this.#node.parts.workers.becomeAtOnce(APP, plans);
  }

  /** Writes the node's own file, and runs `muster reload --config`. */
  reloadConfig(programs: Programs): Promise<Record<string, string[]>> {
    this.#file = programs;
    return this.#node.parts.workers.applyConfig();
  }

  /** Sends what `muster start`, `stop`, `restart`, `reload` and `scale` send. */
  async order(op: string, program: string, workers?: number | string): Promise<void> {
    const request = { op, program, ...workers !== undefined && { workers } };
    await this.#node.call("muster.serving", request, { timeoutMs: STUCK_MS });
  }

  async ps(): Promise<ProgramView[]> {
    const listing = this.#node.call<{ programs: ProgramView[] }>("muster.serving", { op: "ps" });
    return (await this.complete(listing)).programs;
  }

  /** Takes a group's lock for good, as another member would. */
  async holdGroup(group: string): Promise<void> {
    await this.complete(this.#node.lock(`group/${group}`));
  }

  leave(): Promise<unknown> {
    return this.#node.leave();
  }

  /** Sends a call or a request, and adds it to `probes`. */
  probe(target: Target, method: "GET" | "POST" = "GET"): Probe {
    const isCall = typeof target === "string";
    const probe: Probe = {
      target: nameOf(target),
      method: isCall ? "call" : method,
      sentAt: this.now,
    };
    this.probes.push(probe);
    const answer = isCall
      ? this.#node.call<string>(target, null, { timeoutMs: CALL_MS })
      : this.sockets.request(target, method);
    void answer.catch((error) => ClusterError.from(error).code)
      .then((outcome) => Object.assign(probe, { outcome, endedAt: this.now }));
    return probe;
  }

  #record(event: NodeEvent): void {
    if (event.event === "warning") this.onStep(`warning: ${event.message}`);
    if (event.event !== "program") return;
    const worker = event.worker === undefined ? "" : `#${event.worker}`;
    this.onStep(`event: ${event.program}${worker} ${event.message}`);
  }
}

export function nameOf(target: Target): string {
  return typeof target === "string" ? target : `http://${target.host}:${target.port}`;
}

/** The services and the sites of a program. `any.test` stands for every host name. */
export function targetsOf({ services, http }: ProgramPlan): Target[] {
  if (http === undefined) return [...services];
  return (http.hosts ?? ["any.test"]).map((host) => ({
    port: http.port,
    host: host.replace("*", "some"),
  }));
}

/** The scripted executable that speaks a program's protocol. */
export function executableOf({ protocol, http }: JsonObject): Executable {
  if (http !== undefined) return "server";
  return protocol === "none" ? "daemon" : protocol === "plain" ? "filter" : "service";
}

/** The whole `services.json`: it declares the groups that the programs name. */
export function fileOf(programs: Programs): JsonObject {
  const names = Object.values(programs).flatMap(({ group }) => group ?? []);
  const groups = Object.fromEntries(names.map((name) => [name, { singleton: true }]));
  return { programs, ...names.length > 0 && { groups } };
}

export function plansOf(programs: Programs): ProgramPlan[] {
  return Object.keys(programs).length === 0 ? [] : readServices(fileOf(programs));
}

function ofApp(plan: ProgramPlan): ProgramPlan {
  return { ...plan, app: { name: APP, release: 1 } };
}
