import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { type ClusterClient, connect } from "../../lib/mod.ts";
import { deadAddress } from "../support/local_cluster.ts";
import { found, run, startProgram } from "../support/cli_harness.ts";
import type { Message } from "../../lib/base/core/mod.ts";
import { idOf } from "../support/street.ts";
import { answering, membersAnswer, refusal, runWith } from "./played_member.ts";

const WORKER = new URL("../hosting/workers/odd_worker.ts", import.meta.url).pathname;
const COMMAND = [Deno.execPath(), "run", "--quiet", "--no-check", WORKER];
const FAILING = ["sh", "-c", "echo first >&2; echo last >&2; exit 3"];

/** A node that runs the programs of a file, and what may be done with both. */
async function serving(programs: object, name = "ada", through?: string) {
  const file = await Deno.makeTempFile({ suffix: ".json" });
  const write = (programs: object, groups = {}) =>
    Deno.writeTextFile(file, JSON.stringify({ programs, groups }));
  await write(programs);
  const flags = ["--myport", "0", "--clusterip", through ?? deadAddress()];
  if (through === undefined) flags.push("--makeMasterOnError");
  const node = startProgram([...flags, "--profile", "local", "--services", file, "--name", name]);
  const address = (await node.line(/^ready /)).split(" ")[2] as string;
  const at = ["--clusterip", address];
  return {
    ...{ file, write, node, address, at },
    reload: (...more: string[]) => run(["reload", "--config", ...at, ...more]),
    async [Symbol.asyncDispose]() {
      node.signal();
      await node.done;
      await Deno.remove(file);
    },
  };
}

/** Calls until it is told to end; resolves to what failed, and whoever served. */
function callers(client: ClusterClient, service: string) {
  const pids = new Set<unknown>();
  const failures: unknown[] = [];
  let isOver = false;
  const calling = Array.from({ length: 6 }, async () => {
    while (!isOver) {
      await client.call(service, "pid").then((pid) => pids.add(pid), (error) => {
        failures.push(error);
      });
    }
  });
  return async () => {
    isOver = true;
    await Promise.all(calling);
    return { pids, failures };
  };
}

Deno.test("a changed file starts, replaces, scales and ends programs, and no call is lost", async () => {
  const kept = { command: COMMAND };
  await using ada = await serving({ kept, odd: { command: COMMAND }, old: { command: COMMAND } });
  const { node, at } = ada;
  for (const name of ["kept", "odd", "old"]) await node.line(new RegExp(`${name}#1 is ready`));
  assertEquals((await ada.reload()).out, "ada already matches its configuration");
  const pidOf = async (service: string) => (await run(["call", service, '"pid"', ...at])).out;
  const before = await pidOf("kept");

  await using client = await connect({ clusterip: [ada.address] });
  const calls = callers(client, "odd");
  await ada.write({
    kept: { ...kept, workers: 2 },
    odd: { command: COMMAND, services: ["odd", "even"], concurrency: 2 },
    fresh: { command: COMMAND, after: ["odd"] },
  });
  const { code, out, err } = await ada.reload();
  assertEquals([code, out.split("\n")], [0, [
    "ada: fresh is started",
    "ada: odd is replaced",
    "ada: kept is scaled",
    "ada: old is ended",
  ]], err);
  const { pids, failures } = await calls();
  assertEquals([pids.size, failures], [2, []]);
  assertEquals((await run(["call", "even", "2", ...at])).out, "2");
  assertEquals((await run(["call", "fresh", "3", ...at])).out, "3");
  assertStringIncludes((await run(["call", "old", "4", ...at])).err, '"old"');
  assertEquals(await pidOf("kept"), before);
  assertMatch((await run(["ps", ...at])).out, /^kept#2 /m);
});

Deno.test("a program that serves nothing ends before another takes its place", async () => {
  const folder = await Deno.makeTempDir();
  // Whoever finds the other's folder there has begun too soon.
  const daemon = (name: string) => ({
    protocol: "none",
    minHealthyMs: 0,
    command: [
      "sh",
      "-c",
      `trap 'rmdir ${folder}/on; exit' TERM
      mkdir ${folder}/on || exit 1; echo ${name} runs; for _ in $(seq 1200); do sleep 0.05; done`,
    ],
  });
  await using ada = await serving({ tick: daemon("old") });
  await ada.node.line(/old runs/);
  await ada.write({ tick: daemon("new") });
  assertEquals(
    (await ada.reload("--json")).out.replace(/"node":"[^"]+"/, ""),
    [
      '{,"added":[],"replaced":["tick"],"scaled":[],"removed":[]}',
    ].join(),
  );
  await ada.node.line(/new runs/);
  assertEquals((await ada.node.line(/tick#1 (is ready|ended)/)).includes("ended"), false);
  await ada.write({ tock: { command: COMMAND, group: "g" } }, { g: { singleton: true } });
  assertEquals((await ada.reload()).code, 0);
  assertMatch((await run(["groups", ...ada.at])).out, /^g +(ada|nobody) /m);
  await ada.write({ tock: { command: COMMAND } });
  assertEquals((await ada.reload()).out, "ada: tock is replaced");
  assertEquals((await run(["groups", ...ada.at])).out, "There are no groups");
  assertEquals((await run(["call", "tock", "1", ...ada.at])).out, "1");
  await Deno.remove(folder);
});

Deno.test("an invalid file or failing program changes nothing, and says why", async () => {
  await using ada = await serving({ odd: { command: COMMAND } });
  await ada.node.line(/odd#1 is ready/);
  await ada.write({ odd: { comand: COMMAND } });
  const wrong = await ada.reload();
  assertEquals([wrong.code, wrong.err], [
    1,
    `muster: Nothing has changed: ${ada.file}: programs.odd.comand is not a known field: ` +
    'did you mean "command"?',
  ]);
  await ada.write({ more: { command: COMMAND }, odd: { command: FAILING } });
  const failed = await ada.reload();
  assertEquals([failed.code, failed.err], [
    1,
    'muster: Nothing has changed, because the new "odd" failed: it exited with code 3\n' +
    "  first\n" +
    "  last",
  ]);
  assertEquals((await run(["call", "odd", "1", ...ada.at])).out, "1");
  const { out } = await run(["ps", ...ada.at]);
  assert(!out.includes("more"), out);
});

Deno.test("the log tells what operators had done, and a failed reload what the worker wrote", async () => {
  const folder = await Deno.makeTempDir();
  const script = `${folder}/worker.sh`;
  await Deno.writeTextFile(script, 'echo \'{"type":"ready"}\'; exec cat >/dev/null\n');
  await using ada = await serving({ odd: { command: ["sh", script] } });
  await ada.node.line(/odd#1 is ready/);
  assertEquals((await run(["reload", "odd", ...ada.at])).out, "ada: odd is reloaded");
  await ada.node.line(/odd was reloaded on request/);
  await Deno.writeTextFile(script, "echo out of cake >&2; exit 5\n");
  const failed = await run(["reload", "odd", ...ada.at]);
  assertEquals([failed.code, failed.out.split("\n")], [1, [
    "ada: odd is not reloaded: it exited with code 5",
    "  out of cake",
  ]]);
  assertEquals((await run(["stop", "odd", ...ada.at])).code, 0);
  await ada.node.line(/odd was stopped/);
  await Deno.remove(folder, { recursive: true });
});

Deno.test("--all applies each member's file in turn, and stops at the first that fails", async () => {
  const daemon = (script: string) => ({
    tick: { protocol: "none", minHealthyMs: 0, command: `${script}; exec cat` },
  });
  await using ada = await serving(daemon("echo one"));
  await using bob = await serving(daemon("echo one"), "bob", ada.address);
  await using eve = await serving(daemon("echo one"), "eve", ada.address);
  for (const { node } of [ada, bob, eve]) await node.line(/tick#1 is ready/);
  for (const each of [ada, eve]) await each.write(daemon("echo two"));
  await bob.write(daemon("echo no database; exit 3"));
  const { code, out } = await eve.reload("--all");
  assertEquals([code, out.split("\n")], [1, [
    "ada: tick is replaced",
    'bob is not reloaded: The previous version is back, because the new "tick" failed: ' +
    "it exited with code 3",
    "  no database",
    "Stopped there. Not touched: eve",
  ]]);
  assertEquals((await ada.reload("--node", "eve")).out, "eve: tick is replaced");
  await bob.write(daemon("echo one"));
  const again = await ada.reload("--all");
  assertEquals([again.code, again.out.match(/already matches/g)?.length], [0, 3]);
});

Deno.test("--all goes on past a member that has no file, and stops at one that refuses", async () => {
  const replies = {
    [idOf(0)]: { ...refusal("BAD_REQUEST", "no file"), details: { noFile: true } },
    [idOf(1)]: { body: { replaced: ["web"] } },
    [idOf(2)]: refusal("FORBIDDEN", "not you"),
  };
  const { code, out } = await runWith(
    ["reload", "--config", "--all"],
    answering({
      members: membersAnswer({ ada: "alive", bob: "alive", eve: "alive" }),
      "muster.serving": { body: { programs: [{ program: "web", services: [], workers: [] }] } },
      "muster.node": ({ node }: Message) => replies[String(node)],
    }),
  );
  assertEquals([code, out.split("\n").filter((line) => !line.startsWith(" "))], [1, [
    "bob: web is replaced",
    "eve is not reloaded: not you",
  ]]);
});

Deno.test("--config needs a node that was started with a services file", async () => {
  await using ada = await found({ name: "ada" });
  const at = ["--clusterip", ada.address];
  assertStringIncludes((await run(["reload", "--config", ...at])).err, "started without a file");
  const both = await run(["reload", "greet", "--config", ...at]);
  assertEquals([both.code, both.err.includes("to all programs")], [2, true]);
  assertEquals((await run(["reload", ...at])).code, 2);
});
