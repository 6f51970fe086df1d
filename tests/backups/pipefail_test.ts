import { assertEquals } from "@std/assert";
import { withPipefail } from "../../lib/backups/member/pipefail.ts";

Deno.test("only a pipeline whose early stage may fail harmlessly goes unchecked", () => {
  const isChecked = (script: string) => withPipefail(["sh", "-c", script]).note === undefined;
  const whole = [
    "pg_dump | sed 's/old_seq/new_seq/' | gzip",
    "pg_dump | grep -Ev 'a|b' | gzip -q",
    "pg_dump | grep -E 'a|b' > out || true",
    "ls | while read f; do cp $f out; done",
  ];
  const early = [
    "ls | grep -E 'a|b' | xargs -r cp -t out",
    "diff old new 2>&1 | gzip",
    "ls | sed 1q",
    "dump | grep -E 'a|b' -q",
    "dump | cmp - last",
    "ls | while read f; do cp $f out; break; done",
  ];
  assertEquals([...whole, ...early].filter(isChecked), whole);
});
