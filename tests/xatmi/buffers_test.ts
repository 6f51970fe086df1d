import { assertEquals } from "@std/assert";
import { testWith } from "../clients/conformance.ts";
import { CLIENTS } from "../clients/language.ts";
import { outputOf } from "../support/npm_package.ts";
import { FIELD_TABLES, PROGRAMS, STRICT } from "./programs.ts";

testWith(["cc", "cJSON"], "XATMI buffers agree with a model, and refuse misuse", async (cwd) => {
  const source = `${CLIENTS}c/xatmi`;
  const files = [...Deno.readDirSync(source)].map(({ name }) => name)
    .filter((name) => /^(buffer|error|field_\w+|json|mapping)\.c$/.test(name))
    .map((name) => `${source}/${name}`);
  const flags = [...STRICT.split(" "), `-I${source}/include`, "-pthread", "-obuffers"];
  await outputOf(["cc", ...flags, `${PROGRAMS}/buffers.c`, ...files, "-lcjson"], cwd);
  for (const seed of ["1", "2"]) {
    assertEquals(await outputOf(["./buffers", seed], cwd, FIELD_TABLES), "ok");
  }
});
