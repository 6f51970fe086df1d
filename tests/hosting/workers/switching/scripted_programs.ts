import type {
  Millis,
  ProcessHandler,
  ProgramStart,
  RunningProcess,
} from "../../../../lib/base/core/mod.ts";
import { REPORT_MS } from "../../../../lib/hosting/web/limits.ts";
import type { Command, Reply } from "../../../../lib/hosting/web/messages.ts";
import { PROXY_LIMITS } from "../../../../lib/hosting/web/proxy/proxy_limits.ts";
import { ProxyServer } from "../../../../lib/hosting/web/proxy/proxy_server.ts";
import { proxyCommand } from "../../../../lib/hosting/web/proxy_entry.ts";
import {
  type HostProcess,
  type Script,
  ScriptedProcesses,
  type ScriptWorld,
} from "../../../support/simulation/mod.ts";
import type { SimulatedSockets } from "./simulated_sockets.ts";

/** Milliseconds that a program, or the proxy, takes to start. */
export const START_MS: Millis = 120;
/** Milliseconds that a program takes to exit. */
const STOP_MS: Millis = 200;
/** Milliseconds that a call or a request takes. */
const WORK_MS: Millis = 30;

/** The executables. Their argument is the program's name, and `VERSION` is their version. */
export type Executable = "service" | "filter" | "daemon" | "server";

/** How a process differs from a quick and healthy one. */
export interface Behavior {
  readonly isRefused?: boolean;
  /** `Infinity` if it hangs. */
  readonly startMs?: Millis;
  /** `Infinity` if it ignores the end of its input and SIGTERM. */
  readonly stopMs?: Millis;
  /** Counted from the spawn, as is `unhealthyAfterMs`. */
  readonly exitsAfterMs?: Millis;
  readonly unhealthyAfterMs?: Millis;
}

/** One attempt to start a worker, as the operating system sees it. */
export interface Spawn {
  /** Counts from 1. */
  readonly number: number;
  readonly program: string;
  readonly version: string;
  readonly startedAt: Millis;
  behavior: Behavior;
  endedAt?: Millis;
  /** When it was refused, exited by itself or began to fail its health checks. */
  failedAt?: Millis;
}

/** A machine's processes: workers that answer with their name and version, and the real proxy. */
export class ScriptedPrograms extends ScriptedProcesses {
  readonly spawns: Spawn[] = [];
  /** The version on disk of each program that has no `VERSION`. Default: `v1`. */
  readonly installed = new Map<string, string>();
  behaviorOf: (spawn: Spawn) => Behavior = () => ({});
  /** Told each step in the life of a worker. */
  onStep: (spawn: Spawn, step: string) => void = () => {};
  readonly #host: HostProcess;
  readonly #sockets: SimulatedSockets;
  readonly #byStart = new WeakMap<ProgramStart, Spawn>();

  constructor(host: HostProcess, sockets: SimulatedSockets) {
    const scripts: Record<string, (own: ScriptWorld) => Script> = {};
    super(host, scripts);
    this.#host = host;
    this.#sockets = sockets;
    scripts[proxyCommand()[0]!] = (own) => proxy(own);
    for (const [name, script] of Object.entries({ service, filter, daemon, server })) {
      scripts[name] = (own) => {
        const spawn = this.#byStart.get(own.start)!;
        this.#scheduleFailure(own, spawn);
        return script({ own, spawn, sockets, step: (step) => this.onStep(spawn, step) });
      };
    }
  }

  /** The workers that are running. */
  get running(): Spawn[] {
    return this.spawns.filter(({ endedAt }) => endedAt === undefined);
  }

  /** Every `envFile` exists, and sets one variable to its own path. */
  readEnvFile(path: string): Uint8Array {
    return new TextEncoder().encode(`FILE=${path}\n`);
  }

  override spawn(start: ProgramStart, handler: ProcessHandler): RunningProcess {
    if (start.command[0] === proxyCommand()[0]) {
      this.#sockets.owner = start;
      return super.spawn(start, onEnd(handler, () => this.#sockets.release(start)));
    }
    const { world } = this.#host;
    const [, program = ""] = start.command;
    const version = start.env?.["VERSION"] ?? this.installed.get(program) ?? "v1";
    const number = this.spawns.length + 1;
    const spawn: Spawn = { number, program, version, startedAt: world.now, behavior: {} };
    spawn.behavior = this.behaviorOf(spawn);
    this.spawns.push(spawn);
    this.#byStart.set(start, spawn);
    if (spawn.behavior.isRefused) {
      spawn.endedAt = spawn.failedAt = world.now;
      this.onStep(spawn, "cannot be spawned");
      throw new Error("there are too many processes");
    }
    this.onStep(spawn, "spawned");
    const process = super.spawn(
      start,
      onEnd(handler, ({ code, signal }) => {
        spawn.endedAt = world.now;
        this.#sockets.release(start);
        this.onStep(spawn, signal === null ? `exits with ${code}` : `dies of ${signal}`);
      }),
    );
    return {
      pid: process.pid,
      write: (line) => process.write(line),
      end: () => process.end(),
      kill: (signal) => {
        if (spawn.endedAt === undefined) this.onStep(spawn, `gets SIG${signal}`);
        process.kill(signal);
      },
    };
  }

  #scheduleFailure(own: ScriptWorld, spawn: Spawn): void {
    const { exitsAfterMs, unhealthyAfterMs } = spawn.behavior;
    if (unhealthyAfterMs !== undefined) {
      own.after(unhealthyAfterMs, () => {
        spawn.failedAt = own.now;
        this.onStep(spawn, "begins to fail its health checks");
      });
    }
    if (exitsAfterMs === undefined) return;
    own.after(exitsAfterMs, () => {
      spawn.failedAt = own.now;
      own.sayError("out of luck");
      own.exit(1);
    });
  }
}

function onEnd(handler: ProcessHandler, ended: ProcessHandler["ended"]): ProcessHandler {
  return {
    line: (...told) => handler.line(...told),
    errorLine: (...told) => handler.errorLine(...told),
    tooLong: (...told) => handler.tooLong(...told),
    writable: () => handler.writable(),
    ended(how) {
      ended(how);
      handler.ended(how);
    },
  };
}

interface Worker {
  readonly own: ScriptWorld;
  readonly spawn: Spawn;
  readonly sockets: SimulatedSockets;
  step(step: string): void;
}

function afterStart({ own, spawn }: Worker, run: () => void): void {
  const { startMs = START_MS } = spawn.behavior;
  if (startMs < Infinity) own.after(startMs, run);
}

function stop({ own, spawn }: Worker): void {
  const { stopMs = STOP_MS } = spawn.behavior;
  if (stopMs < Infinity) own.after(stopMs, () => own.exit(0));
}

function answerOf({ spawn }: Worker): string {
  return `${spawn.program} ${spawn.version}`;
}

/** Reads its input, and stops at the end of it. */
function reader(worker: Worker, line: Script["line"]): Script {
  return {
    line,
    inputEnded() {
      worker.step("sees its input end");
      stop(worker);
    },
    terminated: () => stop(worker),
  };
}

function service(worker: Worker): Script {
  const say = (message: object) => worker.own.say(JSON.stringify(message));
  afterStart(worker, () => say({ type: "ready" }));
  return reader(worker, (text) => {
    const { type, id } = JSON.parse(text);
    if (type !== "call") return;
    worker.own.after(WORK_MS, () => say({ type: "reply", id, body: answerOf(worker) }));
  });
}

function filter(worker: Worker): Script {
  const { own } = worker;
  return reader(worker, () => own.after(WORK_MS, () => own.say(JSON.stringify(answerOf(worker)))));
}

function daemon(worker: Worker): Script {
  return { line() {}, inputEnded() {}, terminated: () => stop(worker) };
}

/** An HTTP server without a graceful shutdown: SIGTERM drops the requests that it has. */
function server(worker: Worker): Script {
  const { own, spawn, sockets } = worker;
  const port = Number(own.start.env?.["PORT"]);
  const open = new Set<(status?: number, body?: string) => void>();
  let isClosed = false;
  const close = () => {
    isClosed = true;
    sockets.workers.delete(port);
    for (const respond of open) respond();
    open.clear();
  };
  sockets.onRelease(own.start, close);
  afterStart(worker, () => {
    if (isClosed) return;
    sockets.workers.set(port, ({ isCheck }, respond) => {
      if (isCheck) return respond(spawn.failedAt === undefined ? 200 : 503);
      open.add(respond);
      own.after(WORK_MS, () => open.delete(respond) && respond(200, answerOf(worker)));
    });
  });
  return {
    ...daemon(worker),
    terminated() {
      if (spawn.behavior.stopMs !== Infinity) close();
      stop(worker);
    },
  };
}

/** The real proxy behind scripted pipes. This loop stands in for `serveNode`. */
function proxy(own: ScriptWorld): Script {
  const server = new ProxyServer(PROXY_LIMITS, (message) => own.sayError(message));
  const report = (...replies: [number, Reply][]) =>
    own.say(JSON.stringify({ ...server.takeReport(), replies }));
  const sweep = () => {
    server.sweep();
    report();
    own.after(REPORT_MS, sweep);
  };
  own.setReading(false);
  own.after(START_MS, () => own.setReading(true));
  own.after(REPORT_MS, sweep);
  return {
    line(text) {
      const [id, command]: [number, Command] = JSON.parse(text);
      void server.execute(command).then((reply) => report([id, reply]));
    },
    terminated() {},
  };
}
