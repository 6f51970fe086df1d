import { assertEquals, assertThrows } from "@std/assert";
import { EncodedJson, type Json, plainJson, type Store } from "../../../../lib/base/core/mod.ts";

/** An entry as consensus hands it to a store. */
export function entry(index: number, term = 1, data: Json = `command ${index}`): StoredEntry {
  return { index, term, type: "command", data };
}

/** Several consecutive entries. */
export function entries(first: number, last: number, term = 1): StoredEntry[] {
  return Array.from({ length: last - first + 1 }, (_, at) => entry(first + at, term));
}

/** What a snapshot stands for. */
export function metaOf(index: number, term = 1): Json & { index: number } {
  return { index, term, config: { voters: ["a"], learners: [] } };
}

/** Registers what every store owes a running node, whether or not it outlives the process. */
export function testStore(kind: string, open: () => { store: Store; end(): void }): void {
  const test = (name: string, check: (store: Store) => void) =>
    Deno.test(`${kind}: ${name}`, () => {
      const { store, end } = open();
      try {
        check(store);
      } finally {
        store.close();
        end();
      }
    });

  test("a new store has nothing", (store) => {
    assertEquals(store.identity(), undefined);
    assertEquals(store.load(), undefined);
    assertEquals(store.latestSnapshot(), undefined);
  });

  test("blobs come back exactly, until they are replaced or deleted", ({ blobs }) => {
    assertEquals([[...blobs.ids()], blobs.get(1), blobs.checksum(1)], [[], undefined, undefined]);
    const texts = ["", "007", "a\0b", "\ud800", '\ufeff"é😀"'];
    const ids = [1, 2, 3, 2 ** 31, 2 ** 52];
    blobs.put([[1, "replaced"]]);
    const checksum = blobs.checksum(1);
    blobs.put(ids.map((id, at) => [id, texts[at]!]));
    assertEquals([ids.map((id) => blobs.get(id)), blobs.checksum(1) === checksum], [texts, false]);
    assertEquals([blobs.delete([1]), blobs.get(1), [...blobs.ids()]], [1, undefined, ids.slice(1)]);
  });

  test("many blobs are stored at once, also if one of them replaces another", ({ blobs }) => {
    const texts = Array.from({ length: 100 }, (_, at) => at % 7 === 0 ? `\0${at}` : `${at}`);
    blobs.put([[40, "replaced"]]);
    blobs.put(texts.map((text, at) => [at + 1, text]));
    assertEquals(texts.map((_, at) => blobs.get(at + 1)), texts);
  });

  test("a carried blob is stored as its text, alone and among many", ({ blobs }) => {
    const text = JSON.stringify({ note: "é東😀\0\ud800" });
    const asBytes = () => EncodedJson.fromUtf8(new TextEncoder().encode(text), 1)!;
    const ids = Array.from({ length: 33 }, (_, at) => at + 1);
    const stored = () => ids.map((id) => [blobs.get(id), blobs.checksum(id)]);
    blobs.put(ids.map((id) => [id, text]));
    const expected = stored();
    for (const form of [asBytes, () => new EncodedJson(text)]) {
      for (const id of ids) blobs.delete([id]);
      blobs.put(ids.map((id) => [id, form()]));
      assertEquals(stored(), expected);
      blobs.put([[1, "replaced"]]);
      blobs.put(ids.map((id) => [id, form()]));
      assertEquals(stored(), expected);
    }
  });

  test("what is loaded is what was persisted: the vote, the snapshot and the entries", (store) => {
    store.persist({ vote: { term: 3, votedFor: "b" }, snapshot: metaOf(0) });
    store.persist({ entries: entries(1, 2) });
    const { term, votedFor, snapshot, entries: kept } = store.load() ?? {};
    const written = [3, "b", metaOf(0), entries(1, 2)];
    assertEquals(
      [term, votedFor, snapshot, kept],
      store.isDurable ? written : Array(4).fill(undefined),
    );
  });

  test("carried values are loaded as the values that they stand for", (store) => {
    const text = JSON.stringify({ note: "é東😀\0" });
    const forms = [new EncodedJson(text), EncodedJson.fromUtf8(new TextEncoder().encode(text), 1)];
    const data = { é: forms } as unknown as Json;
    const plain = { é: [JSON.parse(text), JSON.parse(text)] };
    store.persist({ vote: { term: 1, votedFor: "a" }, snapshot: metaOf(0) });
    store.persist({ entries: [entry(1, 1, data)] });
    assertEquals(store.load()?.entries, store.isDurable ? [entry(1, 1, plain)] : undefined);
    store.saveChunks(1, 0, [data]);
    store.compact(1, metaOf(1));
    assertEquals(plainJson([...store.latestSnapshot()?.chunks ?? []]), [plain]);
  });

  test("the commit index is loaded with the log, also from a snapshot", (store) => {
    const commit = () => store.load()?.commit;
    const kept = (index: number) => store.isDurable ? index : undefined;
    store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 9) });
    assertEquals("commit" in (store.load() ?? {}), false, "nobody has noted any");
    store.noteCommit(7);
    assertEquals(commit(), kept(7));
    store.saveChunks(20, 0, ["state"]);
    store.install(metaOf(20));
    assertEquals(commit(), kept(20));
  });

  test("a snapshot may be there before anybody has voted", (store) => {
    store.saveChunks(4, 0, ["state"]);
    store.install(metaOf(4));
    const { term, votedFor, snapshot, entries: kept } = store.load() ?? {};
    const written = [0, null, metaOf(4), []];
    assertEquals(
      [term, votedFor, snapshot, kept],
      store.isDurable ? written : Array(4).fill(undefined),
    );
  });

  test("entries that are taken away are gone, be there fewer in their place, or none", (store) => {
    const indexes = () => {
      const read = (store.load()?.entries ?? []) as unknown as StoredEntry[];
      return read.map(({ index, term }) => `${index}:${term}`);
    };
    const kept = (...those: string[]) => store.isDurable ? those : [];
    store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 5) });
    assertEquals(indexes(), kept("1:1", "2:1", "3:1", "4:1", "5:1"));
    store.persist({ truncateFrom: 3, entries: entries(3, 3, 2) });
    assertEquals(indexes(), kept("1:1", "2:1", "3:2"));
    store.persist({ truncateFrom: 2 });
    assertEquals(indexes(), kept("1:1"));
  });

  test("a saved state counts only when its index is named", (store) => {
    store.persist({
      vote: { term: 1, votedFor: "a" },
      snapshot: metaOf(0),
      entries: entries(1, 5),
    });
    store.saveChunks(4, 0, ["one", { two: 2 }]);
    assertEquals(store.latestSnapshot(), undefined);
    store.compact(3, metaOf(4));
    const latest = store.latestSnapshot();
    assertEquals(latest?.meta, metaOf(4));
    assertEquals([...latest?.chunks ?? []], ["one", { two: 2 }]);
  });

  test("a state may come in many parts, among which other things are stored", (store) => {
    store.persist({ vote: { term: 1, votedFor: "a" }, snapshot: metaOf(0) });
    store.saveChunks(4, 0, ["one"]);
    store.persist({ entries: entries(1, 5) });
    store.saveChunks(4, 1, ["two", "three"]);
    store.persist({ entries: entries(6, 7) });
    store.saveChunks(4, 3, ["four"]);
    assertEquals(store.latestSnapshot(), undefined);
    store.compact(4, metaOf(4));
    assertEquals([...store.latestSnapshot()?.chunks ?? []], ["one", "two", "three", "four"]);
  });

  test("chunk 0 restarts a snapshot, and deletes another that was never adopted", (store) => {
    store.saveChunks(4, 0, ["adopted"]);
    store.install(metaOf(4));
    store.saveChunks(6, 0, ["abandoned", "in the middle"]);
    store.saveChunks(8, 0, ["begun", "again"]);
    store.saveChunks(8, 0, ["new"]);
    assertEquals([...store.latestSnapshot()?.chunks ?? []], ["adopted"]);
    store.compact(8, metaOf(8));
    assertEquals([...store.latestSnapshot()?.chunks ?? []], ["new"]);
  });

  test("what never was adopted cannot be, once another state has begun", (store) => {
    store.saveChunks(4, 0, ["abandoned"]);
    store.saveChunks(6, 0, ["new"]);
    if (store.isDurable) assertThrows(() => store.compact(4, metaOf(4)), Error, "index 4");
    else store.compact(4, metaOf(4));
    assertEquals(store.latestSnapshot(), undefined);
  });

  test("an installed snapshot takes the place of the one before", (store) => {
    store.saveChunks(4, 0, ["old"]);
    store.install(metaOf(4));
    store.saveChunks(9, 0, ["new", "newer"]);
    assertEquals([...store.latestSnapshot()?.chunks ?? []], ["old"]);
    store.install(metaOf(9, 2));
    assertEquals(store.latestSnapshot()?.meta, metaOf(9, 2));
    assertEquals([...store.latestSnapshot()?.chunks ?? []], ["new", "newer"]);
  });

  test("whoever reads a snapshot reads it to its end, whatever comes after", (store) => {
    store.saveChunks(4, 0, ["a", "b", "c"]);
    store.install(metaOf(4));
    const read: Json[] = [];
    for (const chunk of store.latestSnapshot()?.chunks ?? []) {
      read.push(chunk);
      if (read.length > 1) continue;
      store.saveChunks(9, 0, ["later"]);
      store.compact(9, metaOf(9));
    }
    assertEquals(read, ["a", "b", "c"]);
    assertEquals([...store.latestSnapshot()?.chunks ?? []], ["later"]);
  });

  test("a state that was never saved cannot be adopted", (store) => {
    store.saveChunks(4, 0, ["a"]);
    if (store.isDurable) assertThrows(() => store.compact(5, metaOf(5)), Error, "index 5");
    else store.compact(5, metaOf(5));
    assertEquals(store.latestSnapshot(), undefined);
  });

  test("only a new cluster's initial snapshot may have no chunks", (store) => {
    store.install(metaOf(0));
    store.persist({ vote: { term: 1, votedFor: "a" }, entries: entries(1, 1) });
    if (store.isDurable) assertThrows(() => store.compact(1, metaOf(1)), Error, "index 1");
  });
}

/** An entry as consensus writes it: to a store it is a number and something. */
export interface StoredEntry {
  [field: string]: Json;
  index: number;
}
