import { assertEquals } from "@std/assert";
import { failedFiles } from "../../scripts/dev/mutate/tree_copy.ts";

const REPORT = `<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="deno test" tests="4" failures="2" errors="1" time="0.063">
    <testsuite name="./tests/a_test.ts" tests="2" disabled="0" errors="0" failures="2">
    </testsuite>
    <testsuite name="./tests/b_test.ts" tests="1" disabled="0" errors="0" failures="0">
    </testsuite>
    <testsuite name="./tests/c_test.ts" tests="1" disabled="0" errors="1" failures="0">
    </testsuite>
</testsuites>`;

Deno.test("files whose tests failed, or broke off, are read from the report of a run", () => {
  assertEquals(failedFiles(REPORT), ["tests/a_test.ts", "tests/c_test.ts"]);
  assertEquals(failedFiles(""), []);
});
