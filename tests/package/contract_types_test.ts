import { assertEquals } from "@std/assert";
import ts from "typescript";
import { installedPackage } from "../support/npm_package.ts";

const TOP = new URL("../../", import.meta.url);

Deno.test("tsc finds mistakes against a contract, and says what the manual quotes", async () => {
  const cwd = await Deno.makeTempDir({ dir: await installedPackage() });
  const cases = await Deno.readTextFile(
    new URL("tests/messaging/contracts/compile_errors.ts", TOP),
  );
  const manual = await Deno.readTextFile(new URL("docs/contracts.md", TOP));
  const quoted = [...manual.matchAll(/^(cluster\.call.*)\n((?: {2}.*\n)+)/gm)];
  await Deno.writeTextFile(
    `${cwd}/cases.mts`,
    cases.replace("../../../lib/mod.ts", "@muster/muster"),
  );
  await Deno.writeTextFile(
    `${cwd}/quoted.mts`,
    `import { connect, defineContract, typeOnly } from "@muster/muster/client";
    const app = defineContract({ services: { greet: { body: typeOnly<{ name: string }>() } } });
    const cluster = app.bind(await connect());
    ${quoted.map(([, call]) => call).join("\n")}`,
  );
  const program = ts.createProgram([`${cwd}/cases.mts`, `${cwd}/quoted.mts`], {
    strict: true,
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.NodeNext,
    types: [],
    skipLibCheck: true,
  });
  const messages = ts.getPreEmitDiagnostics(program)
    .map(({ messageText }: ts.Diagnostic) => ts.flattenDiagnosticMessageText(messageText, "\n"));
  await Deno.remove(cwd, { recursive: true });
  assertEquals(quoted.length, 2);
  assertEquals(messages, quoted.map(([, , text = ""]) => text.trim().replace(/\s+/g, " ")));
});
