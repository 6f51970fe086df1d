/** Which files count as a database's. `compare_slow_test.ts` has the other states. */
import { assertEquals } from "@std/assert";
import {
  differences,
  type Entry,
  SIGNS,
} from "../../../../lib/hosting/apps/compare/differences.ts";

/** A listing of files, each with its size. */
async function* listing(files: Record<string, number>): AsyncGenerator<Entry, void> {
  const entries = Object.keys(files).sort()
    .map((name) => ({ kind: "f", bytes: files[name]!, time: "0", path: `./${name}` }));
  const signs = entries.filter(({ path }) => new RegExp(`^(${SIGNS})$`).test(path));
  yield* signs.map((entry) => ({ ...entry, kind: "sign" }));
  yield* entries;
}

async function statesOf(copy: Record<string, number>, live: typeof copy): Promise<string[]> {
  const found = await Array.fromAsync(differences(listing(copy), listing(live), []));
  return found.map(({ state, path }) => `${state} ${path}`);
}

Deno.test("a database's file is not offered as another version, since no fetch would bring it", async () => {
  assertEquals(
    await statesOf({ "app.db": 1, "notes": 1 }, { "app.db": 2, "app.db-wal": 1, "notes": 2 }),
    ["database ./app.db", "differs ./notes"],
  );
});

Deno.test("an old Git ref or DuckDB log, which would undo later writes, is not missing", async () => {
  assertEquals(
    await statesOf(
      { "a.duckdb": 1, "a.duckdb.wal": 1, "a.git/refs/heads/main": 1, "upload": 1 },
      { "a.duckdb": 1, "a.git/packed-refs": 1 },
    ),
    ["database ./a.duckdb.wal", "database ./a.git/refs/heads/main", "missing ./upload"],
  );
});

Deno.test("the first file of a copy is not put beside the volume's write-ahead log", async () => {
  assertEquals(await statesOf({ "app.db": 1 }, { "app.db-wal": 1 }), ["database ./app.db"]);
});
