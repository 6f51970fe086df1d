import { assert, assertEquals, assertMatch, assertStringIncludes, assertThrows } from "@std/assert";
import { Ajv } from "ajv";
import {
  APPLICATION_FIELDS,
  checkSchedules,
  readApplication,
  servicesSchemaText,
} from "../../../../lib/hosting/apps/config/mod.ts";
import { HOOK_MS } from "../../../../lib/hosting/apps/mod.ts";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import {
  PROXY_IDLE_MS,
  RESPONSE_MS,
  SHUTDOWN_DELAY_MS,
} from "../../../../lib/hosting/web/limits.ts";
import {
  checkFields,
  type Field,
  type FieldTable,
  inFile,
  listFields,
  readServices,
} from "../../../../lib/hosting/workers/configuration/mod.ts";
import { generatedFiles } from "../../../../scripts/dev/fields.ts";
import { run } from "../../../support/cli_harness.ts";
import { readTree } from "../../../support/source_tree.ts";
import { randomObject } from "./random_files.ts";

const WEB = { command: "node server.js" };

const validate = new Ajv({ allowUnionTypes: true, strictTypes: false })
  .compile(JSON.parse(servicesSchemaText()));

function accepts(read: () => unknown): boolean {
  try {
    read();
    return true;
  } catch (error) {
    assert(
      error instanceof TypeError && !/undefined|not a function/.test(error.message),
      `${error}`,
    );
    return false;
  }
}

/** A table without the rules that JSON Schema cannot express. */
function typesOnly(table: FieldTable): FieldTable {
  const strip = ({ fault: _fault, fields, ...field }: Field): Field =>
    fields === undefined ? field : { ...field, fields: typesOnly(fields) };
  return Object.fromEntries(Object.entries(table).map(([name, field]) => [name, strip(field)]));
}

/** With `image`, a program needs no `command`. */
function withOptionalCommand(table: FieldTable): FieldTable {
  const programs = table["programs"]!;
  const { isRequired: _isRequired, ...command } = programs.fields!["command"]!;
  return { ...table, programs: { ...programs, fields: { ...programs.fields, command } } };
}

Deno.test("the schema accepts what the readers accept, and refuses what the table refuses", () => {
  const random = new SeededRandom(1);
  const types = typesOnly(APPLICATION_FIELDS);
  const counts = { read: 0, refused: 0 };
  for (let round = 0; round < 1_800; round++) {
    const file = randomObject(random, APPLICATION_FIELDS, 0.05) as object;
    const named = { name: "app", ...file };
    const isValid = validate(file);
    const shown = JSON.stringify(file);
    const table = "image" in file ? withOptionalCommand(types) : types;
    assertEquals(isValid, accepts(() => checkFields(table, named, inFile, true)), shown);
    const isRead = accepts(() => readApplication(named)) || accepts(() => readServices(file));
    assert(isValid || !isRead, shown);
    counts.read += Number(isRead);
    counts.refused += Number(!isValid);
  }
  assert(counts.read > 80 && counts.refused > 80, JSON.stringify(counts));
});

Deno.test("a file with a value that the reference does not list is refused", () => {
  const cases = [
    ...["groups", "env", "queues", "schedules"].map((field) => ({
      fields: { [field]: null },
      error: new RegExp(`: ${field} is null: expected .*; for the default, leave it out$`),
    })),
    ...[
      { web: { workers: null }, error: /web.workers is null: .*leave it out$/ },
      { web: { http: { port: 80, accessLog: null } }, error: /accessLog is null: .*leave it out$/ },
      { web: { command: null }, error: /web.command is null: (?!.*leave it out)/ },
      { web: { fenced: "no" }, error: /fenced is "no": expected true or false$/ },
      { web: { maxMemory: ["1M"] }, error: /maxMemory is \["1M"\]: expected a size/ },
      { web: { needsVolumes: true }, error: /needsVolumes is not a known field/ },
    ].map(({ web, error }) => ({ fields: { programs: { web: { ...WEB, ...web } } }, error })),
  ];
  for (const { fields, error } of cases) {
    const file = { name: "shop", programs: { web: WEB }, ...fields };
    assertMatch(String(assertThrows(() => readApplication(file), TypeError)), error);
    assert(!validate(file));
  }
});

Deno.test("$schema is accepted, and is not stored", () => {
  const file = { $schema: "./services.schema.json", programs: { web: WEB } };
  assertEquals(readServices(file), readServices({ programs: file.programs }));
  assertEquals("$schema" in readApplication({ name: "shop", ...file }), false);
});

Deno.test("an error names the entry at fault, and a field that needs an application", () => {
  const env = { DATABASE_URL: `postgres://${"x".repeat(60)}`, PORT: 3000 };
  assertThrows(() => readServices({ env, programs: { web: WEB } }), TypeError, 'check "PORT"');
  assertThrows(
    () => readServices({ programs: { web: { ...WEB, secrets: ["KEY"] } } }),
    TypeError,
    "programs.web.secrets is only for an application",
  );
});

Deno.test("every default is valid, and equals the one that other code applies", () => {
  const fields = new Map(listFields(APPLICATION_FIELDS).map(({ path, field }) => [path, field]));
  for (const [path, field] of fields) {
    for (const value of [field.default, ...Object.values(field.defaultFor ?? {})]) {
      if (value !== undefined) checkFields({ [path]: field }, { [path]: value }, inFile, true);
    }
  }
  assertEquals(fields.get("hookTimeoutMs")?.default, HOOK_MS);
  assertEquals(fields.get("programs.*.http.responseTimeoutMs")?.default, RESPONSE_MS);
  assertEquals(fields.get("programs.*.http.idleTimeoutMs")?.default, PROXY_IDLE_MS);
  const delay = fields.get("programs.*.http.shutdownDelayMs")?.whenAbsent;
  assertStringIncludes(String(delay), String(SHUTDOWN_DELAY_MS));
});

Deno.test("the reference page and the schema are current, and muster schema prints it", async () => {
  for (const [url, text] of generatedFiles()) {
    assertEquals(Deno.readTextFileSync(url), text, "Run: deno run -A scripts/dev/fields.ts");
  }
  const { code, out } = await run(["schema"]);
  assertEquals([code, out.trimEnd()], [0, servicesSchemaText().trimEnd()]);
});

Deno.test("every services.json in the manual and the templates is valid", async () => {
  const tree = readTree(new URL("../../../../", import.meta.url), [
    "README.md",
    "docs",
    "scripts/templates",
  ]);
  const examples = tree.flatMap(({ path, text }) => {
    const blocks = path.endsWith("/services.json")
      ? [text]
      : [...text.matchAll(/^ *```json.*\n([^]*?)^ *```$/gm)].map(([, block = ""]) => block);
    return blocks.filter((block) => /"(programs|command)":/.test(block))
      .map((block) => ({ path, given: JSON.parse(block) }));
  });
  assert(examples.length >= 12, `only ${examples.length} examples`);
  for (const { path, given } of examples) {
    const file = "command" in given ? { programs: { example: given } } : given;
    assert(validate(file), `${path}: ${JSON.stringify(validate.errors)}`);
    if ("name" in given) await checkSchedules(readApplication(file));
    else readServices(file);
  }
});
