/**
 * Tests when `muster start` stops waiting for a program in a singleton group. Such a group runs
 * only on the member that holds its lock, here ada, while the others stand by.
 */
import { assertEquals } from "@std/assert";
import { isSettled } from "../../../../lib/messaging/client/surveys/awaited_start.ts";
import type { MemberProgram } from "../../../../lib/messaging/client/surveys/cluster_programs.ts";

function grouped(id: string, program: string, state: MemberProgram["state"]): MemberProgram {
  return { member: { id, name: id }, program, state, group: "jobs" } as MemberProgram;
}

Deno.test("the wait ends if the member with the lock runs the program, or does not have it", () => {
  const standby = grouped("bob", "beat", "waiting");
  const other = grouped("ada", "mail", "running");
  assertEquals(isSettled(standby, [standby]), false);
  assertEquals(isSettled(standby, [standby, grouped("ada", "beat", "running")]), true);
  assertEquals(isSettled(standby, [standby, other]), true);
  assertEquals(isSettled(standby, [standby, other, grouped("ada", "beat", "stopped")]), false);
});
