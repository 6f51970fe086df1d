import type { TerminalWindow } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  integer,
  matching,
  object,
  type Shape,
} from "../../../base/core/shapes/mod.ts";
import { EXEC_CHUNK_BYTES, EXEC_WORDS } from "./limits.ts";

/** The stream through which an operator runs a command. Any member that may vote passes it on. */
export const EXEC_SERVICE = "muster.exec";

/** The body of a call of {@linkcode EXEC_SERVICE}. */
export interface ExecRequest {
  /** The application. */
  readonly app: string;
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** The program whose environment it gets; by default the application's. */
  readonly program?: string | undefined;
  /** Runs it inside a running worker of `program`: by default any, and as the worker's user. */
  readonly worker?:
    | { readonly number?: number | undefined; readonly user?: string | undefined }
    | undefined;
  /** The name or id of the member to run it on. */
  readonly member?: string | undefined;
  /** Gives it a terminal of this size. */
  readonly window?: TerminalWindow | undefined;
  /** That terminal's `TERM`. */
  readonly term?: string | undefined;
  /** Whether it runs on without its caller, and its output goes to the application's log. */
  readonly detach?: boolean | undefined;
  /** Stops the command with this run id instead. `command` is then empty. */
  readonly stop?: string | undefined;
  /**
   * Instead of a command: `find` returns the private port of `program`, and `connect` carries a
   * connection to it. `hold` sends the address of the member's relay to that port, and keeps the
   * relay open until the stream ends.
   */
  readonly tunnel?: "find" | "connect" | "hold" | undefined;
  /** With `tunnel`: which of the program's `ports` it leads to. */
  readonly to?: number | undefined;
  /** The name that the client gives itself. Nothing verifies it. */
  readonly user?: string | undefined;
}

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

function text(what: string, pattern: RegExp): Shape<string> {
  return expect(what, (value) => typeof value === "string" && pattern.test(value));
}

const name = text("one line of at most 256 characters", /^\P{Cc}{1,256}$/u);
const window = object({ columns: integer(1, 65_535), rows: integer(1, 65_535) });
const words = array(text("a string without NUL", /^[^\0]*$/), EXEC_WORDS);
const request = object({ app: name, command: words }, {
  program: name,
  worker: object({}, { number: integer(1), user: name }),
  member: name,
  window,
  term: matching("the name of a terminal type", /^[\w.+-]{1,64}$/),
  detach: boolean,
  stop: name,
  tunnel: matching('"find", "connect" or "hold"', /^(find|connect|hold)$/),
  to: integer(1, 65_535),
  user: name,
});
const program = text("the name of a program", /./s);

/** Validates a request, or throws `BAD_REQUEST`. */
export function parseExecRequest(body: unknown): ExecRequest {
  request(body, EXEC_SERVICE);
  const { command, stop, tunnel, program: target } = body as ExecRequest;
  if (tunnel !== undefined) program(target, "The program");
  else if (stop === undefined) program(command[0], "The command");
  return body as ExecRequest;
}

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
