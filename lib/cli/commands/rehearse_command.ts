import {
  type Belief,
  plot,
  PROFILES,
  Rehearsal,
  schedule,
  summarize,
  type Summary,
  type Timeline,
} from "../../cluster/rehearsal/mod.ts";
import type { Command } from "../command.ts";
import { EXIT } from "../exit_code.ts";
import { JSON_FLAG } from "../arguments/flag_values.ts";
import { jsonLine, type Paint, paletteFor, toneOfState } from "../terminal/mod.ts";
import { planOf, REHEARSAL_FLAGS } from "../arguments/rehearsal_flags.ts";
import { checkMemory, MemoryWatch, ownHeap } from "../arguments/rehearsal_memory.ts";
import type { Millis } from "../../base/core/mod.ts";

/** `muster rehearse`: simulates failure detection under faults. */
export const rehearseCommand: Command = {
  name: "rehearse",
  summary: "simulate failure detection under faults",
  usage: ["rehearse [--nodes N] [--kill N@T] [--stop N@T+D] [--partition A,B/C,D@T+D] [FLAGS]"],
  flags: [...REHEARSAL_FLAGS, JSON_FLAG],
  details: "Runs the real membership code on a simulated network, without starting processes or " +
    "contacting a cluster. The same seed repeats the run. Members are numbered from 1, T is the " +
    "time since the start, and D is a duration.",
  examples: [
    ["muster rehearse --kill 3@10s", "a crash in a cluster of five"],
    ["muster rehearse --stop 2@5s+10s --loss 5%", "a process that stalls, on a poor network"],
    ["muster rehearse --partition 1,2/3,4,5@10s+10s --svg plot.svg", "plot a partition"],
  ],
  arguments: [0, 0],
  async run(args, { output, replaceFile, progress: begin }) {
    const plan = planOf(args);
    const heap = await ownHeap();
    checkMemory(plan, heap.limitBytes);
    const memory = new MemoryWatch(heap);
    const file = args.text("svg");
    // Open the file first, so that a bad path fails before the simulation runs.
    await using svg = file === undefined ? undefined : await replaceFile(file);
    using progress = begin("rehearse");
    let from: number | undefined;
    const rehearsal = new Rehearsal({
      told: (now) => {
        from ??= now;
        progress.tell(now - from, plan.durationMs - from);
        memory.look(now);
      },
      nodes: plan.nodes,
      seed: plan.seed,
      profile: PROFILES[plan.profile],
      conditions: { loss: plan.loss, latencyMs: plan.latencyMs },
      measuresBytes: true,
    });
    schedule(rehearsal, plan.faults);
    rehearsal.run(plan.durationMs);
    progress[Symbol.dispose]();
    const summary = summarize(rehearsal);
    const { timeline } = rehearsal;
    if (args.isOn("json")) {
      output.out(jsonLine({ ...plan, summary, marks: timeline.marks, beliefs: timeline.beliefs }));
    } else {
      const paint = paletteFor(output.isTerminal, output.columns);
      for (const line of timelineLines(timeline, paint)) output.out(line);
      if (timeline.dropped > 0) output.out(`(${timeline.dropped} later changes are not shown)`);
      if (timeline.beliefs.length + timeline.marks.length > 0) output.out("");
      for (const line of summaryLines(summary, paint)) output.out(line);
    }
    if (svg !== undefined) {
      const title = `${plan.nodes} members, profile ${plan.profile}, seed ${plan.seed}, ${
        Number((plan.loss * 100).toFixed(2))
      } % loss, ${plan.latencyMs} ms`;
      const most = Math.max(...Array.from(rehearsal.processes, ({ number }) => number));
      await svg.write(plot(timeline, { nodes: most, endMs: plan.durationMs, title }));
      await svg.finish();
    }
    return EXIT.done;
  },
};

/** Matching beliefs further apart than this get separate lines. */
const GAP_MS = 1_000;

/** Formats a timeline: the injected faults, and how many members saw each state change. */
export function timelineLines(timeline: Timeline, paint: Paint): string[] {
  const lines: { at: Millis; text: string }[] = timeline.marks.map(({ at, member, text }) => ({
    at,
    text: paint("heading", member === undefined ? text : `member ${member} ${text}`),
  }));
  for (const group of groupsOf(timeline.beliefs)) {
    const [first] = group as [Belief];
    const last = group.at(-1) as Belief;
    // On a lossy network, one observer may reach the same belief more than once.
    const observers = new Set(group.map(({ observer }) => observer)).size;
    const whom = observers === 1
      ? `member ${first.observer}`
      : `${observers} members within ${formatMs(last.at - first.at)}, first ${first.observer}`;
    const state = paint(toneOfState(first.state), first.state);
    const wrong = group.some(({ isWrong }) => isWrong) ? " (wrongly)" : "";
    lines.push({
      at: first.at,
      text: `member ${first.subject} is ${state} to ${whom}${wrong}: ${causeText(first.cause)}`,
    });
  }
  return lines.toSorted((a, b) => a.at - b.at).map(({ at, text }) =>
    `${(at / 1_000).toFixed(3).padStart(9)} s  ${text}`
  );
}

/** Formats a rehearsal's summary. */
export function summaryLines(summary: Summary, paint: Paint): string[] {
  const lines = summary.detections.map((each) => {
    const { member, endedAt, suspectedMs, firstDeadMs, allDeadMs } = each;
    const steps = [
      `suspected ${after(suspectedMs)}`,
      `dead to the first ${after(firstDeadMs)}`,
      `to all ${after(allDeadMs)}`,
    ];
    return `member ${member}, ended at ${(endedAt / 1_000).toFixed(3)} s: ${steps.join(", ")}`;
  });
  const { wrongSuspicions, wrongDeaths, messagesPerSecond, bytesPerSecond } = summary;
  return [
    ...lines,
    `${wrongSuspicions} wrong suspicions, ${wrongDeaths} wrong verdicts`,
    `each member sent ${messagesPerSecond.toFixed(1)} messages, ${
      bytesPerSecond.toFixed(0)
    } bytes per second`,
    summary.isWhole
      ? paint("good", "at the end, all running members see each other as alive")
      : paint("bad", "at the end, some running members do not see each other as alive"),
  ];
}

function groupsOf(beliefs: readonly Belief[]): Belief[][] {
  const open = new Map<string, Belief[]>();
  const groups: Belief[][] = [];
  for (const belief of beliefs) {
    const key = `${belief.subject} ${belief.generation} ${belief.state}`;
    const group = open.get(key);
    if (group !== undefined && belief.at - (group.at(-1) as Belief).at <= GAP_MS) {
      group.push(belief);
    } else {
      const begun = [belief];
      open.set(key, begun);
      groups.push(begun);
    }
  }
  return groups;
}

/** Replaces node names like `n1` with `member 1`. */
function causeText(cause: string): string {
  return cause.replace(/\bn(\d+)\b/g, "member $1");
}

function after(durationMs: Millis | undefined): string {
  return durationMs === undefined ? "never" : `after ${formatMs(durationMs)}`;
}

function formatMs(durationMs: Millis): string {
  return durationMs < 1_000
    ? `${Number(durationMs.toFixed(1))} ms`
    : `${(durationMs / 1_000).toFixed(2)} s`;
}
