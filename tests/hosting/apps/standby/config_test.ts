import { assertThrows } from "@std/assert";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";

const FILE = { name: "wiki", volumes: { db: { path: "db" } }, programs: { web: { command: "a" } } };

Deno.test("a standby that is misplaced or has nothing to copy is explained", () => {
  const rows = [
    { volumes: { db: { path: "db", standby: true } }, error: "db.standby belongs at the top" },
    { programs: { web: { command: "a", standby: true } }, error: "web.standby belongs at the top" },
    { standby: "true", error: "true, false, or an object" },
    { standby: { afterMs: 30 }, error: "in milliseconds" },
    { standby: true, volumes: { db: { path: "db", perMember: true } }, error: "copies volumes" },
  ];
  for (const { error, ...fields } of rows) {
    assertThrows(() => readApplication({ ...FILE, ...fields }), TypeError, error);
  }
});
