import {
  ClusterError,
  type Json,
  type Millis,
  type Processes,
  type ProcessHandler,
  type ProgramStart,
  SeededRandom,
} from "../../../../lib/base/core/mod.ts";
import { unsecured } from "../../../../lib/node/access.ts";
import type { HostNode } from "../../../../lib/base/part/mod.ts";
import { ServedCall, ServiceRegistry } from "../../../../lib/base/rpc/mod.ts";
import {
  HostWorld,
  portsOf,
  type Script,
  ScriptedProcesses,
  type Scripts,
  type ScriptWorld,
} from "../../../support/simulation/mod.ts";
import type { Lock, LockOptions } from "../../../../lib/cluster/state/mod.ts";
import type { NodeEvent } from "../../../../lib/base/wire/mod.ts";
import { readProgram } from "../../../../lib/hosting/workers/configuration/mod.ts";
import type {
  ProgramOptions,
  ProgramPlan,
} from "../../../../lib/hosting/workers/program_options.ts";
import { Programs, StandingOrders } from "../../../../lib/hosting/workers/programs/mod.ts";
import { FakeWeb } from "./fake_web.ts";

/** How long a scripted program is at a call. */
const WORK_MS: Millis = 20;

/**
 * Speaks messages: says back what it is called with, behind the version that it was started as; of
 * "hello" what it was greeted with.
 */
function worker(own: ScriptWorld, isStubborn = false): Script {
  let greeting: Json = null;
  let calls = 0;
  let isOver = false;
  const end = () => void (isOver && calls === 0 && !isStubborn && own.exit(0));
  return {
    line(text) {
      const { type, id, body, ...rest } = JSON.parse(text);
      if (type === "hello") {
        greeting = rest;
        const { SERVES: services } = own.start.env ?? {};
        const ready = { type: "ready", ...(services ? { services: [services] } : {}) };
        own.after(WORK_MS, () => own.say(JSON.stringify(ready)));
      }
      if (type !== "call") return;
      calls++;
      own.after(WORK_MS, () => {
        calls--;
        const { V = "1" } = own.start.env ?? {};
        const answer = body === "hello" ? greeting : `${V}: ${body}`;
        own.say(JSON.stringify({ type: "reply", id, body: answer }));
        end();
      });
    },
    inputEnded() {
      isOver = true;
      end();
    },
    ...(isStubborn ? { terminated() {} } : {}),
  };
}

/** What may be run. */
const SCRIPTS: Scripts = {
  good: (own) => worker(own),
  /** It heeds nothing but the signal that nobody can ignore. */
  stubborn: (own) => worker(own, true),
  /** It does not read the end of its input. */
  deaf: (own) => ({ ...worker(own), inputEnded() {} }),
  /** It cannot start. */
  bad: (own) => {
    own.sayError("no such table");
    own.after(5, () => own.exit(3));
    return { line() {} };
  },
  /** It starts, and ends soon. */
  weak: (own) => {
    own.after(300, () => own.exit(4));
    return worker(own);
  },
  /** It dies two seconds after every start. */
  late: (own) => {
    own.after(1_990, () => own.sayError("out of luck"));
    own.after(2_000, () => own.exit(5));
    return worker(own);
  },
  /** It prints what is no message, and answers calls likewise. */
  chatty: (own) => {
    own.say("Hello", "I am here");
    own.after(5, () => own.say('{"type":"ready"}'));
    return { line: (text) => void (text.includes("call") && own.say("x".repeat(9))) };
  },
  /** It answers each line with another that is no JSON. */
  broken: (own) => ({ line: () => own.after(WORK_MS, () => own.say("oops")) }),
  /** It reads nothing, and takes its time to end. */
  daemon: (own) => ({
    line() {},
    inputEnded() {},
    terminated: () => own.after(50, () => own.exit(0)),
  }),
};

/** A member on a simulated machine that runs programs. */
export class ProgramMachine {
  readonly world = new HostWorld(new SeededRandom(1));
  readonly host = this.world.boot(1);
  readonly processes: ScriptedProcesses;
  readonly registry: ServiceRegistry;
  readonly programs: Programs;
  /** What was told of programs, as `greet is ready`, and each start and end of a process. */
  readonly told: string[] = [];
  /** The warnings in the programs' logs. */
  readonly warned: string[] = [];
  readonly web = new FakeWeb(this.told);
  /** The locks that groups wait for, by their names. */
  readonly locks = new Map<string, PromiseWithResolvers<Lock>>();
  /** Whether the group that asked last waits for its lock no more. */
  hasGivenUp = () => false;
  /** Whether the system starts no program. */
  isFull = false;
  /** Whether what programs take of the machine can be told. */
  canMeasure = true;
  /** The handler of the process that started last. */
  lastStarted: ProcessHandler | undefined;
  readonly #now: () => Millis;

  constructor() {
    const { host } = this;
    const ports = portsOf(host);
    this.#now = () => ports.clock.now();
    this.processes = new ScriptedProcesses(host, SCRIPTS);
    const { spawn, usage } = this.processes;
    this.processes.spawn = (start: ProgramStart, handler) => {
      if (this.isFull) throw new Error("there are too many processes");
      const name = `${start.command[1] ?? start.command[0]}`;
      this.told.push(`+${name}`);
      this.lastStarted = handler;
      const { ended } = handler;
      handler.ended = (how) => {
        this.told.push(`-${name}`);
        ended.call(handler, how);
      };
      return spawn.call(this.processes, start, handler);
    };
    const measure: Processes["usage"] = (leaders, told) => {
      if (this.canMeasure) return usage.call(this.processes, leaders, told);
      told(new ClusterError("NOT_PERMITTED", "There is no ps"));
    };
    Object.assign(this.processes, { usage: measure });
    this.registry = new ServiceRegistry(
      { self: { name: "here" } },
      ports.clock,
      unsecured().access,
      {
        isExpected: (service) => this.programs.isExpected(service),
        isStarting: (service) => this.programs.isStarting(service),
      },
    );
    const emit = (event: NodeEvent) => {
      if (event.event === "program") this.told.push(`${event.program} ${event.message}`);
      if (event.event === "line" && event.level === "warning") this.warned.push(event.text);
      if (event.event === "warning") this.told.push(event.message);
    };
    const local = { ownAddress: { local: { host: "127.0.0.1", port: 8001 } } };
    const node = { ports, self: { id: "n", name: "here", address: "a" }, events: { emit }, local };
    const lock = (name: string, { signal }: LockOptions) => {
      this.hasGivenUp = () => signal?.aborted === true;
      const turn = Promise.withResolvers<Lock>();
      this.locks.set(name, turn);
      return turn.promise;
    };
    const context = node as unknown as HostNode;
    const call = () => Promise.resolve(null);
    this.programs = new Programs(
      context,
      this.processes,
      this.registry,
      call,
      lock,
      new StandingOrders(context, { alive: () => [], isTrusted: () => true, call }),
      () => Promise.resolve(this.web),
    );
  }

  /** Lets a while pass, and all that was promised go on. */
  async pass(ms: Millis): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.world.advance(10);
      for (let turn = 0; turn < 30; turn++) await null;
    }
  }

  /** Lets time pass until that is done; gives what came of it, be it an error. */
  async done<T>(promise: Promise<T>, withinMs: Millis = 10_000): Promise<T | ClusterError> {
    let result: { value: T | ClusterError } | undefined;
    promise.then((value) => result = { value }, (error) => result = { value: error });
    for (let passed = 0; result === undefined && passed < withinMs; passed += 10) {
      await this.pass(10);
    }
    if (result === undefined) throw new Error(`It is not done within ${withinMs} ms`);
    return result.value;
  }

  /** Runs a program of that name; it is the good one unless something else is said. */
  async run(name: string, options: Partial<ProgramOptions> = {}): Promise<unknown> {
    return await this.done(this.programs.run(planOf(name, options)));
  }

  /** Has other programs run from now on, by their names. */
  become(programs: Readonly<Record<string, Partial<ProgramOptions>>>): Promise<unknown> {
    const plans = Object.entries(programs).map(([name, options]) => planOf(name, options));
    return this.programs.become(plans);
  }

  /** Calls a service here. */
  call(service: string, body: Json): Promise<Json | string> {
    const context = new ServedCall(service, "n", this.#now() + 10_000, body);
    try {
      const answer = this.registry.serve(body, context, { isUnstarted: true });
      return Promise.resolve(answer as Json).catch(({ code }: ClusterError) => code);
    } catch (error) {
      return Promise.resolve((error as ClusterError).code);
    }
  }

  /** What was told since the last look. */
  take(): string[] {
    return this.told.splice(0);
  }
}

/** How a program is run: its process is told its name. */
export function planOf(name: string, options: Partial<ProgramOptions> = {}): ProgramPlan {
  return readProgram(name, { command: ["good", name], ...options });
}
