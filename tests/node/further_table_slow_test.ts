import { assert, assertEquals } from "@std/assert";
import { isJsonObject, type Json, parseAddress, retry } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { openDataFolder } from "../../lib/base/io/disk/mod.ts";
import type { FurtherParts, OwnParts } from "../../lib/node/mod.ts";
import type { Part } from "../../lib/base/part/mod.ts";
import type { AgreedTable } from "../../lib/cluster/state/mod.ts";
import { TALLY, type Tally } from "../cluster/state/store/tally_table.ts";
import { DurableNode } from "../support/durable_node.ts";
import { eventually } from "../support/eventually.ts";
import { failureOf } from "../support/local_cluster.ts";

/** Entries after which the nodes take a snapshot. */
const SNAPSHOT_ENTRIES = 20;

/** What is added, and how long that may take. */
type Add = { by: number; timeoutMs: number };

/** A part with a replicated table: any member adds to a tally, and shows what it comes to. */
class Tallies implements Part {
  readonly name = "tallies";
  readonly services: NonNullable<Part["services"]> = {
    "muster.tally": { from: "anyone", needs: () => [], serve: (asked) => this.#add(asked as Add) },
  };
  readonly #table: AgreedTable<Tally, { type: "tally-add"; name: string; by: number }>;

  constructor({ state }: OwnParts) {
    this.#table = state.table(TALLY);
  }

  status(): { votes: number } {
    return { votes: this.#table.copy.counts.get("votes") ?? 0 };
  }

  async #add({ by, timeoutMs }: Add): Promise<Json> {
    const command = { type: "tally-add", name: "votes", by } as const;
    return await this.#table.apply(command, { timeoutMs }) as Json;
  }
}

const WITH_TALLIES: FurtherParts = {
  more: [(below) => new Tallies(below)],
  tables: [TALLY],
};

/** Three voters with folders; `knowing` says which of them have the part. */
async function threeVoters(knowing: readonly boolean[]): Promise<DurableNode[]> {
  const all = knowing.map(() => new DurableNode(SNAPSHOT_ENTRIES));
  for (const [at, each] of all.entries()) {
    const first = all[0] as DurableNode;
    const where = at === 0
      ? { makeMasterOnError: true }
      : { join: [parseAddress(first.node.address)] };
    await each.start({ name: `n${at + 1}`, ...where }, [], knowing[at] ? WITH_TALLIES : {});
  }
  const voters = ({ node }: DurableNode) => (node.statusView()["voters"] as string[]).length;
  await eventually("three voters", () => all.every((each) => voters(each) === 3));
  return all;
}

/** Adds to the tally through a node, whoever leads. */
function add({ node }: DurableNode, by: number, timeoutMs = 10_000): Promise<Json> {
  return node.call("muster.tally", { by, timeoutMs }, { node: node.id });
}

/** What a busy machine may bring before the answer: it takes its time, or elects another. */
const OF_BUSY = ["TIMEOUT", "NO_QUORUM"];

/** Why nothing can be added through a node as long as another does not know the table. */
async function refusalOf(through: DurableNode): Promise<string> {
  while (true) {
    const { code, message, retryable } = await failureOf(add(through, 1, 500));
    if (OF_BUSY.includes(code)) continue;
    assertEquals([code, retryable], ["NOT_READY", true], message);
    return message;
  }
}

function votesAt({ node }: DurableNode): number {
  return (node.statusView()["tallies"] as { votes: number }).votes;
}

/** Whether the snapshot in a node's folder holds the table. */
async function hasTallyInSnapshot({ folder }: DurableNode): Promise<boolean> {
  const store = await openDataFolder(folder);
  try {
    const chunks = [...store.latestSnapshot()?.chunks ?? []];
    return chunks.some((chunk) => isJsonObject(chunk) && chunk["type"] === "tally");
  } finally {
    store.close();
  }
}

Deno.test("a part's own table is changed through any member, is the same on all, and outlives a restart", async () => {
  const all = await threeVoters([true, true, true]);
  for (const [at, each] of all.entries()) {
    assertEquals(await add(each, 1), { type: "tally", count: at + 1 });
  }
  await eventually("all have applied it", () => all.every((each) => votesAt(each) === 3));
  const [first] = all as [DurableNode];
  for (let i = 0; i < 2 * SNAPSHOT_ENTRIES; i++) await first.node.kv.put("filler", i);
  const ports = all.map(({ node }) => parseAddress(node.address).port);
  await Promise.all(all.map((each) => each.die()));
  assert(await hasTallyInSnapshot(first), "a snapshot holds the table");
  await Promise.all(all.map((each, at) => each.start({ port: ports[at] ?? 0 }, [], WITH_TALLIES)));
  assertEquals(await add(first, 4), { type: "tally", count: 7 });
  await eventually("all have it again", () => all.every((each) => votesAt(each) === 7));
  await Promise.all(all.map((each) => each.end()));
});

Deno.test("while a voter does not know the table its commands are refused, and the error names that one", async () => {
  const all = await threeVoters([true, true, false]);
  const [first, second, older] = all as [DurableNode, DurableNode, DurableNode];
  for (const each of [first, second]) {
    const message = await refusalOf(each);
    assert(message.includes("n3"), message);
  }
  // Also where that one leads, which then has to say it of itself.
  const handOver = () => first.node.transfer("n3");
  await retry(systemPorts().clock, handOver, { pauseMs: 50, shouldRetry: () => true });
  const message = await refusalOf(second);
  assert(message.includes("n3"), message);
  // Everything else goes on, and the one that is older has lost nothing.
  await older.node.kv.put("color", "blue");
  const { port } = parseAddress(older.node.address);
  await older.die();
  await older.start({ port, name: "n3" }, [], WITH_TALLIES);
  // Whoever asks waits for a moment, in which it says that it knows the table.
  assertEquals(await add(second, 1), { type: "tally", count: 1 });
  await eventually("all have applied it", () => all.every((each) => votesAt(each) === 1));
  await Promise.all(all.map((each) => each.end()));
});
