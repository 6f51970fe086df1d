import { assert, assertEquals, assertRejects } from "@std/assert";
import { describeFinding } from "../../../../lib/cli/commands/postgres/mod.ts";
import { surveyWith } from "../../../../lib/cli/commands/postgres/moving/survey.ts";

const SERVICE = {
  app: "shop-db",
  program: "db",
  port: 5432,
  user: "shop",
  extensions: ["vector"],
  settings: ["Work_Mem"],
};

function answer(fields: object): string {
  const empty = { major: 16, bytes: 8_000_000, relations: 0, extensions: [], findings: [] };
  return JSON.stringify({ ...empty, databases: ["a=b", "postgres"], ...fields });
}

function surveyOf(answers: Record<string, string>) {
  return surveyWith(SERVICE, (command) => Promise.resolve(answers[command[4]!]!));
}

Deno.test("a survey refuses only what the new server will not have", async () => {
  const settings = ["work_mem", "jit"].map((name) => ({
    kind: "alter-system",
    name,
    database: null,
  }));
  const unlogged = { kind: "unlogged", name: "public.cache", database: "a=b" } as const;
  const survey = await surveyOf({
    "postgres": answer({ findings: settings }),
    "a=b": answer({ extensions: ["vector", "postgis", "citext"], findings: [unlogged] }),
  });
  assertEquals(survey.refusals.map(({ name }) => name), ["jit", "postgis"]);
  assert(describeFinding(survey.refusals[1]!).startsWith("in the database a=b, the extension"));
  assertEquals(survey.warnings, [unlogged]);
  assertEquals(survey.extensions, ["citext", "postgis", "vector"]);
  assertEquals(survey.bytes, 16_000_000);
});

Deno.test("a survey's estimate grows with the data", async () => {
  const small = await surveyOf({ "postgres": answer({}), "a=b": answer({}) });
  const large = await surveyOf({ "postgres": answer({}), "a=b": answer({ bytes: 1e10 }) });
  assert(large.pauseMs > 10 * small.pauseMs);
});

Deno.test("a survey rejects an answer that is not its script's", async () => {
  const forged = answer({ findings: [{ kind: "constructor", name: "x", database: null }] });
  for (const postgres of ["", "null", forged, answer({ databases: Array(201).fill("x") })]) {
    await assertRejects(() => surveyOf({ postgres }), Error, "Cannot survey the data of shop-db");
  }
});
