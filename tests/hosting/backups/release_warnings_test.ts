import { assertEquals } from "@std/assert";
import type { AppRecord } from "../../../lib/hosting/apps/mod.ts";
import { releaseWarnings } from "../../../lib/hosting/backups/master/reading.ts";

const CASES = [
  { from: 1, application: { programs: { web: {} } }, skipped: undefined },
  { from: 2, application: { migrate: ["./migrate"], programs: {} }, skipped: undefined },
  { from: 1, application: { migrate: ["./migrate"], programs: {} }, skipped: "migrate" },
  { from: 1, application: { programs: { web: {}, schema: { once: true } } }, skipped: "schema" },
];

Deno.test("a restore from another release warns only of the migrations that there are", () => {
  for (const { from, application, skipped } of CASES) {
    const record = { live: { release: 2 }, releases: [{ number: 2, application }], rollouts: [] };
    assertEquals(
      releaseWarnings({ tags: [`release=${from}`] }, record as unknown as AppRecord),
      skipped ? [`The backup is from release 1, and 2 is live: ${skipped} has not run`] : [],
    );
  }
});
