/**
 * Everyday commands, as installed, beside etcdctl. Each time includes the command's start.
 *
 * @module
 */
import { connect } from "../../lib/mod.ts";
import { EtcdServer } from "../../tests/support/etcd_server.ts";
import { outputOf } from "../../tests/support/output_of.ts";
import { withVersions } from "./against.ts";
import { EtcdClient } from "./etcd_client.ts";
import { buildCommand } from "./matrix/builds.ts";
import { orderOf } from "./matrix/order.ts";
import { startMuster } from "./matrix/servers.ts";
import { runOffline } from "./offline.ts";
import { inTurns, programPath } from "./peers.ts";
import { layOut, whole } from "./table.ts";

const KEYS = 50_000;
const WRITERS = 256;
const PEER = "etcdctl";

/** Each command, etcdctl's equivalent, and what its output must have how often. */
const COMMANDS = [
  { ours: "kv get orders/7", theirs: "get orders/7", sought: '"note"', times: 1 },
  { ours: "kv list orders/", theirs: "get orders/ --prefix", sought: "orders/", times: KEYS },
  {
    ours: "kv list orders/ --json",
    theirs: "get orders/ --prefix --write-out json",
    sought: '"key"',
    times: KEYS,
  },
];

/** The median milliseconds of each command, by program. etcdctl is absent if it is not installed. */
export type CommandReport = Record<string, Record<string, { ms: number }>>;

/** A command line that reaches a server with the keys. */
interface Target {
  readonly name: string;
  readonly command: readonly string[];
  readonly env: Record<string, string>;
}

/** The `muster` command of each version. */
type Versions = Record<string, readonly string[]>;

/** Runs each command in turns, against one durable server that has 50,000 values of 100 bytes. */
export function measureCommands(
  { rounds, against }: { rounds: number; against: string | undefined },
): Promise<CommandReport> {
  return withVersions(against, async (trees) => {
    const versions: Versions = {};
    for (const tree of trees) versions[tree.label] = await buildCommand(tree);
    return await runOffline(import.meta.url, { versions, rounds });
  });
}

/** The results as text. */
export function commandTable(report: CommandReport): string {
  const rows = Object.entries(report).flatMap(([command, times]) =>
    Object.entries(times).map(([name, { ms }]) => {
      const peer = times[PEER];
      return [command, name, whole(ms), peer === undefined ? "skipped" : (ms / peer.ms).toFixed(2)];
    })
  );
  return layOut([[`${whole(KEYS)} keys`, "", "ms", `× ${PEER}`], ...rows]);
}

async function measureVersions(versions: Versions, rounds: number): Promise<CommandReport> {
  await using stack = new AsyncDisposableStack();
  const targets = await startTargets(stack, versions);
  const report: CommandReport = {};
  for (const { ours, theirs, sought, times } of COMMANDS) {
    report[ours] = await inTurns(targets, rounds, async ({ name, command, env }) => {
      const args = (name === PEER ? theirs : ours).split(" ");
      const startedAt = performance.now();
      const output = await outputOf([...command, ...args], ".", env);
      const ms = performance.now() - startedAt;
      const found = output.split(sought).length - 1;
      if (found !== times) throw new Error(`${name} ${ours} printed ${found} keys, not ${times}`);
      return { ms };
    });
  }
  return report;
}

async function startTargets(stack: AsyncDisposableStack, versions: Versions): Promise<Target[]> {
  const value = orderOf(100);
  const targets: Target[] = [];
  for (const [name, command] of Object.entries(versions)) {
    const { near: env } = await startMuster(stack, command, 1);
    await using client = await connect({ clusterip: [env["MUSTER_CLUSTERIP"] as string] });
    await fill((key) => client.kv.put(key, { ...value, items: [] }));
    targets.push({ name, command, env });
  }
  if (programPath("etcd") === undefined || programPath(PEER) === undefined) return targets;
  const [address = ""] = stack.use(await EtcdServer.start()).addresses;
  const client = stack.adopt(await EtcdClient.connect(address), (client) => client.close());
  await fill((key) => client.put(key, JSON.stringify(value)));
  return [...targets, { name: PEER, command: [PEER, "--endpoints", address], env: {} }];
}

async function fill(put: (key: string) => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from({ length: WRITERS }, async (_, first) => {
    for (let index = first; index < KEYS; index += WRITERS) await put(`orders/${index}`);
  }));
}

if (import.meta.main) {
  const { versions, rounds } = JSON.parse(Deno.args[0] ?? "");
  console.log(JSON.stringify(await measureVersions(versions, rounds)));
}
