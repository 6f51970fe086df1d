/** Measures the size of a member's history after a week, and the time to read it. */
import { SYSTEM_FILES } from "../../lib/base/io/disk/mod.ts";
import { HistoryFile } from "../../lib/monitoring/history/recording/history_file.ts";
import { fieldsOf, type Figures, RANGES } from "../../lib/monitoring/history/series.ts";

/** The history of a member whose applications each have two programs and two queues. */
export interface HistoryResult {
  readonly applications: number;
  /** The disk space of the file. */
  readonly bytes: number;
  /** The time to read a week of one subject. */
  readonly readMs: number;
}

/** Fills every row of a file, for a small cluster and for the largest. */
export async function measureHistory(): Promise<HistoryResult[]> {
  return [await measureWeek(3), await measureWeek(64)];
}

/** A line for each result. */
export function historyTable(results: readonly HistoryResult[]): string {
  return results.map(({ applications, bytes, readMs }) =>
    `A week of ${applications} applications: ${(bytes / 1e6).toFixed(1)} MB, ` +
    `read in ${Math.round(readMs)} ms`
  ).join("\n");
}

async function measureWeek(applications: number): Promise<HistoryResult> {
  const folder = await Deno.makeTempDir({ prefix: "muster-bench-" });
  try {
    const file = new HistoryFile(SYSTEM_FILES, folder);
    const figures = figuresOf(applications);
    for (const { stepMs, rows } of Object.values(RANGES)) {
      for (let row = 0; row < rows; row++) {
        file.addFigures(row * stepMs, stepMs, figures);
        await file.settled();
      }
    }
    const startedAt = performance.now();
    await file.steps("7d", "cluster");
    const readMs = performance.now() - startedAt;
    const { blocks, size } = await Deno.stat(`${folder}/muster.history`);
    return { applications, bytes: blocks === null ? size : blocks * 512, readMs };
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

function figuresOf(applications: number): Figures {
  const subjects = ["cluster", "member ada"];
  for (let index = 0; index < applications; index++) {
    const app = `shop${index}`;
    subjects.push(`app ${app}`, `program ${app}/web`, `program ${app}/worker`);
    subjects.push(`queue ${app}-mail`, `queue ${app}-orders`);
  }
  return new Map(subjects.map((subject) => [subject, fieldsOf(subject).map(() => 12_345)]));
}
