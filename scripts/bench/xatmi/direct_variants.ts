/**
 * The direct call benchmark with more contenders, or on a busier machine. `--help` lists the flags.
 *
 * @module
 */
import { pathToFileURL } from "node:url";
import { Process } from "../../../tests/support/line_process.ts";
import { readArguments } from "../../dev/read_arguments.ts";
import { CLIENT_COUNTS, directTables, measureContenders, startContenders } from "./direct.ts";
import { buildTree, type Contender, startMuster } from "./direct_contenders.ts";
import { ROOT } from "./mod.ts";

const HELP = `Usage: deno run -A scripts/bench/xatmi/direct_variants.ts [FLAGS]

  --env A=1[,B=2]   also measure with these variables in clients and servers; can be repeated
  --checkout DIR    also measure the libraries and the node of another checkout; can be repeated
  --clients N[,N]   the numbers of client processes (default: ${CLIENT_COUNTS})
  --busy N          run this many busy loops meanwhile (default: 0)
  --seconds N       the duration of each measurement (default: 0.6)
  --rounds N        repetitions; medians are printed (default: 5)`;

interface Flags {
  readonly variables: readonly string[];
  readonly checkouts: readonly string[];
  readonly clientCounts: readonly number[];
  readonly busyLoops: number;
  readonly seconds: number;
  readonly rounds: number;
}

/** Runs the benchmark and prints its tables. `startPeer` adds another product to compare with. */
export async function compareVariants(
  args: readonly string[],
  startPeer?: (stack: AsyncDisposableStack) => Promise<Contender>,
): Promise<void> {
  const flags = readFlags(args);
  await using stack = new AsyncDisposableStack();
  const contenders = await startVariants(stack, flags);
  const peer = await startPeer?.(stack);
  if (peer !== undefined) contenders.push(peer);
  for (let loop = 0; loop < flags.busyLoops; loop++) {
    stack.use(new Process({ command: ["sh", "-c", "while :; do :; done"], env: {} }));
  }
  const result = await measureContenders(contenders, flags, flags.clientCounts);
  console.log(directTables(result, peer?.name));
}

async function startVariants(stack: AsyncDisposableStack, flags: Flags): Promise<Contender[]> {
  const tree = await buildTree(stack, ROOT);
  const contenders = await startContenders(stack, tree);
  for (const list of flags.variables) {
    const env = Object.fromEntries(list.split(",").map((each) => each.split("=")));
    contenders.push(await startMuster(stack, tree, list, env));
  }
  for (const checkout of flags.checkouts) {
    const other = await buildTree(stack, pathToFileURL(`${checkout}/`));
    contenders.push(await startMuster(stack, other, checkout));
  }
  return contenders;
}

function readFlags(args: readonly string[]): Flags {
  const given = readArguments(args, {
    boolean: ["help"],
    string: ["env", "checkout", "clients", "busy", "seconds", "rounds"],
    collect: ["env", "checkout"],
    default: { clients: CLIENT_COUNTS.join(), busy: "0", seconds: "0.6", rounds: "5" },
  });
  if (typeof given === "string") refuse(given);
  if (given["help"] === true) {
    console.log(HELP);
    Deno.exit(0);
  }
  const variables = given["env"] as string[];
  for (const each of variables.flatMap((list) => list.split(","))) {
    if (!/^\w+=[^=]*$/.test(each)) refuse(`--env ${each}: expected NAME=VALUE`);
  }
  const seconds = Number(given["seconds"]);
  if (!Number.isFinite(seconds) || seconds <= 0) refuse("--seconds must be a number above 0");
  return {
    variables,
    checkouts: given["checkout"] as string[],
    clientCounts: String(given["clients"]).split(",").map((each) => integer("clients", each, 1)),
    busyLoops: integer("busy", given["busy"], 0),
    seconds,
    rounds: integer("rounds", given["rounds"], 1),
  };
}

function integer(flag: string, given: unknown, min: number): number {
  const value = Number(given);
  if (!Number.isInteger(value) || value < min) refuse(`--${flag} must be an integer from ${min}`);
  return value;
}

function refuse(fault: string): never {
  console.error(fault);
  Deno.exit(2);
}

if (import.meta.main) await compareVariants(Deno.args);
