import { type Address, formatAddress, onAbort } from "../../base/core/mod.ts";
import { checkDestination, loginShellQuoted } from "./destination.ts";
import { SSH_CONNECT_SECONDS, SSH_KEEPALIVE_SECONDS, SSH_OUTPUT_CHARACTERS } from "./limits.ts";
import { SshError, SshProcess } from "./ssh_process.ts";

/** Turns off the settings that are meant for interactive sessions, or would hide errors. */
const OPTIONS = [
  "-T",
  "-x",
  "-oRemoteCommand=none",
  "-oClearAllForwardings=yes",
  "-oLogLevel=INFO",
];

/**
 * Runs a shared connection until stdin closes, so that it ends even if this process is killed. It
 * has the terminal for prompts, but ignores Ctrl-C: a command may still have a lock to release.
 * `-O exit` reaches an `ssh` behind a wrapper script.
 */
const SHARE = `directory=$1; shift
trap '' INT
ssh -N -oControlMaster=yes -oControlPersist=no -S "$directory/socket" \
  -oPermitLocalCommand=yes -oLocalCommand=echo "$@" </dev/null &
trap '' HUP TERM
exec >/dev/null 2>&1
read -r _
[ -S "$directory/socket" ] && ssh -S "$directory/socket" -O exit "$@" || kill $!
wait
rm -r "$directory"`;

const AS_ROOT = '[ "$(id -u)" = 0 ] || set -- sudo -n -- "$@"; exec "$@"';

/** How to run a remote command. */
export interface RunOptions {
  /** Its standard input. Secrets belong here. */
  readonly input?: string | Uint8Array | undefined;
  /** Whether to use `sudo -n`, unless the user is root. */
  readonly asRoot?: boolean | undefined;
  /** Stops waiting for the command, which may keep running. */
  readonly signal?: AbortSignal | undefined;
}

/** The outcome of a remote command. */
export interface RunResult {
  /** Its exit code. */
  readonly code: number;
  /** Its standard output, after anything that the login shell prints. */
  readonly stdout: string;
  /** Its standard error. */
  readonly stderr: string;
}

interface Connection {
  readonly options: readonly string[];
  /** Absent if the user's configuration shares connections, or this `ssh` cannot. */
  readonly shared?: SshProcess;
}

/** Connections to hosts, each authenticated once. Disposing of it ends all of its processes. */
export class Ssh implements AsyncDisposable {
  readonly #connections = new Map<string, Promise<Connection>>();
  /** Each running process, and how to stop it. */
  readonly #processes = new Map<SshProcess, () => void>();
  readonly #options: readonly string[];
  readonly #mayPrompt: boolean;
  #lastOpened: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** With `isBatch`, `ssh` fails instead of prompting. */
  constructor({ isBatch = false }: { readonly isBatch?: boolean } = {}) {
    this.#options = isBatch ? [...OPTIONS, "-oBatchMode=yes"] : OPTIONS;
    this.#mayPrompt = !isBatch && [Deno.stdin, Deno.stderr].some((each) => each.isTerminal());
  }

  /**
   * Connects, unless it is connected. It waits for as long as `ssh` prompts.
   *
   * @throws {SshError}
   */
  async connect(destination: string): Promise<void> {
    await this.#connection(destination);
  }

  /** The host name that `ssh` connects to, unless it goes through a jump host or a proxy. */
  async directHostname(destination: string): Promise<string | undefined> {
    const { stdout: settings } = await this.#output(["-G", "--", checkDestination(destination)]);
    if (/^proxy(jump|command) /m.test(settings)) return undefined;
    return /^hostname (\S+)/m.exec(settings)?.[1];
  }

  /** Whether a connection is open or opening, as far as is known. */
  isConnected(destination: string): boolean {
    return this.#connections.has(destination);
  }

  /**
   * Runs a command, whose words arrive unchanged. None may contain a newline, which csh refuses.
   *
   * @throws {SshError} if the connection fails. The command may have run.
   */
  async run(
    destination: string,
    command: readonly string[],
    { input, asRoot, signal }: RunOptions = {},
  ): Promise<RunResult> {
    const { options, shared } = await this.#connection(destination);
    const line = [...asRoot ? ["sh", "-c", AS_ROOT, "sh"] : [], ...command].map(loginShellQuoted);
    const result = await this.#output(
      [...options, "--", destination, line.join(" ")],
      input,
      signal,
    );
    if (result.code !== 255) return result;
    throw new SshError(destination, result.stderr || (shared?.stderr ?? ""));
  }

  /**
   * Starts `ssh -W`, whose input and output are a TCP connection from the host to an address.
   * After it has failed, `log` has the reason.
   *
   * @throws {SshError} if the host cannot be reached.
   */
  async forward(
    destination: string,
    address: Address,
  ): Promise<{ child: SshProcess; log(): string }> {
    const { options, shared } = await this.#connection(destination);
    const args = [...options, "-W", formatAddress(address), "--", destination];
    const from = shared?.stderr.length;
    const child = this.#start("ssh", args, shared !== undefined);
    void child.exited.then(() => {
      const isLost = shared === undefined && /^ssh: |not responding|closed by/m.test(child.stderr);
      if (isLost) this.#connections.delete(destination);
    });
    return { child, log: () => shared?.stderr.slice(from) || child.stderr };
  }

  /** Ends every process, and waits for them. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    for (const stop of this.#processes.values()) stop();
    await Promise.all([...this.#processes.keys()].map(({ exited }) => exited));
    await Promise.allSettled(this.#connections.values());
  }

  #connection(destination: string): Promise<Connection> {
    const known = this.#connections.get(checkDestination(destination));
    if (known !== undefined) return known;
    const opened = this.#lastOpened.then(() => this.#open(destination));
    // Simultaneous prompts would take each other's answers.
    if (this.#mayPrompt) this.#lastOpened = opened.catch(() => {});
    this.#connections.set(destination, opened);
    const forget = () => this.#connections.delete(destination);
    void opened.then(({ shared }) => shared?.stderrClosed.then(forget), forget);
    return opened;
  }

  async #open(destination: string): Promise<Connection> {
    const { code, stdout: settings } = await this.#output(["-G", "--", destination]);
    const options = [...this.#options];
    if (!/^connecttimeout \d/m.test(settings)) {
      options.push(`-oConnectTimeout=${SSH_CONNECT_SECONDS}`);
    }
    // Debian reports 300 as the default of BatchMode.
    if (!/^serveraliveinterval (?!0|300\b)/m.test(settings)) {
      options.push(`-oServerAliveInterval=${SSH_KEEPALIVE_SECONDS}`);
    }
    const isSharedByUser = [/^controlpath /m, /^controlmaster auto/m, /^controlpersist (?!no)/m]
      .every((setting) => setting.test(settings));
    if (code === 0 && !isSharedByUser && Deno.build.os !== "windows") {
      return await this.#share(destination, options);
    }
    options.push("-oPermitLocalCommand=no");
    const trial = await this.#output([...options, "--", destination, "true"]);
    if (trial.code === 255) throw new SshError(destination, trial.stderr);
    return { options };
  }

  async #share(destination: string, options: readonly string[]): Promise<Connection> {
    this.#checkOpen();
    // TMPDIR may be too long for the path of a socket.
    const directory = Deno.makeTempDirSync({ dir: "/tmp", prefix: "muster-ssh-" });
    const args = ["-c", SHARE, "sh", directory, ...options, "--", destination];
    const shared = this.#start("/bin/sh", args);
    this.#processes.set(shared, () => void shared.endInput());
    void shared.stderrClosed.then(() => shared.endInput());
    // LocalCommand prints a line once the connection is ready.
    const reader = shared.stdout.getReader();
    const first = await Promise.race([reader.read(), shared.stderrClosed]);
    await reader.cancel();
    if (first?.value === undefined) {
      await shared.endInput();
      await shared.exited;
      throw new SshError(destination, shared.stderr);
    }
    const through = ["-oControlMaster=no", "-oPermitLocalCommand=no", "-S", `${directory}/socket`];
    return { options: [...options, ...through], shared };
  }

  async #output(
    args: string[],
    input: string | Uint8Array = "",
    signal?: AbortSignal,
  ): Promise<RunResult> {
    signal?.throwIfAborted();
    const child = this.#start("ssh", args);
    // A shared connection keeps the pipe open after `child` is killed.
    const reader = child.stdout.getReader();
    const stop = () => {
      child.kill();
      void reader.cancel();
    };
    this.#processes.set(child, stop);
    const stopListening = onAbort(signal, stop);
    // A command may exit without reading its input.
    child.stdin.write(typeof input === "string" ? new TextEncoder().encode(input) : input)
      .then(() => child.endInput(), () => {});
    const decoder = new TextDecoder();
    let stdout = "";
    for (let read; !(read = await reader.read()).done;) {
      stdout = (stdout + decoder.decode(read.value, { stream: true })).slice(
        -SSH_OUTPUT_CHARACTERS,
      );
    }
    stdout += decoder.decode();
    const code = await child.exited;
    stopListening();
    signal?.throwIfAborted();
    return { code, stdout, stderr: child.stderr };
  }

  #start(program: string, args: string[], detached = false): SshProcess {
    this.#checkOpen();
    const child = new SshProcess(program, args, detached);
    this.#processes.set(child, () => child.kill());
    void child.exited.then(() => this.#processes.delete(child));
    return child;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw new Error("The SSH connections are closed");
  }
}
