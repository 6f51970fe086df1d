import { assert, assertEquals } from "@std/assert";
import { FRAME_BYTES } from "../../lib/core/mod.ts";
import { LOG_FIELD_CHARACTERS, LOG_LINES_PER_REPORT } from "../../lib/web/limits.ts";
import { AccessLog } from "../../lib/web/proxy/traffic.ts";

Deno.test("full access logs fit in one report, or the node would kill the proxy", () => {
  const long = "\\".repeat(LOG_FIELD_CHARACTERS);
  const logs = Array.from({ length: 3 }, () => new AccessLog());
  for (const log of logs) {
    for (let count = 0; count < LOG_LINES_PER_REPORT; count++) {
      log.add(() => ({ a: long, b: long }));
    }
  }
  const taken = logs.map((log) => log.take(logs.length));
  assert(JSON.stringify(taken).length < FRAME_BYTES);
  for (const lines of taken) {
    assertEquals(lines.pop(), `dropped=${LOG_LINES_PER_REPORT - lines.length}`);
  }
});
