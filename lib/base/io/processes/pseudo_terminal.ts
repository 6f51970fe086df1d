import {
  ClusterError,
  type ProgramStart,
  shellQuoted,
  type TerminalWindow,
  writerOf,
} from "../../core/mod.ts";
import { withoutSecrets } from "./environment.ts";
import { programIn } from "./sandbox_processes.ts";
import { behindShell } from "./sandbox_scripts.ts";

/**
 * Runs `script` ($1) with a shell command ($2). `script` passes that to `$SHELL`, so the command's
 * own value goes round it.
 */
const OUTER = 'MUSTER_SHELL=${SHELL:-/bin/sh} SHELL=/bin/sh exec "$1" -qefc "$2" /dev/null 3>&2';

const CTRL_D = 0x04;
/** Milliseconds from the first Ctrl-D to the second. */
const END_REPEAT_MS = 10;
/** Each further pause is this much longer, so that unread ones never fill the terminal's buffer. */
const END_BACKOFF = 1.1;
/** Milliseconds of the longest pause: a day, well below what a timer can hold. */
const END_PAUSE_MS = 86_400_000;

/** A terminal for one command. Deno cannot create one, so util-linux's `script` does. */
export class PseudoTerminal {
  /** Runs the command in the terminal. Its standard error starts with the terminal's path. */
  readonly command: readonly string[];
  #path: string | undefined;
  #sandbox: number | undefined;
  #directory = "/dev/pts";
  #wanted: TerminalWindow | undefined;
  #isResizing = false;
  #endTimer: ReturnType<typeof setTimeout> | undefined;

  private constructor(script: string, start: ProgramStart, window: TerminalWindow) {
    const run = `exec ${start.command.map(shellQuoted).join(" ")} 3>&-`;
    const inner = "SHELL=$MUSTER_SHELL; unset MUSTER_SHELL; " +
      `command -p stty iutf8 ${sizeWords(window).join(" ")}; command -p tty >&3; ` +
      (start.isolation && writerOf(start) ? behindShell(run) : run);
    this.command = ["/bin/sh", "-c", OUTER, "sh", script, inner];
  }

  /** Throws `NOT_SUPPORTED` if our own `PATH` has no `script`, or that of BSD or BusyBox. */
  static async prepare(start: ProgramStart, window: TerminalWindow): Promise<PseudoTerminal> {
    const find = "script --version | grep -q util-linux && command -v script";
    const script = (await run("sh", ["-c", find])).trim();
    if (script !== "") return new PseudoTerminal(script, start, window);
    const reason = 'A terminal needs the program "script" of util-linux on the member: install ' +
      "it (bsdutils on Debian, util-linux-script on Fedora), or leave out -t";
    throw new ClusterError("NOT_SUPPORTED", reason);
  }

  /** Says that the terminal's path is one in the sandbox of this process group. */
  runsInSandbox(leader: number): void {
    this.#sandbox = leader;
  }

  /** Says where we find the directory that the command has as `/dev/pts`. */
  isIn(directory: string): void {
    this.#directory = directory;
  }

  /** Takes a piece of the standard error, and returns it without the terminal's path. */
  readError(bytes: Uint8Array): Uint8Array {
    if (this.#path !== undefined) return bytes;
    const [line, path] = /^(\/dev\/pts\/\d+)\n/.exec(new TextDecoder().decode(bytes)) ?? [""];
    this.#path = path;
    void this.#resize();
    return bytes.subarray(line.length);
  }

  /** Sets the size, which sends the command SIGWINCH. Of several that wait, the last counts. */
  resize(window: TerminalWindow): void {
    this.#wanted = window;
    void this.#resize();
  }

  /**
   * Ends the input by typing Ctrl-D until the command exits. One is not enough: it only completes
   * an unfinished line, ends only one read, and is lost when a line editor starts. Nor can `input`
   * be closed, because `script` then drops what it has not read yet.
   */
  endInput(input: WritableStreamDefaultWriter<Uint8Array>, pauseMs = END_REPEAT_MS): void {
    input.write(Uint8Array.of(CTRL_D)).then(() => {
      if (this.#path === "") return;
      const nextMs = Math.min(pauseMs * END_BACKOFF, END_PAUSE_MS);
      this.#endTimer = setTimeout(() => this.endInput(input, nextMs), pauseMs);
    }, () => {});
  }

  /** Stops typing and resizing: the path may be given to another terminal. */
  close(): void {
    this.#path = "";
    clearTimeout(this.#endTimer);
  }

  async #resize(): Promise<void> {
    if (this.#isResizing) return;
    this.#isResizing = true;
    while (this.#path && this.#wanted !== undefined) {
      const words = sizeWords(this.#wanted);
      this.#wanted = undefined;
      await this.#setSize(this.#path, words).catch(() => {});
    }
    this.#isResizing = false;
  }

  async #setSize(path: string, words: readonly string[]): Promise<void> {
    const name = path.slice("/dev/pts/".length);
    if (this.#sandbox === undefined) {
      await run("stty", ["-F", `${this.#directory}/${name}`, ...words]);
      return;
    }
    const pid = await programIn(this.#sandbox);
    if (pid !== undefined) await sttyInSandbox(`/proc/${pid}/root/dev/pts`, name, words);
  }
}

/**
 * Runs `stty` on a terminal in a directory that a sandbox could redirect, by `chroot` and a link.
 * So the directory must be a file system of terminals, which holds no links, and not the host's.
 * Returns the output of `stty`.
 */
export function sttyInSandbox(
  directory: string,
  name: string,
  words: readonly string[],
): Promise<string> {
  const script = 'cd "$0" && [ "$(stat -f -c %T .)" = devpts ] && [ ! . -ef /dev/pts ] && ' +
    'exec stty -F "$@"';
  return run("sh", ["-c", script, directory, name, ...words]);
}

function sizeWords({ columns, rows }: TerminalWindow): string[] {
  return ["cols", String(columns), "rows", String(rows)];
}

async function run(program: string, args: string[]): Promise<string> {
  const options = { args, env: withoutSecrets, stdin: "null", stderr: "null" } as const;
  return new TextDecoder().decode((await new Deno.Command(program, options).output()).stdout);
}
