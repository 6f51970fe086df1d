import { needToDeploy, type TerminalWindow } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  integer,
  matching,
  object,
  oneOf,
  type Operation,
  reply,
  shape,
  singleService,
  type TypeOf,
} from "../../../base/core/shapes/mod.ts";
import { EXEC_CHUNK_BYTES, EXEC_WORDS } from "./limits.ts";
import type { TunnelResult } from "./tunnel.ts";

/** A chunk from the caller: standard input in base64, or the terminal's new size. */
export type ExecInput = string | TerminalWindow;

/** A command that has started. */
export interface ExecStarted {
  /** The name of its member. */
  readonly member: string;
  /** The release that it runs in. */
  readonly release: number;
  /** Identifies its lines in the application's log. */
  readonly run: string;
  /** Its process id, which is that of its process group. */
  readonly pid: number;
}

/** A chunk for the caller: first `started`, then standard output and error in base64. */
export interface ExecOutput {
  /** Set in the first chunk. */
  readonly started?: ExecStarted;
  /** Standard output. */
  readonly out?: string;
  /** Standard error. */
  readonly err?: string;
}

/** How a command ended. */
export interface ExecResult {
  /** The exit code, as a shell reports it; 0 for a detached command that has started. */
  readonly code: number;
  /** Why it could not be started, with the code 126 or 127. */
  readonly error?: string;
}

const name = matching("one line of at most 256 characters", /^\P{Cc}{1,256}$/u);
const window = object({ columns: integer(1, 65_535), rows: integer(1, 65_535) });
const program = matching("the name of a program", /[\s\S]/);
const fields = object({
  app: name,
  /** The program and its arguments. */
  command: array(matching("a string without NUL", /^[^\0]*$/), EXEC_WORDS),
}, {
  /** The program whose environment it gets; by default the application's. */
  program: name,
  /** Runs it inside a running worker of `program`: by default any, and as the worker's user. */
  worker: object({}, { number: integer(1), user: name }),
  /** The name or id of the member to run it on. */
  member: name,
  /** Gives it a terminal of this size. */
  window,
  /** That terminal's `TERM`. */
  term: matching("the name of a terminal type", /^[\w.+-]{1,64}$/),
  /** Whether it runs on without its caller, and its output goes to the application's log. */
  detach: boolean,
  /** Stops the command with this run id instead. `command` is then empty. */
  stop: name,
  /**
   * Instead of a command: `find` returns the private port of `program`, and `connect` carries a
   * connection to it. `hold` sends the address of the member's relay to that port, and keeps the
   * relay open until the stream ends.
   */
  tunnel: oneOf("find", "connect", "hold"),
  /** With `tunnel`: which of the program's `ports` it leads to. */
  to: integer(1, 65_535),
  /** The name that the client gives itself. Nothing verifies it. */
  user: name,
});

/** @internal A command to run or to stop, or a tunnel to open. */
export type ExecRequest = TypeOf<typeof fields>;

/** What {@linkcode EXEC_SERVICE} takes and returns. The member that runs the command does too. */
export const EXEC_OPERATION: Operation<ExecRequest, ExecResult | TunnelResult> = {
  request: shape({}, (value, field) => {
    fields(value, field);
    const request = value as ExecRequest;
    if (request.tunnel !== undefined) program(request.program, "The program");
    else if (request.stop === undefined) program(request.command[0], "The command");
  }),
  reply: reply(),
};

/**
 * The stream through which an operator runs a command. Any member that may vote passes it on.
 *
 * @internal
 */
export const EXEC_SERVICE = singleService("muster.exec", { from: "anyone", token: "direct" }, {
  ...EXEC_OPERATION,
  rights: [{ description: "`deploy`", needs: (request) => [needToDeploy(request)] }],
});

/** Validates a chunk from the caller, or throws `BAD_REQUEST`. */
export function parseExecInput(chunk: unknown): ExecInput {
  if (typeof chunk !== "string") window(chunk, "A chunk");
  return chunk as ExecInput;
}

/** Encodes bytes as strings that each fit a chunk. */
export function* base64Pieces(bytes: Uint8Array): Generator<string> {
  for (let from = 0; from < bytes.length; from += EXEC_CHUNK_BYTES) {
    yield bytes.subarray(from, from + EXEC_CHUNK_BYTES).toBase64();
  }
}
