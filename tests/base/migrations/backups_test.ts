import { assertEquals } from "@std/assert";
import { sizeToRestore, upgradeSnapshotTags } from "../../../lib/base/migrations/backups/mod.ts";

Deno.test("a snapshot that was not checked vouches only for its live release", () => {
  const tags = ["files=a", "kept=a", "kept=b"];
  assertEquals(upgradeSnapshotTags(tags), ["files=a", "kept=a", "unverified=b"]);
  assertEquals(upgradeSnapshotTags([...tags, "checked=1"]), [...tags, "checked=1"]);
});

Deno.test("a snapshot is measured only if its recorded size does not fit", async () => {
  const sizes = [
    { recorded: 10, measured: 3, expected: 10 },
    { recorded: 11, measured: 3, expected: 3 },
    { recorded: 11, measured: 99, expected: 11 },
  ];
  for (const { recorded, measured, expected } of sizes) {
    assertEquals(await sizeToRestore(recorded, 10, () => Promise.resolve(measured)), expected);
  }
});
