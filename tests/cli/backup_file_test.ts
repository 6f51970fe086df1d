import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { crc32 } from "node:zlib";
import { BackupReader } from "../../lib/cluster/state/backup_file/mod.ts";
import { ClusterError } from "../../lib/base/core/mod.ts";

const CHUNKS = [{ keys: ["a"] }, { keys: ["b"] }, { keys: ["c"] }];
type Line = Record<string, unknown>;

/** A whole backup, line by line. */
function whole(): Line[] {
  const parts = CHUNKS.map((chunk, part) => ({
    part,
    checksum: crc32(JSON.stringify(chunk)),
    chunk,
  }));
  const checksum = CHUNKS.reduce((sum, chunk) => crc32(JSON.stringify(chunk), sum), 0);
  return [{ type: "muster-backup", format: 1 }, ...parts, {
    type: "end",
    parts: parts.length,
    checksum,
  }];
}

function readBackup(lines: readonly Line[]) {
  const reader = new BackupReader();
  const chunks = lines.flatMap((line) => reader.read(JSON.stringify(line)) ?? []);
  return { about: reader.finish(), chunks };
}

Deno.test("a backup is read as it was written", () => {
  const { about, chunks } = readBackup(whole());
  assertEquals([about["format"], chunks], [1, CHUNKS]);
});

Deno.test("a damaged backup is rejected with the reason", () => {
  const swap = (lines: Line[]) => [lines[0], lines[2], lines[1], ...lines.slice(3)] as Line[];
  const change = (at: number, fields: Line) => (lines: Line[]) =>
    lines.map((line, each) => each === at ? { ...line, ...fields } : line);
  const table: [harm: (lines: Line[]) => Line[], said: string][] = [
    [(lines) => lines.slice(1), "it has no backup header"],
    [change(0, { format: 3 }), "its format is 3"],
    [(lines) => [...lines, ...lines], "it continues after its end"],
    [(lines) => lines.slice(0, -1), "it is truncated"],
    [(lines) => lines.toSpliced(3, 1), "it is truncated"],
    [swap, "part 0 is corrupt"],
    [change(2, { chunk: { keys: ["x"] } }), "part 1 is corrupt"],
    [change(3, { checksum: 1 }), "part 2 is corrupt"],
    [change(3, { part: 9 }), "part 2 is corrupt"],
    [change(4, { checksum: 1 }), "it is corrupt"],
    [(lines) => lines.toSpliced(2, 1, [] as never), "line 3 is not a JSON object"],
  ];
  for (const [harm, said] of table) {
    const error = assertThrows(() => readBackup(harm(whole())), ClusterError);
    assertStringIncludes(error.message, said);
    assertEquals(error.code, "BAD_MESSAGE");
  }
});
