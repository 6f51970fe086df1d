/**
 * Builds and starts the servers that the direct call benchmark compares.
 *
 * @module
 */
import { Process } from "../../../tests/support/line_process.ts";
import { build, HERE } from "./mod.ts";

/** The buffer types that `echo_client.c` sends. */
export const BUFFER_TYPES = ["STRING", "FML32", "CARRAY"] as const;

/** What a client sends: echoes of one buffer type, or a mix of slow and fast calls. */
export type Load = typeof BUFFER_TYPES[number] | "MIXED";

/** Running servers, under their name in the tables. */
export interface Contender {
  readonly name: string;
  /** The loads that its clients can send. */
  readonly loads: readonly Load[];
  /** Starts a client that reads and prints the same lines as `echo_client.c`. */
  startClient(): Process;
}

/** A checkout, and the directory of the programs that were built with its libraries. */
export interface Tree {
  readonly root: URL;
  readonly programs: string;
}

/** Builds the programs in a directory that is removed with `stack`. */
export async function buildTree(stack: AsyncDisposableStack, root: URL): Promise<Tree> {
  const programs = await Deno.makeTempDir({ prefix: "muster-bench-" });
  stack.defer(() => Deno.remove(programs, { recursive: true }));
  await build(programs, root);
  return { root, programs };
}

/** Starts the baseline, a C echo over Unix sockets. */
export async function startBareEcho(
  stack: AsyncDisposableStack,
  { programs }: Tree,
): Promise<Contender> {
  const socket = crypto.randomUUID();
  const start = (role: string) =>
    new Process({ command: [`${programs}/bare_echo`, role, socket], env: {} });
  await stack.use(start("serve")).lineLike(/^ready/);
  return { name: "bare C echo", loads: ["STRING"], startClient: () => start("call") };
}

/** Starts a tree's node with its XATMI servers. Servers and clients both get `variables`. */
export async function startMuster(
  stack: AsyncDisposableStack,
  { root, programs }: Tree,
  name: string,
  variables: Readonly<Record<string, string>> = {},
): Promise<Contender> {
  const shared = { FLDTBLDIR32: HERE, FIELDTBLS32: "echo.fd", ...variables };
  const node = stack.use(
    new Process([
      "--allow-run",
      `--allow-read=${root.pathname}`,
      "--config=deno.json",
      `${HERE}direct_node.ts`,
      new URL("lib/mod.ts", root).href,
      `${programs}/server`,
      JSON.stringify(shared),
    ], root),
  );
  const address = (await node.lineLike(/^ready /)).slice("ready ".length);
  const env = { ...shared, MUSTER_CLUSTERIP: address, MUSTER_CONTEXT: "none" };
  return {
    name,
    loads: [...BUFFER_TYPES, "MIXED"],
    startClient: () => new Process({ command: [`${programs}/echo_client`], env }),
  };
}
