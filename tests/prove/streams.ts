/**
 * Streams from a Python worker through a relaying member to a slow client, plain and secured, while
 * calls share the connections. Then sends both ways at full speed, and kills each party.
 *
 *     deno run -A tests/prove/streams.ts [--megabytes 1024] [--megabytes-per-second 25]
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { crc32 } from "node:zlib";
import { assert, assertEquals, assertRejects } from "@std/assert";
import { type ClusterClient, ClusterError, connect, type JoinOptions } from "../../lib/mod.ts";
import { CHUNK_BYTES, WINDOW_BYTES } from "../../lib/base/streams/mod.ts";
import { Process } from "../support/line_process.ts";
import { onceAvailable } from "../support/polling.ts";
import { useOf } from "../support/process_use.ts";
import { flagNumber, median } from "./support/table.ts";

const MIB = 1_048_576;
const BYTES = 32_768;
/** What a process may grow by: garbage that V8 has not collected yet, whatever the size. */
const GROWTH_MIB = 128;

/** What to stream. */
export interface StreamPlan {
  readonly isSecured: boolean;
  readonly megabytes: number;
  /** How fast the client reads. */
  readonly megabytesPerSecond: number;
}

/** What was measured. */
export interface StreamFigures {
  /** Peak resident memory above that at the start, by process. */
  readonly growthMib: Record<string, number>;
  /** The latency of each call that was made beside the stream. */
  readonly callsMs: number[];
}

type Progress = { pid: number; produced: number; upload: string };
type Member = { pid: number; address: string; tokens: Record<string, string> };

/** Runs the experiment, and throws if a guarantee is broken. */
export async function proveStreams(plan: StreamPlan): Promise<StreamFigures> {
  await using stack = new AsyncDisposableStack();
  const start = async (options: JoinOptions): Promise<Member> => {
    const args = ["--allow-run", "tests/prove/streams/stream_member.ts", JSON.stringify(options)];
    const process = stack.use(new Process(args));
    return { pid: process.pid, ...JSON.parse(await process.lineLike(/^\{/)) };
  };
  const host = await start({ clusterip: [], makeMasterOnError: true, secure: plan.isSecured });
  const access = ({ address }: Member, kind: string) => {
    const token = host.tokens[kind];
    return { clusterip: [address], ...token !== undefined && { token } };
  };
  const relay = await start(access(host, "join"));
  const spare = await start(access(host, "join"));
  const client = stack.use(await connect(access(relay, "client")));
  const worker = (await client.call<Progress>("progress")).pid;

  const pids = { worker, host: host.pid, relay: relay.pid, client: Deno.pid };
  const figures = await download(client, plan, pids);
  await sendBothWays(client, plan.megabytes * MIB / BYTES / 8);
  await killCaller(client, relay.address, host.tokens["client"]);
  await killDuringStream(client, worker);
  const viaSpare = stack.use(await connect(access(spare, "client")));
  // Each member learns of the restarted worker on its own.
  for (const each of [viaSpare, client]) await onceAvailable(() => each.call("progress"));
  await killDuringStream(viaSpare, spare.pid);
  await killDuringStream(client, host.pid);
  return figures;
}

async function download(
  client: ClusterClient,
  { megabytes, megabytesPerSecond }: StreamPlan,
  pids: Record<string, number>,
): Promise<StreamFigures> {
  const before = Object.entries(pids).map(([name, pid]) => ({ name, pid, ...useOf(pid) }));
  const { growthMib, callsMs }: StreamFigures = { growthMib: {}, callsMs: [] };
  const chunks = megabytes * MIB / BYTES;
  const stream = client.stream<string>("download", { chunks, bytes: BYTES });
  const startedAt = performance.now();
  let [read, checksum] = [0, 0];
  for await (const chunk of stream) {
    checksum = crc32(chunk, checksum);
    if (++read * BYTES % MIB !== 0) continue;
    const askedAt = performance.now();
    const { produced } = await client.call<Progress>("progress");
    callsMs.push(performance.now() - askedAt);
    assert((produced - read) * BYTES <= WINDOW_BYTES + CHUNK_BYTES, "the worker ran ahead");
    for (const { name, pid, memory } of before) {
      growthMib[name] = Math.max(growthMib[name] ?? 0, (useOf(pid).memory - memory) / MIB);
    }
    const earlyMs = startedAt + read * BYTES / MIB / megabytesPerSecond * 1_000 - performance.now();
    if (earlyMs > 0) await delay(earlyMs);
  }
  assertEquals([read, checksum], [chunks, await stream.result]);
  return { growthMib, callsMs };
}

async function sendBothWays(client: ClusterClient, chunks: number): Promise<void> {
  const stream = client.stream("mirror");
  let read = 0;
  const send = async () => {
    for (let sent = 0; sent < chunks; sent++) await stream.send("x".repeat(BYTES));
    stream.end();
  };
  const receive = async () => {
    for await (const _ of stream) read++;
  };
  await Promise.all([send(), receive()]);
  assertEquals(read, chunks);
}

/** The handler must not mistake the death of its caller for the end of its input. */
async function killCaller(client: ClusterClient, address: string, token?: string): Promise<void> {
  {
    const access = ["--clusterip", address, ...token === undefined ? [] : ["--token", token]];
    await using caller = new Process(["main.ts", "call", "mirror", "--input", ...access]);
    await caller.write("7");
    await caller.lineLike(/^7$/);
  }
  let upload = "running";
  while (upload === "running") ({ upload } = await client.call<Progress>("progress"));
  assertEquals(upload, "CANCELLED");
}

async function killDuringStream(client: ClusterClient, pid: number): Promise<void> {
  let read = 0;
  const { code } = await assertRejects(async () => {
    for await (const _ of client.stream("download", { chunks: 1e9, bytes: BYTES })) {
      if (++read === 3) Deno.kill(pid, "SIGKILL");
    }
  }, ClusterError);
  assert(read >= 3 && ["WORKER_LOST", "UNREACHABLE"].includes(code), `${code} at chunk ${read}`);
}

if (import.meta.main) {
  const megabytes = flagNumber("megabytes", 1_024);
  const megabytesPerSecond = flagNumber("megabytes-per-second", 25);
  for (const isSecured of [false, true]) {
    const { growthMib, callsMs } = await proveStreams({ isSecured, megabytes, megabytesPerSecond });
    const growth = Object.entries(growthMib).map(([name, mib]) => `${name} ${mib.toFixed(0)}`);
    const [middle, worst] = [median(callsMs), Math.max(...callsMs)].map((ms) => ms.toFixed(1));
    console.log(`${isSecured ? "Secured" : "Plain"}: ${megabytes} MiB arrived intact
  memory growth in MiB: ${growth.join(", ")}
  ${callsMs.length} calls beside it: median ${middle} ms, worst ${worst} ms
  no deadlock; killing the caller, worker, relay and host each ended the stream with an error`);
    assert(Math.max(...Object.values(growthMib)) < GROWTH_MIB, `growth over ${GROWTH_MIB} MiB`);
  }
}
