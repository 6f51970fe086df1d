import { checkOptions } from "../base/core/mod.ts";
import { spawn } from "node:child_process";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { withSchemas } from "../messaging/client/mod.ts";
import { type ClusterClient, connect } from "../connect/mod.ts";
import { musterCommand } from "./muster_command.ts";

/** What a test's cluster runs. Paths are relative to the working directory. */
export interface TestClusterOptions {
  /** A `services.json`. Its programs run in its directory, and its queues are created. */
  services?: string | URL | undefined;
  /** A JSON file of the databases that transactions use, as for `muster --resources`. */
  resources?: string | URL | undefined;
  /** More environment variables for the programs, such as the values of their `secrets`. */
  env?: Readonly<Record<string, string>> | undefined;
}

/** A client of an isolated cluster. Closing it also stops the cluster and its programs. */
export interface TestCluster extends ClusterClient {
  /** The node's address, as `HOST:PORT`. */
  readonly address: string;
  /** Environment variables that point a child process at this cluster. */
  readonly env: Readonly<Record<string, string>>;
  /** The URL of each web program, by name. */
  readonly web: Readonly<Record<string, string>>;
}

/** The line that `muster sandbox` prints. */
type Announcement = Pick<TestCluster, "address" | "web"> | { readonly error: string };

/**
 * Starts an empty cluster of one node, which no other test or cluster sees. It stops when it is
 * closed, or when this process ends in any way.
 *
 * @example
 * ```ts ignore
 * await using cluster = await startCluster({ services: "services.json" });
 * assertEquals(await cluster.call("greet", "Ada"), "Hello Ada");
 * ```
 * @returns resolves when every program is ready.
 * @throws {Error} if `muster` is missing, the file is invalid, or a program fails to start.
 */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  checkOptions("startCluster", options, { services: true, resources: true, env: true });
  const { announced, stop } = spawnSandbox(options);
  try {
    const announcement = await announced;
    if ("error" in announcement) throw new Error(`Cannot start a cluster: ${announcement.error}`);
    const { address, web } = announcement;
    const client = withSchemas(await connect({ clusterip: address, context: "none" }));
    const disconnect = client.close.bind(client);
    const close = () => disconnect().finally(stop);
    const env = { MUSTER_CLUSTERIP: address, MUSTER_CONTEXT: "none", MUSTER_TOKEN: "" };
    return Object.assign(client, { address, env, web, close, [Symbol.asyncDispose]: close });
  } catch (error) {
    await stop();
    throw error;
  }
}

function spawnSandbox(
  { services, resources, env }: TestClusterOptions,
): { announced: Promise<Announcement>; stop: () => Promise<void> } {
  const [program = "", ...args] = musterCommand();
  args.push("sandbox");
  if (resources !== undefined) args.push(`--resources=${pathOf(resources)}`);
  if (services !== undefined) args.push("--", pathOf(services));
  const child = spawn(program, args, {
    env: { ...process.env, ...env },
    stdio: ["pipe", "pipe", "inherit"],
    // If the test's whole process group is killed, the node must survive to stop its programs.
    detached: process.platform !== "win32",
  });
  const ended = new Promise<string>((resolve) => {
    child.on("error", ({ message }) =>
      resolve(
        `cannot run ${program} (${message}): install the muster command on the PATH, or set ` +
          "MUSTER_BIN to its path",
      ));
    child.on(
      "close",
      (code, signal) => resolve(`muster sandbox exited with ${signal ?? code}`),
    );
  });
  const printed = new Promise<string>((resolve) => {
    let text = "";
    child.stdout?.setEncoding("utf8").on("data", (chunk) => {
      text += chunk;
      if (text.includes("\n")) resolve(text);
    });
  });
  child.stdin?.on("error", () => {});
  return {
    announced: Promise.race([printed.then(announcementIn), ended.then((error) => ({ error }))]),
    stop: async () => {
      child.stdin?.end();
      await ended;
    },
  };
}

function announcementIn(line: string): Announcement {
  try {
    return JSON.parse(line);
  } catch {
    return { error: `expected the output of muster sandbox, but got ${JSON.stringify(line)}` };
  }
}

function pathOf(file: string | URL): string {
  return typeof file === "string" ? file : fileURLToPath(file);
}
