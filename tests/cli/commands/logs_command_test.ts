import { assertEquals } from "@std/assert";
import type { Message } from "../../../lib/base/core/mod.ts";
import { type Answer, answering, membersAnswer, runWith } from "../played_member.ts";

/** Members whose workers of `x` have written those lines: the time, the worker, and the text. */
function writing(lines: Readonly<Record<string, [at: number, worker: number, text: string][]>>) {
  const names = Object.keys(lines);
  const asked: unknown[] = [];
  const answer: Answer = ({ type, node, body }: Message) => {
    if (type === "members") {
      return membersAnswer(Object.fromEntries(names.map((name) => [name, "alive"])));
    }
    const name = names[Number(String(node).slice(-3))] as string;
    const { op, ...about } = body as Record<string, unknown>;
    if (op === "ps") {
      const program = { program: "x", services: [], group: null, state: "running", workers: [] };
      return { body: { programs: [program] } };
    }
    asked.push(about);
    const written = lines[name]?.map(([at, worker, text]) => ({ at, worker, text, program: "x" }));
    return { body: { lines: [...written ?? [], "odd"], next: 9 } };
  };
  return { answer, asked };
}

/** What is printed of workers, without the times of day. */
function textsOf(out: string): string[] {
  return out.split("\n").flatMap((line) => /x#.*/.exec(line) ?? []);
}

Deno.test("logs merges all workers' lines by time, and shows the last N", async () => {
  const { answer, asked } = writing({
    ada: [[1_000, 1, "first"], [3_000, 1, "third"]],
    bob: [[2_000, 2, "second"], [4_000, 2, "\x1b[1mlast"]],
  });
  const { code, out } = await runWith(["logs", "x"], answer);
  const all = ["x#1@ada first", "x#2@bob second", "x#1@ada third", "x#2@bob last"];
  assertEquals([code, textsOf(out)], [0, all]);
  assertEquals(asked[0], { program: "x", lines: 20 });
  const last = await runWith(["logs", "x#2", "-n", "1"], answer);
  assertEquals(textsOf(last.out), all.slice(3));
  assertEquals(asked.at(-1), { program: "x", worker: 2, lines: 1 });
});

Deno.test("a single member's workers are shown without its name", async () => {
  const { answer } = writing({ ada: [[1_000, 1, "first"]] });
  const { out } = await runWith(["logs", "x"], answer);
  assertEquals(textsOf(out), ["x#1 first"]);
  const json = JSON.parse((await runWith(["logs", "x", "--json"], answer)).out);
  assertEquals([json.at, json.text, json.member.name], [1_000, "first", "ada"]);
});

Deno.test("each line has the time at which it was written", async () => {
  const line = (at: number, level?: string) => ({ at, worker: 1, text: "so", program: "x", level });
  const lines = [line(1_000, "error"), line(61_000, "info"), line(3_601_000)];
  const answer = answering({
    members: membersAnswer({ ada: "alive" }),
    "muster.serving": ({ body }: Message) =>
      (body as { op: string }).op === "ps"
        ? { body: { programs: [{ program: "x", services: [], workers: [] }] } }
        : { body: { lines } },
  });
  const { out } = await runWith(["logs", "x"], answer);
  const times = out.split("\n").map((each) => Date.parse(each.slice(0, each.indexOf(" "))));
  assertEquals(times, [1_000, 61_000, 3_601_000]);
});
