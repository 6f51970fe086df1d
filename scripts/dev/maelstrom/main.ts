#!/usr/bin/env -S deno run --quiet --no-prompt
/**
 * A node for Maelstrom, Jepsen's workbench. It communicates over standard input and output, and
 * needs no permissions. `README.md` explains how to run it, with or without Maelstrom.
 *
 *     main.ts [WORKLOAD] [--stale]
 *
 * `WORKLOAD` is Maelstrom's name for it (`lin-kv`), and decides what a read without a key means.
 * `--stale` injects a bug that the checkers must find: registers are read from any replica.
 */
import { TextLineStream } from "@std/streams/text-line-stream";
import { ClusterError, DEFAULT_PORT, messageOf } from "../../../lib/base/core/mod.ts";
import { SystemClock, SystemIds, SystemRandom } from "../../../lib/base/io/mod.ts";
import { type Node, startNode } from "../../../lib/node/mod.ts";
import { MaelstromNetwork, type Packet, PACKET_TYPE } from "./network.ts";
import { type Body, errorBody, type Workload, WORKLOADS, Workloads } from "./workloads.ts";

/** Milliseconds after which `init` is answered at the latest: Maelstrom waits for 10 s. */
const INIT_MS = 8_000;
/** Voters that a cluster gets by itself, by its size. */
const votersOf = (nodes: number) => nodes >= 5 ? 5 : nodes >= 3 ? 3 : 1;

/** A line of Maelstrom. */
interface Line {
  src: string;
  dest: string;
  body: Body;
}

const clock = new SystemClock();
const ids = new SystemIds();
const isStale = Deno.args.includes("--stale");
const [workload = "lin-kv", ...rest] = Deno.args.filter((argument) => argument !== "--stale");
if (!(WORKLOADS as readonly string[]).includes(workload) || rest.length > 0) {
  console.error(`Usage: main.ts [WORKLOAD] [--stale], where WORKLOAD is ${WORKLOADS.join(", ")}`);
  Deno.exit(2);
}

/** What this node is called, and all nodes: Maelstrom's first message says so. */
let name = "";
let names: string[] = [];
let node: Node | undefined;
const network = new MaelstromNetwork(clock, ids, {
  get name() {
    return name;
  },
  knows: (other) => names.includes(other),
  send: write,
});
const workloads = new Workloads(kvOfNode, ids, workload as Workload, isStale);

for await (
  const text of Deno.stdin.readable.pipeThrough(new TextDecoderStream())
    .pipeThrough(new TextLineStream())
) {
  if (text.trim() === "") continue;
  const { src, body } = JSON.parse(text) as Line;
  if (body["type"] === PACKET_TYPE) network.receive(src, body as unknown as Packet);
  else void answer(src, body);
}
Deno.exit(0);

async function answer(client: string, request: Body): Promise<void> {
  let reply: Body;
  try {
    reply = request["type"] === "init" ? await begin(request) : await workloads.answer(request);
  } catch (error) {
    reply = errorBody(error);
  }
  write(client, JSON.stringify({ ...reply, in_reply_to: request["msg_id"] ?? null }));
}

/** Begins the node, and waits until the cluster can do without one of its nodes. */
async function begin(init: Body): Promise<Body> {
  name = String(init["node_id"]);
  names = (init["node_ids"] as string[]).map(String);
  const joined = join();
  await new Promise<void>((resolve) => {
    const timer = clock.setTimer(INIT_MS, resolve);
    void joined.then((member) => {
      const look = () => {
        const voters = member.members.filter(({ role }) => role === "master" || role === "voter");
        if (voters.length < votersOf(names.length)) return;
        timer.cancel();
        resolve();
      };
      member.on(look);
      look();
    });
  });
  return { type: "init_ok" };
}

/** All nodes start at once and name each other. Whoever does not find the others tries again. */
async function join(): Promise<Node> {
  const others = names.filter((other) => other !== name);
  const together = others.length === 0 ? { makeMasterOnError: true } : { expect: names.length };
  const options = {
    name,
    host: name,
    port: DEFAULT_PORT,
    join: others.map((host) => ({ host, port: DEFAULT_PORT })),
    insecure: true,
    ...together,
  };
  for (;;) {
    try {
      const ports = { clock, ids, random: new SystemRandom(), network };
      // What happens goes to standard error, which Maelstrom keeps as the node's log.
      const member = await startNode(
        ports,
        options,
        (event) => console.error(JSON.stringify(event)),
      );
      void member.stopped.then(({ reason }) => fail(`No member any more: ${reason}`));
      return node = member;
    } catch (error) {
      if (!(error instanceof ClusterError) || !error.retryable) fail(messageOf(error));
      console.error(messageOf(error));
    }
  }
}

function kvOfNode(): Node["kv"] {
  if (node === undefined) throw new ClusterError("NOT_A_MEMBER", "This node is still joining");
  return node.kv;
}

function fail(why: string): never {
  console.error(why);
  Deno.exit(1);
}

/** Says something to a node or client. */
function write(to: string, body: string): void {
  console.log(`{"src":"${name}","dest":"${to}","body":${body}}`);
}
