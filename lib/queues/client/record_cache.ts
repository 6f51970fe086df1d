import type { StepPage, StepRecord } from "../protocol/mod.ts";

/** Characters of the records that one consumer keeps, as JSON. */
const CACHE_CHARACTERS = 8 * 2 ** 20;

/** The records that a consumer has read, so that a long workflow's next run reads only new ones. */
export class RecordCache {
  /** By job, least recently used first. As text, since a handler may change the values it gets. */
  readonly #texts = new Map<string, string>();
  #characters = 0;

  /** Returns all records of a job, and calls `fetch` for those that may have changed. */
  async read(id: string, fetch: (from: number) => Promise<StepPage>): Promise<StepRecord[]> {
    let records: StepRecord[] = JSON.parse(this.#remove(id) ?? "[]");
    const last = records.pop();
    let page = await fetch(last?.index ?? 0);
    // A rerun has deleted it, and perhaps earlier ones.
    if (last !== undefined && JSON.stringify(page.records[0]) !== JSON.stringify(last)) {
      [records, page] = [[], await fetch(0)];
    }
    records = records.concat(page.records);
    while (page.next !== null) records = records.concat((page = await fetch(page.next)).records);
    this.#add(id, JSON.stringify(finalRecords(records)));
    return records;
  }

  #add(id: string, text: string): void {
    if (text.length > CACHE_CHARACTERS) return;
    this.#remove(id);
    this.#texts.set(id, text);
    this.#characters += text.length;
    for (const oldest of this.#texts.keys()) {
      if (this.#characters <= CACHE_CHARACTERS) return;
      this.#remove(oldest);
    }
  }

  #remove(id: string): string | undefined {
    const text = this.#texts.get(id);
    this.#texts.delete(id);
    this.#characters -= text?.length ?? 0;
    return text;
  }
}

/** The records before the first missing outcome, and before any error that a retry may clear. */
function finalRecords(records: StepRecord[]): StepRecord[] {
  const end = records.findIndex((record, at) =>
    record.index !== at || (record.type !== "child" && "error" in record && !record.cleared)
  );
  return end < 0 ? records : records.slice(0, end);
}
