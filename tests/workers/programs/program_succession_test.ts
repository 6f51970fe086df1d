import { assertEquals } from "@std/assert";
import { readServices } from "../../../lib/workers/configuration/mod.ts";
import { changesBetween } from "../../../lib/workers/programs/program_succession.ts";
import { ProgramMachine } from "./program_machine.ts";

const BEFORE = {
  db: { command: ["db"] },
  greet: { command: ["greet"], after: ["db"], env: { A: "1", B: "2" }, workers: 2 },
};

Deno.test("a reload applies only what has changed in the file", () => {
  const { db, greet } = BEFORE;
  const nothing = { added: [], replaced: [], scaled: [], removed: [] };
  const table: [what: string, programs: object, changes: object][] = [
    ["nothing", BEFORE, {}],
    ["the order of what it says", { greet: { ...greet, env: { B: "2", A: "1" } }, db }, {}],
    ["a default that is said", { db: { ...db, services: ["db"], queue: 256 }, greet }, {}],
    ["what it comes after", { db, greet: { ...greet, after: [] } }, {}],
    ["another program", { ...BEFORE, more: { command: ["more"] } }, { added: ["more"] }],
    ["a program less", { db }, { removed: ["greet"] }],
    ["its workers", { db, greet: { ...greet, workers: "1..2" } }, { scaled: ["greet"] }],
    ["its command", { db, greet: { ...greet, command: ["hi"] } }, { replaced: ["greet"] }],
    ["its environment", { db, greet: { ...greet, env: {} } }, { replaced: ["greet"] }],
    [
      "its services, and its workers",
      { db, greet: { ...greet, services: ["greet", "bye"], workers: 1 } },
      { replaced: ["greet"] },
    ],
    ["a queue", { db: { ...db, queue: 1 }, greet }, { replaced: ["db"] }],
  ];
  for (const [what, programs, expected] of table) {
    const changes = changesBetween(
      readServices({ programs: BEFORE }),
      readServices({ programs }),
    );
    const names = Object.fromEntries(
      Object.entries(changes).map(([change, found]) => [
        change,
        found.map((each: string | { name: string }) => typeof each === "string" ? each : each.name),
      ]),
    );
    assertEquals(names, { ...nothing, ...expected }, what);
  }
});

Deno.test("a new configuration whose daemon fails says that it is down", async () => {
  const machine = new ProgramMachine();
  await machine.run("web", { command: ["daemon"], protocol: "none" });
  const outcome = await machine.done(
    machine.become({ web: { command: ["weak"], protocol: "none" } }),
  );
  assertEquals(String(outcome).includes('"web" is down'), true, String(outcome));
});
