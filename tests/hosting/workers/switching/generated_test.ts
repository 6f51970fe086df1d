import { assertEquals } from "@std/assert";
import { listFields, PROGRAM_FIELDS } from "../../../../lib/hosting/workers/configuration/mod.ts";
import { checkSeeds } from "./exploration.ts";
import { FIELD_CHANGES } from "./generated_files.ts";

Deno.test("switches between generated files keep their guarantees", () => checkSeeds(1, 3, 3));

Deno.test("the generated files vary every field of a program, or say why not", () => {
  const fields = listFields(PROGRAM_FIELDS).map(({ path }) => path)
    .filter((path) => /^(?:http\.)?\w+$/.test(path));
  assertEquals(Object.keys(FIELD_CHANGES).toSorted(), fields.toSorted());
});
