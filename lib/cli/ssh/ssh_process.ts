import { ClusterError } from "../../base/core/mod.ts";
import { sanitize } from "../terminal/mod.ts";
import { SSH_OUTPUT_CHARACTERS, SSH_STDERR_WAIT_MS } from "./limits.ts";

/** `ssh` itself failed, as opposed to the remote command. */
export class SshError extends ClusterError {
  /** Explains what `ssh` wrote to stderr. */
  constructor(destination: string, stderr: string) {
    super("NO_CLUSTER", `SSH to ${destination} failed: ${explain(destination, stderr)}`);
  }
}

function explain(destination: string, stderr: string): string {
  if (/HOST IDENTIFICATION HAS CHANGED/.test(stderr)) {
    return `its host key has changed; run ssh ${destination} for the details`;
  }
  if (/Host key verification failed/.test(stderr)) {
    return `its host key is not trusted; verify and accept it with ssh ${destination}`;
  }
  if (/administratively prohibited/.test(stderr)) {
    return "port forwarding is prohibited; set AllowTcpForwarding local in its sshd_config, " +
      "and check PermitOpen and the key's options in authorized_keys";
  }
  const last = sanitize(stderr.trim().split(/[\r\n]+/).slice(-2).join("; ")).replace(/\.$/, "");
  if (/Permission denied \(/.test(last)) return `${last}; check the user name and your key`;
  return last || "the connection was closed";
}

/** A child process with pipes. Its owner must read or cancel `stdout`. */
export class SshProcess {
  /** Its standard input. */
  readonly stdin: WritableStreamDefaultWriter<Uint8Array>;
  /** Its standard output. */
  readonly stdout: ReadableStream<Uint8Array>;
  /** The end of its standard error so far. */
  stderr = "";
  /** Resolves when its standard error is closed. */
  readonly stderrClosed: Promise<void>;
  /** Its exit code, once `stderr` is complete. A signal counts as 255, like any SSH failure. */
  readonly exited: Promise<number>;
  readonly #child: Deno.ChildProcess;

  /**
   * Starts the process.
   *
   * @param detached whether to keep it from the terminal, and so from Ctrl-C.
   * @throws {ClusterError} `NOT_PERMITTED` if it cannot start.
   */
  constructor(program: string, args: string[], detached = false) {
    if (Deno.permissions.querySync({ name: "run", command: program }).state !== "granted") {
      throw new ClusterError("NOT_PERMITTED", "Cannot run ssh: start with deno run -A");
    }
    try {
      const pipes = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
      this.#child = new Deno.Command(program, { args, detached, ...pipes }).spawn();
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
      throw new ClusterError("NOT_PERMITTED", `Cannot find ${program}: install the OpenSSH client`);
    }
    this.stdin = this.#child.stdin.getWriter();
    this.stdout = this.#child.stdout;
    const reader = this.#child.stderr.getReader();
    this.stderrClosed = this.#collect(reader);
    this.exited = this.#child.status.then(async ({ code, signal }) => {
      const timer = setTimeout(() => void reader.cancel(), SSH_STDERR_WAIT_MS);
      void this.stdin.abort().catch(() => {});
      await this.stderrClosed;
      clearTimeout(timer);
      return signal === null ? code : 255;
    });
  }

  /** Closes its standard input. */
  endInput(): Promise<void> {
    return this.stdin.close().catch(() => {});
  }

  /** Sends SIGTERM. */
  kill(): void {
    try {
      this.#child.kill();
    } catch {
      // It has exited.
    }
  }

  async #collect(reader: ReadableStreamDefaultReader<Uint8Array>): Promise<void> {
    const decoder = new TextDecoder();
    for (let read; !(read = await reader.read()).done;) {
      this.stderr = (this.stderr + decoder.decode(read.value)).slice(-SSH_OUTPUT_CHARACTERS);
    }
  }
}
