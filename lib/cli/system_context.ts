import type { Ports } from "../base/core/mod.ts";
import { EARLY_TIMERS, readFile, SystemClock, systemPorts } from "../base/io/mod.ts";
import { type EarlySignals, onEndSignal } from "./process/mod.ts";
import type { CommandContext } from "./context.ts";
import {
  inputText,
  ProgressLine,
  progressTerminal,
  promptHidden,
  standardStreams,
  systemTerminal,
  TextWriter,
} from "./terminal/mod.ts";
import { runProgram } from "./program.ts";
import { UsageError } from "./exit_code.ts";

/** The variables that carry the credentials for an OpenTelemetry collector. */
const COLLECTOR_HEADERS = /^OTEL_EXPORTER_OTLP_(?:TRACES_)?HEADERS$/;

/**
 * Whether this is a bundle. Deno reads its chunks at startup and keeps them. An upgrade cannot
 * replace one with other code, because a chunk's name is a hash of its contents.
 */
const IS_BUNDLE = import.meta.url.endsWith(".js");

/** Runs the CLI and returns the exit code. `args` excludes the program name. */
export async function main(args: readonly string[], early?: EarlySignals): Promise<number> {
  return await runProgram(args, systemContext(early));
}

/** The real machine's context. Creating it needs and prompts for no permission but network. */
export function systemContext(early?: EarlySignals): CommandContext {
  const clock = new SystemClock(EARLY_TIMERS);
  const out = new TextWriter(Deno.stdout, clock);
  const err = new TextWriter(Deno.stderr, clock);
  const isTerminal = Deno.stdout.isTerminal();
  let ports: Ports | undefined;
  let tls: ReturnType<typeof loadTls> | undefined;
  const secrets = new Map<string, string>();
  const takeSecret = (name: string) => {
    const value = readVariable(name);
    if (value === undefined) return secrets.get(name);
    secrets.set(name, value);
    Deno.env.delete(name);
    return value;
  };
  return {
    output: {
      out: (line) => out.write(`${line}\n`),
      log: (line, lines = 1) => out.writeLog(`${line}\n`, lines),
      takeLost: () => out.takeLost(),
      err: (line) => err.write(`${line}\n`),
      isTerminal,
      get columns() {
        return isTerminal ? terminalSize()?.columns : undefined;
      },
      get waitingCharacters() {
        return out.waitingCharacters;
      },
      get isClosed() {
        return out.isClosed;
      },
      get failure() {
        return out.failure;
      },
      closed: out.closed,
      flush: async (limitMs) => {
        await Promise.all([out.flush(limitMs), err.flush(limitMs)]);
      },
    },
    terminal: () => Promise.resolve(systemTerminal(out)),
    standardStreams,
    progress: (work) => new ProgressLine(progressTerminal(), performance, work),
    ports: () => ports ??= { ...systemPorts(clock), retainsModules: IS_BUNDLE },
    securedPorts: async (relay) => (await (tls ??= loadTls())).securedPorts(relay),
    connectEtcd: async () => {
      const { HttpEtcdClient } = await import("../base/io/etcd/mod.ts");
      return (access) => new HttpEtcdClient(access);
    },
    openSqlPool: async (...args) =>
      (await import("../base/io/databases/mod.ts")).openSqlPool(...args),
    postJson: async () => (await import("../base/io/http/mod.ts")).postJson,
    openDataFolder: async (folder, wait) => (await disk()).openDataFolder(folder, wait),
    makeStateDirectory: async (name) =>
      mayReadVariable("XDG_STATE_HOME")
        ? (await disk()).makeStateDirectory(name, readVariable)
        : { obstacle: "the node needs --allow-env, --allow-read and --allow-write to store it" },
    makeDataFolder: async (folder, fill) => (await disk()).makeDataFolder(folder, fill),
    replaceFile: async (...args) => (await disk()).replaceFile(...args),
    readFile,
    environment: (name) =>
      COLLECTOR_HEADERS.test(name) ? takeSecret(name) : secrets.get(name) ?? readVariable(name),
    takeSecret,
    mayReadVariable,
    readInput: (limitBytes) => inputText(Deno.stdin.readable, limitBytes),
    promptHidden,
    openInput: async (path) =>
      path === "-" || path === "/dev/stdin"
        ? { bytes: Deno.stdin.readable, isFile: false }
        : await (await disk()).streamFile(path),
    onEndSignal: (callback, which) => {
      const stop = onEndSignal(callback, which);
      for (const signal of early?.take() ?? []) queueMicrotask(() => callback(signal));
      return stop;
    },
    releaseSignals: () => early?.take()[0],
    isOnTerminal: [Deno.stdin, Deno.stdout, Deno.stderr].some((stream) => stream.isTerminal()),
    listenForHttp: async () => (await import("../base/io/http/mod.ts")).listenForHttp,
    runtime: [`deno ${Deno.version.deno}`, Deno.build.target],
    childPrograms: async () => {
      const { checkMayRun, startChildProgram } = await import("../base/io/processes/mod.ts");
      return { checkMayRun, startProgram: startChildProgram };
    },
  };
}

/** Loaded lazily, because a node without a data directory never needs it. */
function disk(): Promise<typeof import("../base/io/disk/mod.ts")> {
  return import("../base/io/disk/mod.ts");
}

/**
 * The runtime's TLS library takes 50 ms to seed its random generator on first use. Generating a key
 * has another thread do that while the modules load, which takes as long.
 */
async function loadTls(): Promise<typeof import("../base/io/tls/mod.ts")> {
  const seeded = crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, false, ["sign"]);
  return (await Promise.all([import("../base/io/tls/mod.ts"), seeded]))[0];
}

/** `undefined` if there is no terminal or it reports no size. */
function terminalSize(): { columns: number; rows: number } | undefined {
  try {
    const size = Deno.consoleSize();
    return size.columns > 0 && size.rows > 0 ? size : undefined;
  } catch {
    return undefined;
  }
}

function mayReadVariable(variable: string): boolean {
  return Deno.permissions.querySync({ name: "env", variable }).state === "granted";
}

function readVariable(variable: string): string | undefined {
  if (!mayReadVariable(variable)) return undefined;
  try {
    return Deno.env.get(variable);
  } catch (error) {
    // A variable like HOME may hold invalid UTF-8; treat it as unset.
    if (!variable.startsWith("MUSTER_")) return undefined;
    throw new UsageError(`${variable} is not valid UTF-8`, { cause: error });
  }
}
