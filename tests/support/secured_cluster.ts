import { assert, assertEquals, AssertionError, assertMatch } from "@std/assert";
import { existsSync } from "node:fs";
import { type Run, run } from "./cli_harness.ts";
import { eventually } from "./eventually.ts";
import { untilPasses } from "./polling.ts";
import { ProcessCluster, type ProcessNode } from "./process_cluster.ts";

const WAIT_MS = 60_000;
/** The pause between polls. Each costs a TLS handshake here and in the node. */
const POLL_MS = 100;

/** Real nodes of a secured cluster, with everything that they and the commands have shown. */
export class SecuredCluster implements AsyncDisposable {
  readonly cluster = new ProcessCluster();
  /** By name, each in its latest run. */
  readonly nodes = new Map<string, ProcessNode>();
  readonly shown: string[] = [];
  /** Further variables for the commands. */
  environment: Record<string, string> = {};
  admin = "";
  readonly started: ProcessNode[] = [];
  readonly folder: string;
  readonly #flags: readonly string[];

  constructor(folder: string, ...flags: string[]) {
    this.folder = folder;
    this.#flags = flags;
  }

  get first(): ProcessNode {
    return this.nodes.get("ada") as ProcessNode;
  }

  async found(...flags: string[]): Promise<void> {
    await this.start("ada", undefined, "--secure", ...flags);
    const path = `${this.folder}/ada/admin.token`;
    const read = () => existsSync(path) ? Deno.readTextFileSync(path).trim() : "";
    await eventually("the admin token is written", () => read() !== "", [], WAIT_MS);
    this.admin = read();
  }

  async join(name: string, kind: "--voter" | "--join", ...flags: string[]): Promise<void> {
    await this.start(name, this.first, "--token", await this.ok(`token create ${kind}`), ...flags);
  }

  async start(name: string, through: ProcessNode | undefined, ...flags: string[]): Promise<void> {
    const own = ["--data", `${this.folder}/${name}`, ...this.#flags, ...flags];
    const node = await this.cluster.start(name, through, ...own);
    this.nodes.set(name, node);
    this.started.push(node);
  }

  async run(typed: string, input = ""): Promise<Run> {
    const environment = {
      MUSTER_CLUSTERIP: this.first.address,
      MUSTER_TOKEN: this.admin,
      ...this.environment,
    };
    const result = await run(typed.split(" "), { environment, input });
    this.shown.push(result.out, result.err);
    return result;
  }

  async ok(typed: string, input?: string): Promise<string> {
    const { code, out, err } = await this.run(typed, input);
    assertEquals(code, 0, `${typed}: ${out}\n${err}`);
    return out;
  }

  /** Asserts that a `muster` command fails with this output. */
  async fails(command: string, expected: RegExp): Promise<void> {
    const { code, out, err } = await this.run(command);
    assertMatch(out + err, expected);
    assert(code !== 0, command);
  }

  /** Repeats a command until its output matches. */
  async until(typed: string, wanted: RegExp, input?: string): Promise<void> {
    await untilPasses(
      async () => {
        const { out, err } = await this.run(typed, input);
        assertMatch(out + err, wanted);
      },
      { timeoutMs: WAIT_MS, pollMs: POLL_MS },
      (error) => error instanceof AssertionError,
    );
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }
}
