/** A header field, as Latin-1 strings. */
export interface Field {
  readonly name: string;
  readonly value: string;
}

/** The default of SETTINGS_HEADER_TABLE_SIZE, which neither of our tables exceeds. */
export const TABLE_BYTES = 4_096;
/** RFC 7541, appendix A. */
const STATIC_TABLE: readonly Field[] = `:authority :method=GET :method=POST :path=/
  :path=/index.html :scheme=http :scheme=https :status=200 :status=204 :status=206 :status=304
  :status=400 :status=404 :status=500 accept-charset accept-encoding=gzip, deflate accept-language
  accept-ranges accept access-control-allow-origin age allow authorization cache-control
  content-disposition content-encoding content-language content-length content-location
  content-range content-type cookie date etag expect expires from host if-match if-modified-since
  if-none-match if-range if-unmodified-since last-modified link location max-forwards
  proxy-authenticate proxy-authorization range referer refresh retry-after server set-cookie
  strict-transport-security transfer-encoding user-agent vary via www-authenticate`
  .split(/(?<!,)\s+/).map((entry) => {
    const [name = "", value = ""] = entry.split("=");
    return { name, value };
  });
/** The first index of each name there. Entries with the same name are adjacent. */
const STATIC_INDEXES: ReadonlyMap<string, number> = new Map(
  STATIC_TABLE.map(({ name }, at) => [name, at + 1] as const).reverse(),
);

/** The bytes that a field counts for in a table (section 4.1). */
export function entryBytes(name: string, value: string): number {
  return name.length + value.length + 32;
}

/** The static table and one direction's dynamic table, which has at most 128 entries. */
export class HpackTable {
  /** Oldest first. The newest has the first index after the static table. */
  readonly #entries: Field[] = [];
  #bytes = 0;
  #capacity = TABLE_BYTES;

  get capacity(): number {
    return this.#capacity;
  }

  get(index: number): Field | undefined {
    return index <= STATIC_TABLE.length
      ? STATIC_TABLE[index - 1]
      : this.#entries[STATIC_TABLE.length + this.#entries.length - index];
  }

  /** Returns the index of the field, or else the negated index of its name, or else 0. */
  find(name: string, value: string): number {
    let nameIndex = STATIC_INDEXES.get(name) ?? 0;
    for (let index = nameIndex; index > 0 && STATIC_TABLE[index - 1]?.name === name; index++) {
      if (STATIC_TABLE[index - 1]?.value === value) return index;
    }
    for (let at = this.#entries.length - 1; at >= 0; at--) {
      const entry = this.#entries[at] as Field;
      if (entry.name.length !== name.length || entry.name !== name) continue;
      const index = STATIC_TABLE.length + this.#entries.length - at;
      if (entry.value === value) return index;
      nameIndex ||= index;
    }
    return 0 - nameIndex;
  }

  add(field: Field): void {
    this.#entries.push(field);
    this.#bytes += entryBytes(field.name, field.value);
    this.#evict();
  }

  resize(capacity: number): void {
    this.#capacity = capacity;
    this.#evict();
  }

  #evict(): void {
    while (this.#bytes > this.#capacity) {
      const { name, value } = this.#entries.shift() as Field;
      this.#bytes -= entryBytes(name, value);
    }
  }
}
