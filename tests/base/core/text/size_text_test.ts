import { assertEquals } from "@std/assert";
import { programsOf, readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { parseSize } from "../../../../lib/base/core/text/size_text.ts";

Deno.test("every spelling of a unit is the same power of 1,024", () => {
  for (const [index, letter] of [..."KMGT"].entries()) {
    for (const unit of [letter, `${letter}B`, `${letter}i`, `${letter}iB`, ` ${letter}iB`]) {
      for (const text of [`1.5${unit}`, `1.5${unit.toLowerCase()}`]) {
        assertEquals(parseSize(text), 1.5 * 1_024 ** (index + 1), text);
      }
    }
  }
  assertEquals(["0", "12", "12B"].map(parseSize), [0, 12, 12]);
  for (const text of ["", "G", "-1G", "1,5G", "1iB", "1e3", "1G\n", "1 ", "1P"]) {
    assertEquals(parseSize(text), undefined, text);
  }
});

Deno.test("a release holds maxMemory as bytes, unless its unit is plain", () => {
  const sizes = [["1GiB", 2 ** 30], ["1024 MB", 2 ** 30], ["1gb", "1gb"], [2 ** 30, 2 ** 30]];
  for (const [maxMemory, sent] of sizes) {
    const application = readApplication({
      name: "a",
      programs: { b: { command: "b", maxMemory } },
    });
    assertEquals(application.programs["b"]?.["maxMemory"], sent);
    assertEquals(programsOf(application)[0]?.plan.supervision.maxMemoryBytes, 2 ** 30);
  }
});
