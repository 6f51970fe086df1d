import { assertEquals, assertRejects } from "@std/assert";
import type { CommandContext } from "../../../lib/cli/context.ts";
import { runPrograms } from "../../../lib/cli/startup/given_programs.ts";
import { ClusterError, type Processes } from "../../../lib/base/core/mod.ts";
import { readProgram } from "../../../lib/hosting/workers/configuration/mod.ts";

const LIMITS = "signals reach sh alone";

/** A machine on which `sh` can be run, and how much memory that takes is not known. */
function machine() {
  const said: string[] = [];
  const processes = {
    check: (program: string) => {
      if (program === "sh") return LIMITS;
      throw new ClusterError("NOT_PERMITTED", `Cannot run ${program}`);
    },
    usage: (_: unknown, told: (usage: unknown) => void) =>
      told(new ClusterError("NOT_PERMITTED", "there is no ps")),
  } as unknown as Processes;
  const context = {
    output: { err: (line: string) => said.push(line) },
    ports: () => ({ loadProcesses: (loaded: (found: Processes) => void) => loaded(processes) }),
  } as unknown as CommandContext;
  return { context, said };
}

const plan = (name: string, command: string, more: object = {}) =>
  readProgram(name, { command: [command], ...more });

Deno.test("an unrunnable command names its program, and the signal warning appears once", async () => {
  const { context, said } = machine();
  const reasonOf = async (...plans: ReturnType<typeof plan>[]) =>
    (await assertRejects(() => runPrograms(context, plans), ClusterError)).message;
  assertEquals(
    await reasonOf(plan("a", "sh"), plan("b", "python")),
    'Cannot run python; it is the command of "b"',
  );
  assertEquals(
    await reasonOf(plan("c", "sh", { maxMemory: "300M" })),
    "The memory of c cannot be limited here: there is no ps",
  );
  assertEquals(said, []);
  const part = await runPrograms(context, [plan("a", "sh"), plan("b", "sh")]);
  assertEquals(said, [`muster: ${LIMITS}`]);
  // Its node is a member: both are begun, and what becomes of one is nothing to the other.
  const begun: string[] = [];
  const run = ({ name }: { name: string }) => {
    begun.push(name);
    return name === "a" ? Promise.reject(new Error("a is broken")) : Promise.resolve();
  };
  const make = part as unknown as (below: object) => { joined(): void };
  const { joined } = make({ workers: { run } });
  joined();
  await null;
  await null;
  assertEquals([begun, said.at(-1)], [["a", "b"], "muster: a is broken"]);
});
