import { assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { type ClusterClient, connect, type ConnectOptions } from "../../lib/mod.ts";
import { Child, MAIN } from "./child.ts";
import * as currentHarness from "./cli_harness.ts";
import { harnessOf } from "./release.ts";
import { unisolated } from "./isolation_flag.ts";

/** The flags that found a cluster without security. */
export const FOUND_PLAIN = ["--makeMasterOnError", "--clusterip", "127.0.0.1:1"];

/** The flags that found a secured cluster. */
export const FOUND = ["--secure", ...FOUND_PLAIN];

/** The password that commands have for backup repositories. */
export const PASSWORD = "given by the user";

/** The time limit of a command. */
const COMMAND_MS = 120_000;

/** A node, with the client library and the command of its own version. */
export interface VersionedNode extends AsyncDisposable {
  readonly address: string;
  readonly client: ClusterClient;
  run(...args: string[]): Promise<string>;
}

/**
 * Runs a command of the version whose entry point is `main`. It runs in this process, because
 * starting a release from its sources costs far more than most commands.
 */
export async function runCommand(
  main: string,
  args: readonly string[],
  input = "",
): Promise<currentHarness.Run> {
  const harness: typeof currentHarness = main === MAIN
    ? currentHarness
    : await import(await harnessOf(main));
  const running = harness.run(args, { environment: { RESTIC_PASSWORD: PASSWORD }, input });
  const timeout = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => timeout.reject(new Error(`"${args.join(" ")}" hangs`)),
    COMMAND_MS,
  );
  return await Promise.race([running, timeout.promise]).finally(() => clearTimeout(timer));
}

/** Runs a command that must succeed, and returns its output. */
export async function muster(main: string, ...args: string[]): Promise<string> {
  const { code, out, err } = await runCommand(main, args);
  const output = `${out}\n${err}`;
  assertEquals(code, 0, output);
  return output;
}

/** Connects with the library of the version whose entry point is `main`. */
export async function connectAs(main: string, options: ConnectOptions): Promise<ClusterClient> {
  const library = main === MAIN
    ? { connect }
    : await import(main.replace(/main\.ts$/, "lib/mod.ts"));
  return await library.connect(options);
}

/** Starts a node that accepts deploys, and connects the client of the same version. */
export function start(main: string, data: string, ...flags: string[]): Promise<VersionedNode> {
  return startWithoutDeploys(main, data, "--deploys", ...flags);
}

/** The same for any node, including those of the releases that have no `--deploys`. */
export async function startWithoutDeploys(
  main: string,
  data: string,
  ...flags: string[]
): Promise<VersionedNode> {
  const place = ["--myport", "0", "--data", data];
  const given = main === MAIN ? unisolated(flags) : flags;
  const node = new Child([Deno.execPath(), "run", "-q", "-A", main, ...place, ...given]);
  const [, address = ""] = await node.printed(/^ready \S+ (\S+)/m);
  if (flags.includes("--secure")) await node.printed(/admin\.token/);
  const tokenFile = `${data}/admin.token`;
  const token = existsSync(tokenFile) ? Deno.readTextFileSync(tokenFile).trim() : "";
  const access = ["--clusterip", address, ...token === "" ? [] : ["--token", token]];
  const client = await connectAs(main, { clusterip: address, ...token && { token } });
  return {
    address,
    client,
    run: (...args: string[]) => muster(main, ...args, ...access),
    /** A crash. */
    async [Symbol.asyncDispose]() {
      await client.close();
      await node.kill();
    },
  };
}
