/** A property test of the parser that guesses which script files a shell command runs. */
import { assertEquals } from "@std/assert";
import fc from "fast-check";
import { filesOfCommand } from "../../../../lib/base/io/processes/invoked_files.ts";

Deno.test("a quoted script is found whatever its name, and whatever text follows", () => {
  const unit = fc.constantFrom(...'a é;&|()#"$\\\n', "sh -c ");
  const rest = fc.string({ unit: fc.oneof(unit, fc.constant("'")) });
  const property = fc.property(fc.string({ unit }), rest, (name, rest) => {
    const [first] = filesOfCommand(["sh", "-ec", `cd b; exec bash -e '${name}'; ${rest}`], "/a");
    assertEquals(first, { name, cwd: "/a/b", by: "shell" });
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});
