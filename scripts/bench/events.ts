/**
 * Measures the fan-out of 100-byte events beside NATS.
 *
 * @module
 */
import { TOP } from "../package/bundle.ts";
import { readArguments } from "../dev/read_arguments.ts";
import { compare, FROM_SOURCE, NATS_CLIENT, READY, start, startNats } from "./side_by_side.ts";

const HELP = `Measures the fan-out of events. Needs node, npm and nats-server.

Usage: deno run --allow-all scripts/bench/events.ts [FLAGS]

  --rounds N       measurements of each system (default: 5)
  --duration MS    of each measurement (default: 3000)
  --subscribers N  processes that get every event (default: 8)`;

/** Starts a server, its subscribers and a publisher, and returns the deliveries per second. */
async function measure(
  system: "nats" | "member" | "client",
  project: string,
  load: readonly [subscribers: number, durationMs: number],
  hasStopped = false,
): Promise<number> {
  await using running = new AsyncDisposableStack();
  const isNats = system === "nats";
  const server = running.use(await (isNats ? startNats() : start(FROM_SOURCE, TOP, READY)));
  const program = isNats
    ? ["node", `${project}/peer.mjs`]
    : [Deno.execPath(), "run", "--allow-all", "scripts/bench/events_peer.mjs"];
  const peer = async (role: string): Promise<number> => {
    const command = [...program, role, system, server.found, ...load.map(String)];
    return Number(running.use(await start(command, TOP, /^(?:ready|rate) (.+)/)).found);
  };
  for (let count = 0; count < load[0]; count++) await peer("subscribe");
  if (hasStopped) {
    const pid = await peer("subscribe");
    Deno.kill(pid, "SIGSTOP");
    running.defer(() => Deno.kill(pid, "SIGKILL"));
  }
  return await peer("publish");
}

async function main(): Promise<number> {
  const defaults = { rounds: "5", duration: "3000", subscribers: "8" };
  const names = Object.keys(defaults);
  const flags = readArguments(Deno.args, { string: names, default: defaults });
  if (typeof flags === "string" || names.some((name) => !/^[1-9]\d*$/.test(`${flags[name]}`))) {
    console.error(HELP);
    return Deno.args.includes("--help") || Deno.args.includes("-h") ? 0 : 2;
  }
  const load = [Number(flags["subscribers"]), Number(flags["duration"])] as const;
  const project = await Deno.makeTempDir({ prefix: "muster-bench-" });
  try {
    await Deno.writeTextFile(`${project}/package.json`, "{}");
    await Deno.copyFile(new URL("events_peer.mjs", import.meta.url), `${project}/peer.mjs`);
    const args = ["install", "--no-audit", NATS_CLIENT];
    const { success, stderr } = await new Deno.Command("npm", { args, cwd: project }).output();
    if (!success) throw new Error(new TextDecoder().decode(stderr));
    await compare("deliveries/s", Number(flags["rounds"]), {
      "NATS, Node.js clients": () => measure("nats", project, load),
      "Muster, members": () => measure("member", project, load),
      "Muster, Deno clients of one node": () => measure("client", project, load),
      "The same beside a stopped subscriber": () => measure("client", project, load, true),
    });
    return 0;
  } finally {
    await Deno.remove(project, { recursive: true });
  }
}

if (import.meta.main) Deno.exit(await main());
