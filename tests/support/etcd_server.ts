import { TextLineStream } from "@std/streams/text-line-stream";
import { freePorts } from "./free_ports.ts";
import { killProcess } from "./kill_process.ts";
import { poll } from "./polling.ts";

/** Milliseconds until three members on one machine have elected a leader. */
const READY_MS = 20_000;
const LOOK_MS = 20;
/** Ends a process unless it is told, before its input ends, that this has been done. */
const GUARD = 'read word; [ "$word" = done ] || kill -9 "$0"';

/** The version of the etcd that is installed; `undefined` when none is. */
export const ETCD_VERSION: string | undefined = await findVersion();
/** Why tests that need etcd are ignored, for their names; empty when there is one. */
export const WHY_NO_ETCD: string = ETCD_VERSION === undefined ? " (ignored: there is no etcd)" : "";

/** How members are started. */
export interface EtcdServerOptions {
  /** How many. Default: 1. */
  readonly members?: number;
  /** Further flags of all of them, without the dashes. */
  readonly flags?: Readonly<Record<string, string>>;
  /** Whether clients come by TLS; the flags then name the files. */
  readonly isSecured?: boolean;
}

interface Member {
  readonly address: string;
  readonly args: readonly string[];
  process: EtcdProcess;
}

/**
 * A real etcd on loopback, with data folders of its own that go with it. No member outlives this
 * process, whatever it dies of.
 */
export class EtcdServer implements AsyncDisposable {
  readonly #folder: string;
  readonly #members: Member[] = [];

  private constructor(folder: string) {
    this.#folder = folder;
  }

  /** Starts the members, and waits until they have a leader. */
  static async start(options: EtcdServerOptions = {}): Promise<EtcdServer> {
    const server = new EtcdServer(await Deno.makeTempDir({ prefix: "muster-etcd-" }));
    try {
      server.#start(options);
      await server.ready();
    } catch (error) {
      await server[Symbol.asyncDispose]();
      throw error;
    }
    return server;
  }

  /** The directory with its members' data. */
  get folder(): string {
    return this.#folder;
  }

  /** Where clients reach the members. */
  get addresses(): string[] {
    return this.#members.map(({ address }) => address);
  }

  /** The process ids of the members, in the order of `addresses`. */
  get pids(): number[] {
    return this.#members.map(({ process }) => process.pid);
  }

  /** Which member leads, by its place in `addresses`; -1 when none does. */
  async leader(): Promise<number> {
    const lead = await Promise.all(this.#members.map(({ process }) => process.leads()));
    return lead.indexOf(true);
  }

  /** Sends a signal to a member. */
  signal(index: number, signal: Deno.Signal): void {
    this.#members[index]?.process.signal(signal);
  }

  /** Kills a member; resolves when it has ended. */
  async kill(index: number): Promise<void> {
    await this.#members[index]?.process[Symbol.asyncDispose]();
  }

  /** Starts a member again that was killed, with what it had. */
  restart(index: number): void {
    const member = this.#members[index];
    if (member !== undefined) member.process = new EtcdProcess(member.args);
  }

  /** Saves a snapshot of a single member with etcdctl, and returns what restores it. */
  async snapshot(): Promise<() => Promise<void>> {
    const { address, args } = this.#members[0] as Member;
    const file = `${this.#folder}/snapshot.db`;
    const etcdctl = async (...args: string[]) => {
      const { success, stderr } = await new Deno.Command("etcdctl", { args }).output();
      if (!success) throw new Error(new TextDecoder().decode(stderr));
    };
    await etcdctl("--endpoints", address, "snapshot", "save", file);
    return async () => {
      await this.kill(0);
      await Deno.remove(`${this.#folder}/etcd-1`, { recursive: true });
      await etcdctl(
        "snapshot",
        "restore",
        file,
        ...args.filter((arg) => /^--(name|data-dir|initial-)/.test(arg)),
      );
      this.restart(0);
      await this.ready();
    };
  }

  /** Waits until all members answer, and know a leader. */
  async ready(): Promise<void> {
    const processes = this.#members.map(({ process }) => process);
    await poll(
      () => `etcd is ready: ${processes.map(({ lastWord }) => lastWord).join("; ")}`,
      async () => (await Promise.all(processes.map((each) => each.isHealthy()))).every(Boolean),
      { timeoutMs: READY_MS, pollMs: LOOK_MS },
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map(({ process }) => process[Symbol.asyncDispose]()));
    await Deno.remove(this.#folder, { recursive: true });
  }

  #start({ members = 1, flags = {}, isSecured = false }: EtcdServerOptions): void {
    const ports = freePorts(3 * members);
    const peerScheme = "peer-auto-tls" in flags ? "https" : "http";
    const all = Array.from({ length: members }, (_, index) => {
      const [clients, peers, metrics] = ports.slice(3 * index, 3 * index + 3);
      return {
        name: `etcd-${index + 1}`,
        address: `127.0.0.1:${clients}`,
        peers: `${peerScheme}://127.0.0.1:${peers}`,
        metrics: `http://127.0.0.1:${metrics}`,
      };
    });
    const cluster = all.map(({ name, peers }) => `${name}=${peers}`).join(",");
    const scheme = isSecured ? "https" : "http";
    for (const { name, address, peers, metrics } of all) {
      const args = Object.entries({
        "name": name,
        "data-dir": `${this.#folder}/${name}`,
        "listen-client-urls": `${scheme}://${address}`,
        "advertise-client-urls": `${scheme}://${address}`,
        "listen-peer-urls": peers,
        "initial-advertise-peer-urls": peers,
        "initial-cluster": cluster,
        "initial-cluster-token": `muster-${ports[0]}`,
        // Whether it is healthy can be asked there without a certificate.
        "listen-metrics-urls": metrics,
        ...flags,
      }).map(([flag, value]) => `--${flag}=${value}`);
      this.#members.push({ address, args, process: new EtcdProcess(args) });
    }
  }
}

class EtcdProcess implements AsyncDisposable {
  /** The last line that it printed: what it died of. */
  lastWord = "";
  readonly #child: Deno.ChildProcess;
  readonly #guard: Deno.ChildProcess;
  readonly #log: Promise<void>;
  readonly #metrics: string;
  #isOver = false;

  constructor(args: readonly string[]) {
    this.#metrics = args.find((arg) => arg.startsWith("--listen-metrics-urls="))?.split("=")[1] ??
      "";
    this.#child = new Deno.Command("etcd", {
      args: [...args],
      // Its flags may stand in the environment too: what stands there is not meant for these.
      env: Object.fromEntries(etcdVariables().map((name) => [name, ""])),
      stdin: "null",
      stdout: "null",
      stderr: "piped",
    }).spawn();
    try {
      this.#guard = new Deno.Command("sh", {
        args: ["-c", GUARD, String(this.#child.pid)],
        stdin: "piped",
        stdout: "null",
        stderr: "null",
      }).spawn();
    } catch (error) {
      killProcess(this.#child);
      throw error;
    }
    this.#log = this.#listen();
  }

  get pid(): number {
    return this.#child.pid;
  }

  signal(signal: Deno.Signal): void {
    this.#child.kill(signal);
  }

  async isHealthy(): Promise<boolean> {
    return /"health":\s*"true"/.test(await get(`${this.#metrics}/health`));
  }

  async leads(): Promise<boolean> {
    return /^etcd_server_is_leader 1$/m.test(await get(`${this.#metrics}/metrics`));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isOver) return;
    this.#isOver = true;
    killProcess(this.#child);
    await this.#child.status;
    const writer = this.#guard.stdin.getWriter();
    await writer.write(new TextEncoder().encode("done\n")).catch(() => {});
    await writer.close().catch(() => {});
    await Promise.all([this.#guard.status, this.#log]);
  }

  async #listen(): Promise<void> {
    const lines = this.#child.stderr.pipeThrough(new TextDecoderStream())
      .pipeThrough(new TextLineStream());
    for await (const line of lines) if (line !== "") this.lastWord = line;
  }
}

/** What is there; nothing while nobody listens. */
async function get(url: string): Promise<string> {
  try {
    return await (await fetch(url)).text();
  } catch {
    return "";
  }
}

function etcdVariables(): string[] {
  return Object.keys(Deno.env.toObject()).filter((name) => name.startsWith("ETCD_"));
}

async function findVersion(): Promise<string | undefined> {
  try {
    const { stdout } = await new Deno.Command("etcd", { args: ["--version"], stderr: "null" })
      .output();
    return /etcd Version: (\S+)/.exec(new TextDecoder().decode(stdout))?.[1] ?? "of some version";
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw error;
  }
}
