/**
 * Measures the installed npm package: calls from Node.js beside Deno and NATS, and the start of its
 * command beside a start from source.
 *
 * @module
 */
import { TOP } from "../package/bundle.ts";
import { packForNpm } from "../package/npm.ts";
import { readArguments } from "../dev/read_arguments.ts";
import { MUSTER } from "./idle.ts";
import { compare, FROM_SOURCE, NATS_CLIENT, READY, start, startNats } from "./side_by_side.ts";

const HELP = `Measures the npm package. Needs node, npm and nats-server.

Usage: deno run --allow-all scripts/bench/nodejs.ts [FLAGS]

  --rounds N     rounds of calls; there are three times as many starts (default: 5)
  --duration MS  of each measurement of calls (default: 2000)
  --in-flight N  calls at once (default: 64)`;

async function compareStarts(project: string, rounds: number): Promise<void> {
  const startOf = (command: readonly string[], cwd: string | URL) => async () => {
    const startedAt = performance.now();
    await using _node = await start(command, cwd, READY);
    return performance.now() - startedAt;
  };
  const contenders = {
    "Start from source": startOf(FROM_SOURCE, TOP),
    "Start of the installed command": startOf([
      `${project}/node_modules/.bin/muster`,
      ...MUSTER.slice(1),
    ], project),
  };
  for (const fillCodeCache of Object.values(contenders)) await fillCodeCache();
  await compare("ms", rounds, contenders);
}

async function compareCalls(project: string, rounds: number, load: string[]): Promise<void> {
  await using member = await start(FROM_SOURCE, TOP, READY);
  await using server = await startNats();
  const echo = ["muster", member.found, "echo"];
  const offered = ["muster", member.found, "same"];
  const nats = ["nats", server.found, "same"];
  const [node, deno] = [["node", "peer.mjs"], [Deno.execPath(), "run", "--allow-all", "peer.mjs"]];
  await using _offer = await start([...node, "respond", ...offered], project, /^(ready)/);
  await using _subscriber = await start([...node, "respond", ...nats], project, /^(ready)/);
  const rateOf = (runtime: string[], target: string[]) => async () => {
    await using caller = await start(
      [...runtime, "call", ...target, ...load],
      project,
      /^rate (.+)/,
    );
    return Number(caller.found);
  };
  await compare("calls/s", rounds, {
    "Deno client, served by the member": rateOf(deno, echo),
    "Node.js client, served by the member": rateOf(node, echo),
  });
  await compare("calls/s", rounds, {
    "NATS, Node.js to Node.js through the server": rateOf(node, nats),
    "Muster, Node.js to Node.js through a member": rateOf(node, offered),
  });
}

async function main(): Promise<number> {
  const defaults = { rounds: "5", duration: "2000", "in-flight": "64" };
  const names = Object.keys(defaults);
  const flags = readArguments(Deno.args, { string: names, default: defaults });
  if (typeof flags === "string" || names.some((name) => !/^[1-9]\d*$/.test(`${flags[name]}`))) {
    console.error(HELP);
    return Deno.args.includes("--help") || Deno.args.includes("-h") ? 0 : 2;
  }
  const rounds = Number(flags["rounds"]);
  const project = await Deno.makeTempDir({ prefix: "muster-bench-" });
  try {
    await Deno.writeTextFile(`${project}/package.json`, "{}");
    await Deno.copyFile(new URL("nodejs_peer.mjs", import.meta.url), `${project}/peer.mjs`);
    const args = ["install", "--no-audit", NATS_CLIENT, ...await packForNpm(project, project)];
    const { success, stderr } = await new Deno.Command("npm", { args, cwd: project }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr));
    await compareStarts(project, 3 * rounds);
    await compareCalls(project, rounds, [`${flags["in-flight"]}`, `${flags["duration"]}`]);
    return 0;
  } finally {
    await Deno.remove(project, { recursive: true });
  }
}

if (import.meta.main) Deno.exit(await main());
