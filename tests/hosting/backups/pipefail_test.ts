/**
 * Tests `withPipefail`, which makes a backup command like `pg_dump | gzip` fail if any stage does.
 * It must not break working scripts, in which a reader closes its pipe early or `grep` finds
 * nothing.
 */
import { assertEquals } from "@std/assert";
import { spawnSync } from "node:child_process";
import { withPipefail } from "../../../lib/hosting/backups/member/pipefail.ts";
import { randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";

Deno.test("pipefail is left off for scripts that may close a pipe early", () => {
  // A `note` tells the operator that the script runs without pipefail.
  const getsPipefail = (script: string) => withPipefail(["sh", "-c", script]).note === undefined;
  const readingToEnd = [
    "pg_dump | sed 's/old_seq/new_seq/' | gzip",
    "pg_dump | grep -E 'a|b' | gzip -q",
    "ls | while read f; do cp $f out; done",
  ];
  const closingEarly = [
    "ls | sed 1q",
    "dump | grep -E 'a|b' -q",
    "dump | cmp - last",
    "ls | while read f; do cp $f out; break; done",
  ];
  assertEquals([...readingToEnd, ...closingEarly].filter(getsPipefail), readingToEnd);
});

Deno.test("status 1 from grep or diff does not fail a pipeline, but a real failure does", () => {
  const run = ([shell, ...args]: readonly string[]) => {
    const { status, stdout } = spawnSync(shell!, args, { encoding: "utf8" });
    return { status, stdout };
  };
  const harmless = [
    "echo a | grep -E 'b|c' | wc -l",
    "echo a | grep -v a 2>&1 | cat",
    "echo a | diff - /dev/null | wc -l",
    "if grep a /dev/null | cat; then echo yes; fi",
    "{ echo a | grep b || echo none; }",
    "count=$(echo a | grep b | wc -l) && echo $count",
  ];
  // `withPipefail` rewrites the calls of grep and diff, and could misread this syntax. Each script
  // must behave as it did before.
  const unusual = [
    `echo 'a; grep b | c' "d\\"; grep e | f" \\; grep g | cat`,
    "echo a | LC_ALL=C grep x | cat && echo dump; echo done",
    "echo /dev/null | xargs grep x | cat && echo dump; echo done",
    'n="$(echo a | grep x | wc -l)" && echo dump; echo done',
    "echo a | grep $(echo x | cat)",
    "echo a | grep $(echo x) | cat && echo dump",
    "echo a | grep x | cat && echo dump; echo done # nightly",
    "echo a | grep x # a | b",
    "set -o pipefail; echo a | grep x | cat",
    "case diff in full | diff | incr) echo y;; esac",
    `echo "$(echo "a; grep x | b")" | cat`,
    "cat <<END | cat\ngrep a | b\nEND",
  ].map((script) => ["bash", "-c", script]);
  for (const words of unusual) assertEquals(run(withPipefail(words).words), run(words), words[2]);
  const random = new SeededRandom(1);
  const pick = () => harmless[randomBelow(random, harmless.length)];
  for (const first of harmless) {
    const script = `${first} && ${pick()}; ${pick()}`;
    assertEquals(run(withPipefail(["sh", "-c", script]).words), run(["sh", "-c", script]), script);
    for (const broken of ["false | grep -v a | cat", "grep a /no/such | cat"]) {
      assertEquals(run(withPipefail(["sh", "-c", `${script}; ${broken}; :`]).words).status, 1);
    }
  }
});
