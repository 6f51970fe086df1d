import { assertEquals } from "@std/assert";
import type { Message } from "../../../lib/base/core/mod.ts";
import {
  answering,
  membersAnswer,
  type Moment,
  refusal,
  runWith,
  type Said,
} from "../played_member.ts";
import { type MachineProgram, SimulatedMachines, timeless } from "../simulated_machines.ts";

const PROGRAM = { program: "x", services: [], group: null, state: "running", workers: [] };
const line = (text: string) => ({ at: 0, worker: 1, text, program: "x" });

Deno.test("logs --follow streams new lines, also from a member that starts the program later", async () => {
  const asked: unknown[][] = [];
  /** What each member has to say when it is asked for lines, one answer after another. */
  const told: Record<string, Said[][]> = {
    ada: [[{ body: { lines: [line("one")], next: 7 } }], [500, { body: { lines: [line("two")] } }]],
    bob: [[{ body: { lines: [line("three")], next: 1 } }]],
  };
  const names = Object.keys(told);
  const answer = answering({
    members: membersAnswer({ ada: "alive", bob: "alive" }),
    "muster.serving": ({ node, body }: Message, { program, now }: Moment) => {
      const name = names[Number(String(node).slice(-3))] as string;
      const { op, ...about } = body as Record<string, unknown>;
      if (op === "ps") {
        return { body: { programs: name === "ada" || now > 1_000 ? [PROGRAM] : [] } };
      }
      asked.push([name, about]);
      if (asked.length === 5) program.signal();
      return told[name]?.shift();
    },
  });
  const { code, out } = await runWith(["logs", "x", "--follow", "-n", "5"], answer);
  const shown = timeless(out);
  assertEquals([code, shown], [0, ["x#1 one", "x#1 two", "x#1@bob three"]]);
  const first = { program: "x", lines: 5 };
  const further = { program: "x", lines: 1_000, waitMs: 10_000 };
  assertEquals(asked, [
    ["ada", first],
    ["ada", { ...further, after: 7 }],
    ["ada", { ...further, after: 0 }],
    ["bob", first],
    ["bob", { ...further, after: 1 }],
  ]);
});

/** A cluster with a program that serves, and commands that go on while something happens. */
async function serving() {
  const machines = new SimulatedMachines();
  const at = ["--clusterip", "10.0.0.1"];
  await machines.node(1, [...at, "--insecure", "--makeMasterOnError"]);
  const serve = ["serve", "repeat", "--plain", "--name", "worker", ...at, "--insecure"];
  const worker = machines.start(2, [...serve, "--", "parrot"]);
  await machines.until(worker.line(/repeat#1 is ready/));
  let machine = 10;
  const start = (...args: string[]) => machines.start(machine++, [...args, ...at]);
  const run = (...args: string[]) => machines.run([...args, ...at]);
  const endOf = async (program: MachineProgram) => {
    program.signal();
    const { code, out } = await machines.until(program.done);
    return [code, out.split("\n")] as const;
  };
  return { machines, start, run, endOf };
}

Deno.test("ps --watch and top poll each second, until a timeout or signal", async () => {
  const { machines, start, run, endOf } = await serving();
  const since = machines.world.now;
  const timed = start("ps", "--watch", "--timeout", "2500ms", "--json");
  const programs = start("ps", "--watch");
  const numbers = start("top", "--json", "--timeout", "2500ms");
  await machines.pass(500);
  await run("stop", "repeat");
  const looks = (await machines.until(timed.done)).out.split("\n");
  assertEquals(Math.round((machines.world.now - since) / 100), 25);
  const states = looks.map((look) => JSON.parse(look).programs[0].state);
  assertEquals(states, ["running", "stopped", "stopped"]);
  assertEquals((await machines.until(numbers.done)).out.split("\n").length, 3);
  const [code, lines] = await endOf(programs);
  assertEquals([code, lines.map((each) => each.split(/ +/)[2])], [
    ...[0, ["STATE", "ready", "STATE", "stopped", "STATE", "stopped"]],
  ]);
});

Deno.test("kv watch prints each change of the selected keys, from the given revision", async () => {
  const { machines, start, run, endOf } = await serving();
  await run("kv", "put", "color", "red");
  const all = start("kv", "watch");
  const some = start("kv", "watch", "--prefix", "co", "--json");
  const earlier = start("kv", "watch", "color", "--from", "2");
  await machines.pass(100);
  await run("kv", "put", "color", "blue");
  await run("kv", "put", "size", '{"a":1}');
  await run("kv", "del", "color");
  // A question for news ends after five seconds: the next goes on where it was.
  await machines.pass(6_000);
  await run("kv", "put", "color", "\x1b[1m");
  const color = ["3 put color = blue", "5 delete color", "6 put color = \\x1b[1m"];
  assertEquals(await endOf(all), [0, color.toSpliced(1, 0, '4 put size = {"a":1}')]);
  assertEquals(await endOf(earlier), [0, ["2 put color = red", ...color]]);
  const [, events] = await endOf(some);
  assertEquals(events.map((each) => JSON.parse(each).revision), [3, 5, 6]);
});

Deno.test("kv watch needs a majority to begin, and then waits for one however long that takes", async () => {
  const leaderless = { ...refusal("NO_QUORUM", "two of three are gone"), retryable: true };
  const event = { type: "put", key: "color", revision: 8, value: "blue" };
  const watch = async (goneMs: readonly [from: number, to: number]) => {
    const run = await runWith(
      ["kv", "watch"],
      answering({
        members: membersAnswer({ ada: "alive" }),
        "muster.kv": ({ body }: Message, { now, program }: Moment) => {
          const { fromRevision } = body as { fromRevision?: number };
          if (now >= goneMs[0] && now < goneMs[1]) return leaderless;
          if (fromRevision === 9) program.signal();
          const events = fromRevision === undefined ? [] : [event];
          const next = fromRevision === undefined ? 8 : 9;
          const said = { body: { ok: true, revision: 8, events, nextRevision: next } };
          return fromRevision === 9 ? undefined : [500, said];
        },
      }),
    );
    return [run.code, run.out, run.err];
  };
  assertEquals(await watch([0, 22_000]), [1, "", "muster: two of three are gone"]);
  assertEquals(await watch([300, 22_000]), [0, "8 put color = blue", ""]);
});
