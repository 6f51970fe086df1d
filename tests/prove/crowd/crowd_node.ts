import { eachLine } from "../../support/each_line.ts";

/** What a node logs, as far as a crowd's experiment looks at it. */
interface LoggedEvent {
  event?: string;
  address?: string;
  change?: string;
  term?: number;
  member?: { name: string };
}

/** A node in a process of its own, and what it said of itself and of the others. */
export class CrowdNode {
  readonly name: string;
  readonly startedAt: number = performance.now();
  readyAt: number | undefined;
  address = "";
  suspicions = 0;
  /** Whom it held for dead, each time that it did. */
  readonly verdicts: string[] = [];
  /** Whom it holds for dead now. */
  readonly dead = new Set<string>();
  /** When it last came to hold somebody for dead. */
  readonly deathAt = new Map<string, number>();
  /** The latest term that it heard of. */
  term = 0;
  /** Its last words. */
  failure = "";
  /** Its exit code, once it has ended. */
  code: number | undefined;
  readonly #child: Deno.ChildProcess;
  readonly #read: Promise<unknown>;

  /** Starts it at any free port. */
  constructor(main: string, name: string, ...flags: string[]) {
    this.name = name;
    this.#child = new Deno.Command(Deno.execPath(), {
      args: ["run", "--quiet", "--no-check", "--allow-net", main, "--myport", "0", "--name", name]
        .concat("--log", "json", flags),
      stdin: "null",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#read = Promise.all([
      eachLine(this.#child.stdout, (line) => this.#hear(line)),
      eachLine(this.#child.stderr, (line) => this.failure = `${this.failure} ${line}`.trim()),
    ]);
    void this.#child.status.then(({ code }) => this.code = code);
  }

  /** The process, for who measures it. */
  get pid(): number {
    return this.#child.pid;
  }

  /** Kills it, if it runs, and waits until it is gone. */
  async end(): Promise<void> {
    if (this.code === undefined) this.#child.kill("SIGKILL");
    await this.#child.status;
    await this.#read;
  }

  #hear(line: string): void {
    // Who is killed may end in the middle of a line.
    if (!line.startsWith("{") || !line.endsWith("}")) return;
    const { event, address, change, term, member } = JSON.parse(line) as LoggedEvent;
    if (event === "ready") {
      this.readyAt = performance.now();
      this.address = String(address);
    }
    if (event === "master") this.term = Math.max(this.term, term ?? 0);
    const name = member?.name ?? "";
    if (change === "suspect") this.suspicions++;
    if (change === "alive" || change === "joined") this.dead.delete(name);
    if (change === "dead") {
      this.verdicts.push(name);
      this.dead.add(name);
      this.deathAt.set(name, performance.now());
    }
  }
}
