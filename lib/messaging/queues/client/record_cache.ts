import type { StepPage, StepRecord } from "../protocol/mod.ts";

/** Characters of the records that one consumer keeps, as JSON. */
const CACHE_CHARACTERS = 8 * 2 ** 20;

/** The first records of a job. */
interface Entry {
  /** One that contains an object is kept as text, since a handler may change the values it gets. */
  readonly records: (StepRecord | string)[];
  characters: number;
}

/** The records that a consumer has read, so that a long workflow's next run reads only new ones. */
export class RecordCache {
  /** By job, least recently used first. */
  readonly #entries = new Map<string, Entry>();
  #characters = 0;

  /** Returns all records of a job, and calls `fetch` for those that may have changed. */
  async read(
    id: string,
    fetch: (from: number) => Promise<StepPage>,
  ): Promise<StepRecord[]> {
    let entry = this.#remove(id) ?? { records: [], characters: 0 };
    let records = entry.records.map((each): StepRecord =>
      typeof each === "string" ? JSON.parse(each) : each
    );
    const last = records.pop();
    let page = await fetch(last?.index ?? 0);
    // A rerun has deleted it, and perhaps earlier ones.
    if (last !== undefined && JSON.stringify(page.records[0]) !== JSON.stringify(last)) {
      [entry, records, page] = [{ records: [], characters: 0 }, [], await fetch(0)];
    }
    records = records.concat(page.records);
    while (page.next !== null) records = records.concat((page = await fetch(page.next)).records);
    for (const record of records.slice(entry.records.length)) {
      // An outcome is missing before it, or a retry may clear its error.
      if (record.index !== entry.records.length || mayBeCleared(record)) break;
      const text = JSON.stringify(record);
      const hasObject = Object.values(record).some((each) => typeof each === "object" && each);
      entry.records.push(hasObject ? text : record);
      entry.characters += text.length;
    }
    this.#add(id, entry);
    return records;
  }

  #add(id: string, entry: Entry): void {
    if (entry.characters > CACHE_CHARACTERS || entry.characters === 0) return;
    this.#remove(id);
    this.#entries.set(id, entry);
    this.#characters += entry.characters;
    for (const oldest of this.#entries.keys()) {
      if (this.#characters <= CACHE_CHARACTERS) return;
      this.#remove(oldest);
    }
  }

  #remove(id: string): Entry | undefined {
    const entry = this.#entries.get(id);
    this.#entries.delete(id);
    this.#characters -= entry?.characters ?? 0;
    return entry;
  }
}

function mayBeCleared(record: StepRecord): boolean {
  return record.type !== "child" && "error" in record && !record.cleared;
}
