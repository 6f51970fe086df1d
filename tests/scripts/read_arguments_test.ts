import { assertEquals } from "@std/assert";
import { readArguments } from "../../scripts/dev/read_arguments.ts";

const KNOWN = { boolean: ["all"], string: ["output"], default: { output: "dist" } };

Deno.test("the flags of a script are read by name", () => {
  assertEquals(readArguments([], KNOWN), { all: false, output: "dist" });
  assertEquals(readArguments(["--output", "there", "--all"], KNOWN), {
    ...{ all: true, output: "there" },
  });
});

Deno.test("the first argument that a script does not know is named", () => {
  const cases = [["--al", "--outptu", "x"], ["--all", "--al=1"], ["dist"], ["--", "dist"]];
  const found = cases.map((args) => readArguments(args, KNOWN));
  const of = (arg: string) => `Unknown argument ${arg} (--help lists what there is)`;
  assertEquals(found, [of("--al"), of("--al=1"), of("dist"), of("dist")]);
});
