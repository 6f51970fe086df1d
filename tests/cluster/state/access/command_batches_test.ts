import { assertEquals } from "@std/assert";
import {
  CommandBatches,
  type SendCommands,
} from "../../../../lib/cluster/state/access/command_batches.ts";
import { ClusterError, type ErrorCode, OUTCOME_UNKNOWN } from "../../../../lib/base/core/mod.ts";
import type { Command, Outcome } from "../../../../lib/cluster/state/access/mod.ts";
import { COMMANDS_TOGETHER } from "../../../../lib/cluster/state/access/limits.ts";

/** Says what was asked: the keys of each request, and how much time it had. */
class Leader {
  readonly batches = new CommandBatches(this.#answer.bind(this) as SendCommands);
  readonly asked: string[] = [];
  /** Refuses whatever comes in one request. */
  refusal: ClusterError | undefined;
  /** What commands fail with that come alone, by key. */
  readonly failures = new Map<string, ClusterError>();

  #answer(node: string, request: Parameters<SendCommands>[1], timeoutMs: number): Promise<unknown> {
    const isOne = request.op === "apply";
    const what = isOne ? keyOf(request.command) : `[${request.commands.map(keyOf)}]`;
    this.asked.push(`${node} ${what} ${timeoutMs}`);
    const failure = isOne ? this.failures.get(keyOf(request.command)) : undefined;
    if (failure !== undefined) return Promise.reject(failure);
    if (isOne) return Promise.resolve(doneOf(request.command));
    return this.refusal === undefined
      ? Promise.resolve({ ok: true, outcomes: request.commands.map(doneOf) })
      : Promise.reject(this.refusal);
  }

  /** Puts keys in one turn, and tells what came of each. */
  async put(...keys: string[]): Promise<string[]> {
    const done = keys.map((key) => this.batches.apply("n", { type: "put", key, value: 1 }, 50));
    return await Promise.all(
      done.map((each) =>
        each.then(
          (outcome) => String(outcome.revision),
          ({ code, details }: ClusterError) => `${code} ${details?.["outcome"] ?? "refused"}`,
        )
      ),
    );
  }
}

const keyOf = (command: Command) => "key" in command ? String(command.key) : command.type;
/** Its revision tells them apart. */
const doneOf = (command: Command): Outcome => ({
  ok: true,
  revision: keyOf(command).charCodeAt(0),
  result: { type: "put", createRevision: 1, version: 1 },
});

Deno.test("commands of one turn go in one request, and each gets its own answer", async () => {
  const leader = new Leader();
  assertEquals(await leader.put("a", "b", "c"), ["97", "98", "99"]);
  assertEquals(await leader.put("d"), ["100"]);
  assertEquals(leader.asked, ["n [a,b,c] 50", "n d 50"]);
});

Deno.test("batching keeps order, and does not mix different timeouts", async () => {
  const leader = new Leader();
  const { batches } = leader;
  const put = (key: string, ms: number, node = "n") =>
    batches.apply(node, { type: "put", key, value: 1 }, ms);
  const first = [put("a", 50), put("b", 50), put("c", 20), put("d", 20, "m"), put("e", 50)];
  batches.flush();
  leader.asked.push("another request");
  await Promise.all([...first, put("f", 50)]);
  const apart = ["n c 20", "m d 20", "n e 50"];
  assertEquals(leader.asked, ["n [a,b] 50", ...apart, "another request", "n f 50"]);
});

Deno.test("more commands than one request takes go in several", async () => {
  const leader = new Leader();
  await leader.put(...Array(2 * COMMANDS_TOGETHER + 1).fill("a"));
  assertEquals(leader.asked.map((each) => each.includes("[")), [true, true, false]);
});

Deno.test("a refused batch is resent singly, and the next batch is sent whole", async () => {
  const leader = new Leader();
  leader.refusal = new ClusterError("BAD_REQUEST", "one of them is invalid");
  assertEquals(await leader.put("a", "b"), ["97", "98"]);
  assertEquals(leader.asked.splice(0), ["n [a,b] 50", "n a 50", "n b 50"]);
  leader.refusal = undefined;
  await leader.put("e", "f");
  assertEquals(leader.asked, ["n [e,f] 50"]);
});

Deno.test("one invalid command leaves the others their results or unknown outcomes", async () => {
  const leader = new Leader();
  leader.refusal = new ClusterError("TOO_LARGE", "one of them is", OUTCOME_UNKNOWN);
  leader.failures.set("b", new ClusterError("TOO_LARGE", "this one is"));
  leader.failures.set("c", new ClusterError("NO_QUORUM", "nobody leads any more"));
  assertEquals(await leader.put("a", "b", "c"), ["97", "TOO_LARGE unknown", "NO_QUORUM unknown"]);
});

Deno.test("a retryable or in-doubt error fails every command of the batch without a resend", async () => {
  const table: [code: ErrorCode, about: object, heard: string][] = [
    ["NO_QUORUM", {}, "NO_QUORUM refused"],
    ["UNREACHABLE", OUTCOME_UNKNOWN, "UNREACHABLE unknown"],
  ];
  for (const [code, about, heard] of table) {
    const leader = new Leader();
    leader.refusal = new ClusterError(code, "it said so", about);
    assertEquals(await leader.put("a", "b"), [heard, heard]);
    assertEquals(leader.asked, ["n [a,b] 50"]);
  }
});

Deno.test("a request stays below a frame, since one that is refused would be overtaken", async () => {
  const leader = new Leader();
  const value = "x".repeat(100_000);
  await Promise.all(
    [..."abcdefghijkl"].map((key) => leader.batches.apply("n", { type: "put", key, value }, 50)),
  );
  assertEquals(leader.asked, ["n [a,b,c,d,e] 50", "n [f,g,h,i,j] 50", "n [k,l] 50"]);
});
