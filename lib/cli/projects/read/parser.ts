/** Finds and runs Docker's parser of Compose files, which needs no daemon. */
import { Buffer } from "node:buffer";
import { CannotRun, ClusterError, type Processes } from "../../../base/core/mod.ts";
import { runTool } from "../../../hosting/apps/volumes/mod.ts";
import { PARSER_MS, PARSER_OUTPUT_BYTES } from "./limits.ts";

const COMMANDS = [["docker", "compose"], ["docker-compose"]] as const;
/** The oldest version that has been tried, which is Debian 13's. Version 1 cannot print JSON. */
const OLDEST = { major: 2, minor: 26 } as const;
const INSTALL = "Install it with Docker Desktop, or alone, since it needs no daemon: " +
  "apt install docker-compose on Debian 13, apt install docker-compose-v2 on Ubuntu, " +
  "brew install docker-compose, or see https://docs.docker.com/compose/install/";

/** What a run of the parser has printed. Both streams may contain secrets. */
export interface ParserRun {
  readonly isSuccess: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs the parser in the project's directory. */
export type Parser = (args: readonly string[], input?: string) => Promise<ParserRun>;

/**
 * Finds Docker's plugin, or else the standalone program.
 *
 * @throws {ClusterError} `NOT_SUPPORTED`, which says how to install one.
 */
export async function findParser(processes: Processes, cwd: string): Promise<Parser> {
  let found = "";
  for (const command of COMMANDS.filter(([program]) => isInstalled(processes, program))) {
    const parser: Parser = (args, input) => run(processes, [...command, ...args], cwd, input);
    const { isSuccess, stdout } = await parser(["version", "--short"]);
    if (!isSuccess) continue;
    // A build from source calls its version "dev".
    const [version, major, minor] = /(\d+)\.(\d+)/.exec(stdout) ?? [];
    if (version === undefined || isRecent(Number(major), Number(minor))) return parser;
    found = `, but ${command.join(" ")} is version ${version}`;
  }
  const needed = `Docker Compose ${OLDEST.major}.${OLDEST.minor} or later on this machine`;
  throw new ClusterError("NOT_SUPPORTED", `A Compose file needs ${needed}${found}. ${INSTALL}`);
}

function isRecent(major: number, minor: number): boolean {
  return major > OLDEST.major || (major === OLDEST.major && minor >= OLDEST.minor);
}

function isInstalled(processes: Processes, program: string): boolean {
  try {
    processes.check(program);
    return true;
  } catch (error) {
    if (error instanceof CannotRun) return false;
    throw error;
  }
}

async function run(
  processes: Processes,
  command: readonly string[],
  cwd: string,
  input = "",
): Promise<ParserRun> {
  const stop = new AbortController();
  const giveUp = (why: string) =>
    stop.abort(new ClusterError("BAD_REQUEST", `Docker Compose ${why}`));
  const timer = setTimeout(() => giveUp(`did not end within ${PARSER_MS / 1000} s`), PARSER_MS);
  const stdout: Uint8Array[] = [];
  const stderr: Uint8Array[] = [];
  let size = 0;
  const collectIn = (chunks: Uint8Array[]) => (bytes: Uint8Array) => {
    size += bytes.length;
    if (size > PARSER_OUTPUT_BYTES) giveUp(`printed over ${PARSER_OUTPUT_BYTES / 2 ** 20} MiB`);
    else chunks.push(bytes.slice());
  };
  // The user's settings could change the format of the warnings, or hide them.
  const env = { COMPOSE_ANSI: "never", COMPOSE_PROGRESS: "auto", COMPOSE_STATUS_STDOUT: "false" };
  const code = await runTool(processes, { command, cwd, env }, stop.signal, {
    input: new Blob([input]).stream(),
    output: collectIn(stdout),
    errors: collectIn(stderr),
  }).finally(() => clearTimeout(timer));
  return {
    isSuccess: code === 0,
    stdout: Buffer.concat(stdout).toString(),
    stderr: Buffer.concat(stderr).toString(),
  };
}
