import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import type { MemberState } from "../../../lib/cluster/membership/swim/mod.ts";
import { type Mark, plot, Rehearsal, Timeline } from "../../../lib/cluster/rehearsal/mod.ts";
import { SeededRandom } from "../../../lib/base/core/mod.ts";
import { type Label, lanesOf, placed } from "../../../lib/cluster/rehearsal/plot.ts";
import { timelineLines } from "../../../lib/cli/commands/rehearse_command.ts";

const FOLDER = new URL("./plots/", import.meta.url);

// `deno test --allow-all tests/cluster/rehearsal/plot_test.ts -- --update` draws them anew: look at
// both.
const isUpdate = Deno.args.includes("--update");

type Step = readonly [at: number, observer: number, subject: number, state: MemberState];

function timelineOf(steps: readonly Step[], marks: readonly Mark[]): Timeline {
  const timeline = new Timeline(1_000);
  for (const [at, observer, subject, state] of steps) {
    const belief = {
      at,
      observer,
      subject,
      state,
      generation: 0,
      cause: "told",
      by: [],
      isWrong: false,
    };
    timeline.believe(belief);
  }
  for (const mark of marks) timeline.mark(mark);
  return timeline;
}

/** Everybody but `subject` comes to believe one thing of it, one after another. */
function allBelieve(nodes: number, subject: number, from: number, state: MemberState): Step[] {
  return Array.from({ length: nodes }, (_, at) => at + 1).filter((each) => each !== subject)
    .map((observer, index) => [from + index * 15, observer, subject, state] as const);
}

function checkPlot(name: string, svg: string): void {
  const file = new URL(`${name}.svg`, FOLDER);
  if (isUpdate) Deno.writeTextFileSync(file, svg);
  else assertEquals(svg, Deno.readTextFileSync(file));
}

Deno.test("the plot of three members matches the reviewed one", () => {
  const steps: Step[] = [
    [2_100, 1, 3, "suspect"],
    [2_100, 2, 3, "suspect"],
    [2_650.5, 2, 3, "dead"],
    [2_900, 1, 3, "dead"],
    [7_000, 1, 3, "alive"],
    [7_012, 2, 3, "alive"],
    [8_500, 3, 1, "left"],
    [8_500, 2, 1, "left"],
  ];
  const marks: Mark[] = [
    { at: 2_000, member: 3, text: "loses power" },
    { at: 2_050, member: 3, text: `says "<&'>", ${"and more ".repeat(8)}` },
    { at: 2_500, member: undefined, text: "the network splits into 1 / 2,3" },
    { at: 2_600, member: 9, text: "is of no row" },
    { at: 8_490, member: 1, text: "leaves" },
  ];
  checkPlot("three", plot(timelineOf(steps, marks), { nodes: 3, endMs: 9_000, title: "Three" }));
});

Deno.test("a belief of zero duration is not drawn", () => {
  const steps: Step[] = [[500, 1, 2, "suspect"], [500, 1, 2, "dead"], [0, 2, 1, "left"]];
  const svg = plot(timelineOf(steps, []), { nodes: 2, endMs: 1_000, title: "" });
  const drawn = [...svg.matchAll(/member (\d) sees \d as (\w+)/g)].map(([, ...belief]) => belief);
  assertEquals(drawn, [["2", "left"], ["1", "alive"], ["1", "dead"]]);
});

Deno.test("with two members the one line of each band fills it", () => {
  const svg = plot(timelineOf([], []), { nodes: 2, endMs: 1_000, title: "" });
  const lines = [...svg.matchAll(/y="([\d.]+)" width="[\d.]+" height="([\d.]+)"[^>]*><title>/g)];
  const names = [...svg.matchAll(/<text [^>]*y="([\d.]+)"[^>]*>member \d</g)];
  // A name stands in the middle of its band, and a line leaves half a pixel free.
  const middles = lines.map(([, top, height]) => Number(top) + (Number(height) + 0.5) / 2 + 4);
  assertEquals(names.map(([, y]) => Number(y)), middles);
  assertEquals(middles.length, 2);
});

/**
 * A plot of a large cluster without its colours, of which there are hundreds, but those of one
 * member.
 */
function outlineOf(svg: string, member: number): string {
  const isLeftOut = (line: string) =>
    /^<rect.*<title>/.test(line) && !line.includes(` sees ${member} as `);
  return svg.split("\n").filter((line) => !isLeftOut(line)).join("\n");
}

// The last of which every line has its observer's name, and one whose lines are thinner than their
// gaps.
for (const nodes of [13, 14, 16]) {
  Deno.test(`the plot of ${nodes} members matches the reviewed one`, () => {
    const steps = [...allBelieve(nodes, 2, 200, "suspect"), ...allBelieve(nodes, 2, 500, "dead")];
    const marks: Mark[] = [
      { at: 180, member: 2, text: "is killed" },
      { at: 300, member: undefined, text: "the network falls into parts" },
    ];
    const options = { nodes, endMs: 1_150, title: "Many" };
    checkPlot(`outline_of_${nodes}`, outlineOf(plot(timelineOf(steps, marks), options), 2));
  });
}

Deno.test("sixty-four of seventy members have a row, first those with something to see", () => {
  const steps = allBelieve(70, 66, 1_000, "suspect");
  const marks: Mark[] = [
    { at: 900, member: 66, text: "is killed" },
    { at: 2_000, member: 70, text: "is stopped" },
    { at: 3_000, member: undefined, text: "the network heals" },
  ];
  const svg = plot(timelineOf(steps, marks), { nodes: 70, endMs: 20_000, title: "Seventy" });
  checkPlot("outline_of_70", outlineOf(svg, 70));
  const rows = [...svg.matchAll(/>member (\d+)<\/text>/g)].map(([, member]) => Number(member));
  assertEquals(rows, [...Array.from({ length: 62 }, (_, at) => at + 1), 66, 70]);
  // A line for each of the others in each row, and one more where a belief changes.
  assertEquals([...svg.matchAll(/ sees \d+ as /g)].length, 64 * 69 + 69);
  assert(svg.includes("member 1 sees 66 as suspect from 1 s"));
});

Deno.test("an axis has at most thirteen marks, at round times, however long the time is", () => {
  const table: [endMs: number, stepSeconds: number][] = [
    [1_200, 0.1],
    [1_201, 0.2],
    [2_400, 0.2],
    [6_000, 0.5],
    [12_000, 1],
    [24_000, 2],
    [60_000, 5],
    [120_000, 10],
    [360_000, 30],
    [720_000, 60],
    [3_600_000, 300],
    [7_200_000, 600],
    [7_200_001, 7_200.001],
  ];
  for (const [endMs, step] of table) {
    const svg = plot(new Timeline(0), { nodes: 2, endMs, title: "" });
    const marks = [...svg.matchAll(/text-anchor="middle">([\d.]+) s</g)].map(([, at]) =>
      Number(at)
    );
    const count = Math.floor(endMs / 1_000 / step + 1e-9) + 1;
    const round = (seconds: number) => Number(seconds.toFixed(2));
    assertEquals(marks, Array.from({ length: count }, (_, at) => round(at * step)), `${endMs}`);
    assert(count <= 13);
  }
});

const PLAIN = (_tone: unknown, text: string) => text;

function meet(a: Label, b: Label): boolean {
  // Texts of one lane, or a line that comes down from the lane of the other.
  if (a.lane === b.lane) return a.x < b.end && b.x < a.end;
  const [upper, lower] = a.lane < b.lane ? [a, b] : [b, a];
  return lower.x < upper.x && upper.x < lower.end;
}

Deno.test("labels meet neither each other nor the lines of those above them", () => {
  const random = new SeededRandom(7);
  for (let round = 0; round < 200; round++) {
    const marks = Array.from({ length: 1 + Math.floor(random.next() * 12) }, () => ({
      at: Math.floor(random.next() * 60_000),
      member: undefined,
      text: "x".repeat(1 + Math.floor(random.next() * 60)),
    }));
    const labels = placed(marks, (at) => at / 60);
    assertEquals(labels.length, marks.length);
    for (const [at, label] of labels.entries()) {
      for (const other of labels.slice(at + 1)) {
        assert(!meet(label, other), JSON.stringify([label, other]));
      }
    }
    assert(lanesOf(labels) <= marks.length);
  }
});

Deno.test("a label shares its lane with one that begins where it ends, and not with one before", () => {
  const mark = (at: number) => ({ at, member: undefined, text: "ten letters".slice(0, 10) });
  const [{ end } = { end: 0 }] = placed([mark(0)], (at) => at);
  assertEquals(end, 70, "ten letters, and some room");
  const lanes = (at: number) => placed([mark(0), mark(at)], (each) => each).map(({ lane }) => lane);
  assertEquals([lanes(end), lanes(end - 1), lanes(0)], [[0, 0], [0, 1], [0, 1]]);
});

Deno.test("a plot has no text on a colour, and names every band and line", () => {
  for (const nodes of [5, 13, 50, 100]) {
    const rehearsal = new Rehearsal({ nodes, seed: 1 });
    rehearsal.at(
      1_000,
      () => rehearsal.timeline.mark({ at: 1_000, member: nodes, text: "is odd" }),
    );
    rehearsal.at(
      1_100,
      () => rehearsal.timeline.mark({ at: 1_100, member: nodes, text: "goes on" }),
    );
    rehearsal.run(3_000);
    const text = plot(rehearsal.timeline, { nodes, endMs: 3_000, title: "x" });
    const bands = [
      ...text.matchAll(
        /<rect x="[\d.]+" y="([\d.]+)" width="[\d.]+" height="([\d.]+)" fill="[^"]+"><title>/g,
      ),
    ]
      .map(([, y, height]) => [Number(y), Number(y) + Number(height)] as const);
    const labels = [...text.matchAll(/<text x="[\d.]+" y="([\d.]+)" font-size="10"/g)]
      .map(([, y]) => Number(y));
    assertEquals(labels.length, 2);
    for (const y of labels) {
      assert(bands.every(([top, bottom]) => y <= top || y - 8 >= bottom), `${nodes}: ${y}`);
    }
    // Of more than there are rows those of whom there is something to see.
    assertStringIncludes(text, `>member ${nodes}</text>`);
    assertEquals([...text.matchAll(/>member \d+<\/text>/g)].length, Math.min(nodes, 64));
    assertStringIncludes(text, ">to 1</text>");
    if (nodes <= 13) {
      assertEquals([...text.matchAll(/>to \d+<\/text>/g)].length, nodes * (nodes - 1));
    }
  }
});

Deno.test("members are counted once, however often they reach a belief", () => {
  const belief = {
    subject: 1,
    generation: 0,
    state: "suspect",
    cause: "no answer",
    by: [],
    isWrong: true,
  };
  const beliefs = [2, 3, 2, 3, 2].map((observer, at) => ({ ...belief, observer, at: at * 100 }));
  const timeline = { beliefs, marks: [] } as unknown as Parameters<typeof timelineLines>[0];
  const [line = ""] = timelineLines(timeline, PLAIN);
  assertStringIncludes(line, "suspect to 2 members within 400 ms, first 2 (wrongly)");
});
