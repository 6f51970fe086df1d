import { isNote, recordName, type StepRecord } from "../protocol/mod.ts";

const INNER_NOTE = /^muster\.inner:\d+:(.*?)#0\//s;
const FAILURE_NOTE = /^muster\.caught:\d+:(.*)#0$/s;

/** The records of one type. */
export type RecordOf<Type extends StepRecord["type"]> = Extract<StepRecord, { type: Type }>;

/** What earlier runs recorded under one name. */
export interface Recorded {
  /** The step's outcome, or the wait. */
  main?: RecordOf<"step" | "sleep" | "wait" | "children">;
  /** The pauses after the step's failed attempts. */
  readonly backoffs: RecordOf<"backoff">[];
  /** Whether it throws `CANCELLED`. */
  isCancelled: boolean;
}

interface NoteRecord {
  readonly record: RecordOf<"step">;
  /** For a failure, the name in the next record that is neither a sleep nor inside that step. */
  nextWork?: string;
}

/** The records that a run was given, by name and by index. */
export class StepRecords {
  /** The name in the latest record. A run replays earlier ones until it gets there. */
  lastName: string | undefined;
  /** Whether a step or wait has thrown `CANCELLED`. */
  hasCancellation = false;
  /** Whether any record is not a step. */
  hasWaits = false;
  /** The index of the latest wait or backoff. */
  lastWaitIndex = -1;
  /** Oldest first. */
  readonly notes: NoteRecord[] = [];
  /** The notes of failures that have no `nextWork` yet, each with its step. */
  readonly #unfollowed = new Map<NoteRecord, string>();
  /** For each inner step, the steps that it ran inside. */
  readonly #outers = new Map<string, string[]>();
  readonly #byName = new Map<string, Recorded>();
  readonly #outcomes = new Map<number, StepRecord>();

  /** Adds the next page. */
  add(records: readonly StepRecord[]): void {
    for (const record of records) {
      this.hasWaits ||= record.type !== "step";
      if (!("name" in record)) this.#outcomes.set(record.index, record);
      else if (record.type === "step" && isNote(record.name)) this.#addNote({ record });
      else if (!record.cleared) {
        if (record.type !== "step" && record.type !== "cancelled") {
          this.lastWaitIndex = record.index;
        }
        if (record.type !== "sleep" && record.type !== "cancelled") this.#addWork(record.name);
        const known = this.#byName.get(record.name) ?? { backoffs: [], isCancelled: false };
        this.#byName.set(this.lastName = record.name, known);
        if (record.type === "backoff") known.backoffs.push(record);
        else if (record.type === "cancelled") known.isCancelled = this.hasCancellation = true;
        else known.main = record;
      }
    }
  }

  #addNote(note: NoteRecord): void {
    this.notes.push(note);
    const { name, value } = note.record;
    const failed = FAILURE_NOTE.exec(name)?.[1];
    if (failed !== undefined) this.#unfollowed.set(note, failed);
    const outer = INNER_NOTE.exec(name)?.[1];
    if (outer === undefined || typeof value !== "string") return;
    this.#outers.set(recordName(value), [outer, ...this.#outers.get(outer) ?? []]);
  }

  #addWork(name: string): void {
    for (const [note, failed] of this.#unfollowed) {
      if (this.#outers.get(name)?.includes(failed)) continue;
      note.nextWork = name;
      this.#unfollowed.delete(note);
    }
  }

  /** What is recorded under a name. */
  named(name: string): Recorded | undefined {
    return this.#byName.get(name);
  }

  /** All outcomes of a wait, or `undefined` while one is missing. */
  outcomesOf(wait: StepRecord): StepRecord[] | undefined {
    const outcomes = wait.type === "children"
      ? wait.jobs.map((_, at) => this.#outcomes.get(wait.index + 1 + at))
      : [this.#outcomes.get(wait.index + 1)];
    return outcomes.includes(undefined) ? undefined : outcomes as StepRecord[];
  }
}
