/**
 * A machine of a network lab, with a disk and processes that no other machine can see.
 *
 * @module
 */
import { dirname } from "node:path";
import { TextLineStream } from "@std/streams/text-line-stream";
import type { NetworkLab } from "./network_lab.ts";

const ROOT = new URL("../../../", import.meta.url).pathname;
const CACHES = Deno.env.get("XDG_CACHE_HOME") ?? `${Deno.env.get("HOME")}/.cache`;
/** The user's home and working directory. A machine's disk is its `/var/lib`. */
export const HOME = "/var/lib/home";
/** Where the example application is, in this repository and in the user's clone. */
export const EXAMPLES = "scripts/examples";

/** A shell command that runs on a machine. */
export class HostCommand {
  /** The lines of its standard output and error so far. */
  readonly lines: string[] = [];
  /** Its exit code, once it has ended. */
  code: number | undefined;
  /** Resolves when it and everything that it started have ended. */
  readonly ended: Promise<void>;
  readonly #child: Deno.ChildProcess;

  constructor(child: Deno.ChildProcess) {
    this.#child = child;
    this.ended = this.#read();
  }

  /** Kills it and everything that it started, all at once. */
  async kill(): Promise<void> {
    if (this.code === undefined) this.#child.kill("SIGKILL");
    await this.ended;
  }

  async #read(): Promise<void> {
    const text = this.#child.stdout.pipeThrough(new TextDecoderStream());
    for await (const line of text.pipeThrough(new TextLineStream())) this.lines.push(line);
    this.code = (await this.#child.status).code;
  }
}

/** A machine that starts empty, except for the `muster` command. */
export class IsolatedHost {
  readonly name: string;
  readonly address: string;
  /** Its `/var/lib`, as this process sees it. */
  readonly disk: string;
  readonly #lab: NetworkLab;
  readonly #directory: string;
  /** The directory of its `muster` command. */
  #commands = `${ROOT}scripts/bin`;

  /** @param directory holds the disks of all machines, and is hidden from them. */
  constructor(lab: NetworkLab, directory: string, name: string, address: string) {
    this.name = name;
    this.address = address;
    this.disk = `${directory}/${name}`;
    this.#lab = lab;
    this.#directory = directory;
    for (const path of ["tmp", `home/${EXAMPLES}`]) {
      Deno.mkdirSync(`${this.disk}/${path}`, { recursive: true });
    }
  }

  /** Writes files into a directory under the user's home. */
  write(directory: string, files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      const path = `${this.disk}/home/${directory}/${name}`;
      Deno.mkdirSync(dirname(path), { recursive: true });
      Deno.writeTextFileSync(path, text);
    }
  }

  /** Makes `muster` run this module, such as a bundle, which starts faster than the source. */
  install(main: string): void {
    this.write("bin", { muster: `#!/bin/sh\nexec deno run -A '${main}' "$@"\n` });
    Deno.chmodSync(`${this.disk}/home/bin/muster`, 0o755);
    this.#commands = `${HOME}/bin`;
  }

  /** Whether a process whose command line matches runs here. */
  runs(pattern: string): boolean {
    return this.processes(pattern).length > 0;
  }

  /** The IDs of the processes here whose command lines match. */
  processes(pattern: string): number[] {
    const script =
      'for pid in $(pgrep -f "$PATTERN"); do echo $pid $(ip netns identify $pid); done';
    const { stdout } = new Deno.Command("sh", { args: ["-c", script], env: { PATTERN: pattern } })
      .outputSync();
    return new TextDecoder().decode(stdout).split("\n")
      .filter((line) => line.endsWith(` ${this.address}`)).map((line) => parseInt(line));
  }

  /**
   * A command as a user other than root, whom PostgreSQL refuses. That user owns root's files, and
   * may bind any port.
   */
  static unprivileged(command: string): string {
    return `echo 0 > /proc/sys/net/ipv4/ip_unprivileged_port_start
      unshare --map-user=daemon --map-group=daemon ${command}`;
  }

  /** Starts a shell command. It sees `examples` as `~/scripts/examples`, and no other copy. */
  start(command: string, examples?: string): HostCommand {
    const script = [
      "exec 2>&1",
      `mount --bind '${this.disk}' /var/lib`,
      ...examples === undefined ? [] : [`mount --bind '${examples}' ${HOME}/${EXAMPLES}`],
      `mount -t tmpfs -o ro hidden '${this.#directory}'`,
      `mount -t tmpfs -o ro hidden '${ROOT}${EXAMPLES}'`,
      `cd ${HOME}`,
      command,
      // The shell stays as process 1, and reaps orphans.
      "exit",
    ].join("\n");
    const [program = "", ...args] = this.#lab.on(this.address);
    args.push("unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", script);
    const env = {
      PATH: `${this.#commands}:${dirname(Deno.execPath())}:${Deno.env.get("PATH")}`,
      HOME,
      USER: "operator",
      TMPDIR: "/var/lib/tmp",
      DENO_DIR: Deno.env.get("DENO_DIR") ?? `${CACHES}/deno`,
      DENO_NO_UPDATE_CHECK: "1",
    };
    const options = { args, env, clearEnv: true, stdin: "null", stdout: "piped" } as const;
    return new HostCommand(new Deno.Command(program, options).spawn());
  }
}
