import { assertEquals } from "@std/assert";
import { withPipefail } from "../../lib/backups/member/pipefail.ts";

Deno.test("only a command that may close a pipe early goes unchecked", () => {
  const isChecked = (script: string) => withPipefail(["sh", "-c", script]).note === undefined;
  const whole = [
    "pg_dump | sed 's/old_seq/new_seq/' | gzip",
    "pg_dump | grep -E 'a|b' | gzip -q",
    "ls | while read f; do cp $f out; done",
  ];
  const early = [
    "ls | sed 1q",
    "dump | grep -E 'a|b' -q",
    "dump | cmp - last",
    "ls | while read f; do cp $f out; break; done",
  ];
  assertEquals([...whole, ...early].filter(isChecked), whole);
});
