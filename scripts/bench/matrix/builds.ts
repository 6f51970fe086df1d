/** Builds the node and the drivers. Each build is kept until its sources change. */
import { fileURLToPath } from "node:url";
import { isInstalled } from "../../../tests/support/is_installed.ts";
import { NPM_INSTALL } from "../../../tests/support/npm_package.ts";
import { outputOf } from "../../../tests/support/output_of.ts";
import { sharedDirectory } from "../../../tests/support/shared_directory.ts";
import { readTree } from "../../../tests/support/source_tree.ts";
import { BULLMQ } from "../queues.ts";
import { NATS_CLIENT } from "../side_by_side.ts";
import type { Interface } from "./cells.ts";

const DRIVERS = `${import.meta.dirname}/drivers`;
const PEER_CLIENTS = ["etcd3@1.1.2", NATS_CLIENT, ...BULLMQ];

/** A command line, or the name of a tool that is not installed. */
export type Program = readonly string[] | { readonly missing: string };

/** The programs of one version of Muster. */
export interface Build {
  /** The `muster` command, as installed. */
  readonly command: readonly string[];
  /** The drivers that were asked for, and always that of Node.js. */
  readonly drivers: Readonly<Partial<Record<Interface, Program>>>;
}

/** A source tree. Its label keeps its builds apart from those of another. */
export interface Tree {
  readonly root: URL;
  readonly label: string;
}

/** Builds a tree's command, and this tree's drivers with that tree's libraries. */
export async function build(tree: Tree, interfaces: readonly Interface[]): Promise<Build> {
  const bundle = await buildBundle(tree);
  const clients = fileURLToPath(new URL("scripts/clients", tree.root));
  const script = `${DRIVERS}/driver.mjs`;
  const python = ["env", `PYTHONPATH=${clients}/python`, "python3", "-B", `${DRIVERS}/driver.py`];
  const deno = [Deno.execPath(), "run", "--allow-all", "--no-config"];
  const recipes: Record<Interface, [tools: string[], make: () => string[] | Promise<string[]>]> = {
    nodejs: [["node"], () => ["node", script, "muster", `${bundle}/nodejs/lib/mod.js`]],
    deno: [[], () => [...deno, script, "muster", `${bundle}/lib/mod.js`]],
    python: [["python3"], () => [...python, "threads"]],
    asyncio: [["python3"], () => [...python, "asyncio"]],
    go: [["go"], () => buildGo(tree, clients)],
    c: [["cc", "cJSON"], () => buildC(tree, clients)],
    http: [["node"], () => ["node", script, "http"]],
  };
  const drivers: Partial<Record<Interface, Program>> = {};
  for (const name of new Set(["nodejs", ...interfaces] as const)) {
    const [tools, make] = recipes[name];
    const missing = tools.find((tool) => !isInstalled(tool));
    drivers[name] = missing === undefined ? await make() : { missing };
  }
  return { command: commandIn(bundle), drivers };
}

/** Builds a tree's `muster` command, and returns its command line. */
export async function buildCommand(tree: Tree): Promise<string[]> {
  return commandIn(await buildBundle(tree));
}

/** Installs the peers' clients, and returns the command line of their driver. */
export async function buildPeerDriver(): Promise<string[]> {
  const project = await sharedDirectory("matrix-peers", PEER_CLIENTS, async (directory) => {
    await Deno.writeTextFile(`${directory}/package.json`, "{}");
    await outputOf([...NPM_INSTALL, ...PEER_CLIENTS], directory);
  });
  return ["node", `${DRIVERS}/driver.mjs`, "peers", project];
}

function commandIn(bundle: string): string[] {
  return JSON.parse(Deno.readTextFileSync(`${bundle}/command.json`));
}

function buildBundle({ root, label }: Tree): Promise<string> {
  const script = `${import.meta.dirname}/bundle_tree.ts`;
  const sources = readTree(root, ["lib", "scripts/package", "main.ts", "deno.json"]);
  const inputs = [sources, Deno.readTextFileSync(script), Deno.env.get("DENO_V8_FLAGS")];
  const command = [Deno.execPath(), "run", "--allow-all", "--config=deno.json", script, root.href];
  const bundle = (directory: string) => outputOf([...command, directory], root);
  return sharedDirectory(`matrix-${label}`, inputs, bundle);
}

async function buildGo({ root, label }: Tree, clients: string): Promise<string[]> {
  const driver = Deno.readTextFileSync(`${DRIVERS}/driver.go`);
  const inputs = [readTree(root, ["scripts/clients/go"]), driver];
  const directory = await sharedDirectory(`matrix-${label}-go`, inputs, async (cwd) => {
    const module = ["module driver", "go 1.18", "require muster v0.0.0"];
    module.push(`replace muster => ${JSON.stringify(`${clients}/go`)}\n`);
    await Deno.writeTextFile(`${cwd}/go.mod`, module.join("\n"));
    await Deno.writeTextFile(`${cwd}/driver.go`, driver);
    await outputOf(["go", "build", "-trimpath", "-buildvcs=false"], cwd);
  });
  return [`${directory}/driver`];
}

async function buildC({ root, label }: Tree, clients: string): Promise<string[]> {
  const driver = `${DRIVERS}/driver.c`;
  const inputs = [readTree(root, ["scripts/clients/c"]), Deno.readTextFileSync(driver)];
  const hasFlush = Deno.readTextFileSync(`${clients}/c/muster.h`).includes("muster_flush(");
  const flags = hasFlush ? "-O2" : "-O2 -DOLD_LIBRARY";
  const script = `cc ${flags} -pthread -I"$0" "$0"/*.c "$1" -o driver -lcjson -ldl`;
  const compile = (cwd: string) => outputOf(["sh", "-c", script, `${clients}/c`, driver], cwd);
  return [`${await sharedDirectory(`matrix-${label}-c`, inputs, compile)}/driver`];
}
