import {
  ClusterError,
  type FileSystem,
  isInteger,
  isJsonObject,
  type Millis,
  Semaphore,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import {
  HISTORY_OVERFLOW_BYTES,
  HISTORY_ROW_BYTES,
  HISTORY_WAITING_TASKS,
  MARK_BYTES,
  MARKS_PER_KIND,
} from "../limits.ts";
import { isMark, type Mark, MARK_KINDS, type MarkKind } from "../mark.ts";
import {
  byImportance,
  combine,
  type Figures,
  isValues,
  type Range,
  RANGES,
  type Step,
  type Values,
} from "../series.ts";
import { SlotFile, type Slots, storedBytes } from "./slot_file.ts";

/** The figures of all subjects (such as members and programs) in one step, such as a minute. */
interface Row {
  /** When the step begins. */
  readonly time: number;
  /** When the last interval that was added to it ended. */
  readonly until: number;
  /** How much of the step was recorded. */
  readonly recordedMs: Millis;
  readonly subjects: [subject: string, values: Values][];
}

const RANGE_NAMES = Object.keys(RANGES) as Range[];

/**
 * A member's history: a ring of *marks* (events on the charts) for each kind, and a ring of rows
 * for each *range* (time span, such as 24 hours). A row's time decides its slot, as in RRDtool. So
 * the file cannot outgrow its layout, nothing is ever deleted, and a jump of the clock costs only
 * the rows that are overwritten meanwhile. The subjects that do not fit a row's slot go to a second
 * ring, which takes no disk space in a small cluster.
 *
 * Writes happen in the background. One that fails leaves a gap.
 */
export class HistoryFile {
  readonly #file: SlotFile;
  /** Runs reads and writes in order, so that a read sees all that was added before it. */
  readonly #turns = new Semaphore(1);
  /** The row of each range that was written last. */
  readonly #latest = new Map<Range, Row>();
  /** The marks of each kind by slot, once they have been read. */
  readonly #marks = new Map<MarkKind, (Mark | undefined)[]>();

  constructor(files: FileSystem, directory: string) {
    this.#file = new SlotFile(files, `${directory}/muster.history`);
  }

  /** Adds an interval's figures to the step of each range in which the interval began. */
  addFigures(from: number, durationMs: Millis, figures: Figures): void {
    for (const range of RANGE_NAMES) {
      this.#inBackground(() => this.#addToRow(range, from, durationMs, figures));
    }
  }

  /** Adds a mark, unless it is stored already. In a full ring it replaces the oldest. */
  addMark(whole: Mark): void {
    const mark = shortened(whole);
    this.#inBackground(async () => {
      const ring = await this.#marksOf(mark.kind);
      if (ring.some((each) => each?.time === mark.time && each.text === mark.text)) return;
      const times = Array.from({ length: MARKS_PER_KIND }, (_, slot) => ring[slot]?.time ?? -1);
      const slot = times.indexOf(Math.min(...times));
      ring[slot] = mark;
      await this.#file.write(markSlots(mark.kind), slot, mark);
    });
  }

  /** A subject's steps, in no order. They include expired ones that were not yet overwritten. */
  steps(range: Range, subject: string, signal?: AbortSignal): Promise<Step[]> {
    return this.#inTurn(async () => {
      signal?.throwIfAborted();
      const steps = new Map<number, Step>();
      for (const ring of rowRings(range)) {
        for await (const { time, recordedMs, subjects } of this.#rows(ring)) {
          const values = subjects.find(([name]) => name === subject)?.[1];
          if (values || !steps.has(time)) steps.set(time, [time, recordedMs, values ?? []]);
        }
        if (steps.values().every(([, , values]) => values.length > 0)) break;
      }
      return [...steps.values()];
    });
  }

  /** All marks, in no order. */
  marks(): Promise<Mark[]> {
    return this.#inTurn(async () => {
      const rings = await Promise.all(MARK_KINDS.map((kind) => this.#marksOf(kind)));
      return rings.flat().filter((mark) => mark !== undefined);
    });
  }

  /** The last time before `now` at which the member is known to have run, or 0. */
  lastRecorded(now: number): Promise<number> {
    return this.#inTurn(async () => {
      const times = (await this.#marksOf("member")).map((mark) => mark?.time ?? 0);
      for await (const { until } of this.#rows(rowRings("3h")[0])) times.push(until);
      return Math.max(0, ...times.filter((time) => time < now));
    });
  }

  /** Resolves when all that was added has been written, or has failed. */
  settled(): Promise<void> {
    return this.#turns.run(() => Promise.resolve());
  }

  #inBackground(write: () => Promise<void>): void {
    this.#inTurn(write).catch(() => {});
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    if (this.#turns.waiting < HISTORY_WAITING_TASKS) return this.#turns.run(task);
    return Promise.reject(new ClusterError("OVERLOADED", "The disk is too slow for the history"));
  }

  async #addToRow(range: Range, from: number, durationMs: Millis, figures: Figures): Promise<void> {
    const { stepMs, rows } = RANGES[range];
    const time = from - from % stepMs;
    const slot = time / stepMs % rows;
    const before = await this.#rowAt(range, slot, time);
    const all: Figures = new Map(before?.subjects);
    for (const [subject, values] of figures) {
      all.set(subject, combine(subject, "time", all.get(subject) ?? [], values));
    }
    const recordedMs = (before?.recordedMs ?? 0) + durationMs;
    const row = { time, until: from + durationMs, recordedMs, subjects: byImportance(all) };
    const [first, second] = rowRings(range);
    const head = fitted(row, first);
    const rest = fitted({ ...row, subjects: row.subjects.slice(head.subjects.length) }, second);
    this.#latest.set(range, { ...row, subjects: [...head.subjects, ...rest.subjects] });
    await this.#file.write(first, slot, head);
    if (rest.subjects.length > 0) await this.#file.write(second, slot, rest);
  }

  /** A step's row so far. It is read from the disk only after a restart or a clock change. */
  async #rowAt(range: Range, slot: number, time: number): Promise<Row | undefined> {
    const latest = this.#latest.get(range);
    if (latest?.time === time) return latest;
    if (latest?.time === time - RANGES[range].stepMs) return undefined;
    const parts: Row[] = [];
    for (const { at, slotBytes } of rowRings(range)) {
      const rows = this.#rows({ at: at + slot * slotBytes, count: 1, slotBytes });
      for await (const row of rows) if (row.time === time) parts.push(row);
    }
    return parts[0] && { ...parts[0], subjects: parts.flatMap(({ subjects }) => subjects) };
  }

  async *#rows(slots: Slots): AsyncIterable<Row> {
    for await (const record of this.#file.read(slots)) if (isRow(record)) yield record;
  }

  async #marksOf(kind: MarkKind): Promise<(Mark | undefined)[]> {
    const known = this.#marks.get(kind);
    if (known !== undefined) return known;
    const records = await Array.fromAsync(this.#file.read(markSlots(kind)));
    const ring = records.map((record) => isMark(record) ? record : undefined);
    this.#marks.set(kind, ring);
    return ring;
  }
}

function markSlots(kind: MarkKind): Slots {
  // The file begins with an unused slot, because a write at offset 0 would create it again.
  const at = HISTORY_ROW_BYTES + MARK_KINDS.indexOf(kind) * MARKS_PER_KIND * MARK_BYTES;
  return { at, count: MARKS_PER_KIND, slotBytes: MARK_BYTES };
}

/** A range's ring of rows, and that of their overflow. The second rings follow all the first. */
function rowRings(range: Range): [Slots, Slots] {
  const rowsOf = (names: readonly Range[]) =>
    names.reduce((sum, each) => sum + RANGES[each].rows, 0);
  const earlier = rowsOf(RANGE_NAMES.slice(0, RANGE_NAMES.indexOf(range)));
  const ring = (start: number, slotBytes: number): Slots => (
    { at: start + earlier * slotBytes, count: RANGES[range].rows, slotBytes }
  );
  const marksEnd = HISTORY_ROW_BYTES + MARK_KINDS.length * MARKS_PER_KIND * MARK_BYTES;
  const rowsEnd = marksEnd + rowsOf(RANGE_NAMES) * HISTORY_ROW_BYTES;
  return [ring(marksEnd, HISTORY_ROW_BYTES), ring(rowsEnd, HISTORY_OVERFLOW_BYTES)];
}

/** A row without the last subjects, if they do not fit a slot. */
function fitted(row: Row, { slotBytes }: Slots): Row {
  const subjects = [...row.subjects];
  for (let excess = storedBytes(row) - slotBytes; excess > 0;) {
    excess -= utf8Bytes(`${JSON.stringify(subjects.pop())},`);
  }
  return { ...row, subjects };
}

/** A mark with as much of its text as fits a slot. */
function shortened(mark: Mark): Mark {
  let text = mark.text.slice(0, MARK_BYTES);
  while (text.length > 1 && storedBytes({ ...mark, text }) > MARK_BYTES) {
    text = `${text.slice(0, -2)}…`;
  }
  return { ...mark, text };
}

function isRow(value: unknown): value is Row {
  if (!isJsonObject(value)) return false;
  const { time, until, recordedMs, subjects } = value;
  return [time, until, recordedMs].every((each) => isInteger(each)) && Array.isArray(subjects) &&
    subjects.every((each) => typeof each?.[0] === "string" && isValues(each[1]));
}
