import { assertEquals } from "@std/assert";
import {
  scriptsRevisionIn,
  upgradedAgentFormat,
  upgradedProgram,
} from "../../../lib/base/migrations/releases/mod.ts";
import { withVersionMarks } from "../../../lib/base/previous_release/mod.ts";
import {
  type Application,
  asWritten,
  programsOf,
  readApplication,
} from "../../../lib/hosting/apps/config/mod.ts";

Deno.test("a stored program loses its marks and its undocumented values", () => {
  const nulls = { workers: null, protocol: null, env: null, on: null, secrets: null };
  const kept = { fenced: false, env: {}, http: { accessLog: false }, needsIsolation: true };
  const cases = [
    { stored: { ...nulls, fenced: "no", needsSeed: true }, upgraded: {} },
    { stored: { http: { port: 80, accessLog: null } }, upgraded: { http: { port: 80 } } },
    { stored: { maxMemory: [["1M"]] }, upgraded: { maxMemory: "1M" } },
    { stored: { maxMemory: 1_048_575.5 }, upgraded: { maxMemory: 1_048_576 } },
    { stored: { maxMemory: ["1M", "2M"] }, upgraded: { maxMemory: ["1M", "2M"] } },
    { stored: kept, upgraded: kept },
  ];
  for (const { stored, upgraded } of cases) assertEquals(upgradedProgram(stored), upgraded);
});

Deno.test("a stored release with such values runs like the file without them", () => {
  const web = { command: "serve", http: { port: 80 } };
  const application = readApplication({ name: "shop", env: { A: "1" }, programs: { web } });
  const old = { ...web, workers: null, fenced: 1, needsTopLevelEnv: true };
  const stored: Application = { ...application, programs: { web: old } };
  assertEquals(asWritten(stored), application);
  assertEquals(programsOf(stored), programsOf(application));
});

Deno.test("every mark that is written for the previous release is removed again", () => {
  const fields = ["env", "secrets", "uses", "names", "environmentOf", "image", "runtime", "users"];
  const application = {
    ...Object.fromEntries([...fields, "standby", "project"].map((field) => [field, true])),
    volumes: { data: { seed: "data" } },
    programs: { web: {} },
  };
  const marked = withVersionMarks(application);
  assertEquals(Object.keys(marked.programs.web).length, 12);
  assertEquals(asWritten(marked), application);
});

Deno.test("a member's saved state keeps its base format, and an unknown one stays unknown", () => {
  assertEquals([1, 3, 5, 9, 11].map(upgradedAgentFormat), [1, 1, 1, 1, 1]);
  assertEquals([2, 4, 6, 10, 12].map(upgradedAgentFormat), [2, 2, 2, 2, 2]);
  assertEquals([7, 13, "3", undefined].map(upgradedAgentFormat), [7, 13, "3", undefined]);
});

Deno.test("a database without the variable has the scripts that its message names", () => {
  const messages = ["muster postgres 0.6.0", "muster postgres 0.7.0, scripts 3", "fix, scripts 3"];
  assertEquals(messages.map(scriptsRevisionIn), [1, 3, undefined]);
});
