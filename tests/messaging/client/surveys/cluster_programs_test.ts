import { assertEquals, assertThrows } from "@std/assert";
import {
  type ClusterPrograms,
  type MemberProgram,
  programsNamed,
  programsOfGroup,
} from "../../../../lib/messaging/client/surveys/mod.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";

const [ADA, BOB] = ["ada", "bob"].map((name) => ({ id: name, name }));

function program(
  member: typeof ADA,
  name: string,
  services: string[],
  group: string | null = null,
) {
  return { member, program: name, services, group, workers: [] } as unknown as MemberProgram;
}

const FOUND: ClusterPrograms = {
  programs: [
    program(ADA, "greeter", ["greet"]),
    program(BOB, "greeter", ["greet"]),
    program(ADA, "bill", ["bill"], "money"),
    program(ADA, "pay", ["pay"], "money"),
    program(BOB, "pay", ["pay"], "money"),
  ],
  silent: [],
};

function refusal(look: () => unknown): string {
  return assertThrows(look, ClusterError).message;
}

Deno.test("a program is found wherever it runs, and a wrong name says what was meant", () => {
  assertEquals(programsNamed(FOUND, "greeter", undefined).map(({ member }) => member), [ADA, BOB]);
  const named = (name: string, node?: string, found = FOUND) =>
    refusal(() => programsNamed(found, name, node));
  assertEquals(named("greet"), 'No member runs a program "greet": it is a service of "greeter"');
  assertEquals(named("greter"), 'No member runs a program "greter": did you mean "greeter"?');
  assertEquals(named("x", "ada"), 'ada runs no program "x": there are greeter, bill, pay');
  const error = new ClusterError("TIMEOUT", "slow");
  const silent = {
    programs: [],
    silent: [{ member: BOB as typeof ADA, error }],
  } as ClusterPrograms;
  assertEquals(
    named("x", undefined, silent),
    'No member runs a program "x": no programs are running; bob did not answer',
  );
});

Deno.test("a group's programs are found on all members", () => {
  assertEquals(programsOfGroup(FOUND, "money").map(({ member }) => member), [ADA, ADA, BOB]);
  const cost = 'No member has programs in the group "other"';
  assertEquals(refusal(() => programsOfGroup(FOUND, "other")), `${cost}: there are money`);
  const none = { programs: [program(ADA, "a", ["a"])], silent: [] };
  assertEquals(refusal(() => programsOfGroup(none, "other")), `${cost}: there are no groups`);
});
