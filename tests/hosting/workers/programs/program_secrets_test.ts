import { assert, assertEquals, assertMatch } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { ProgramOptions, ProgramPlan } from "../../../../lib/hosting/workers/mod.ts";
import { planOf, ProgramMachine } from "./program_machine.ts";

/** A machine whose program `db` answers with its secret `V`, which is `value-VERSION`. */
function deployed() {
  const machine = new ProgramMachine();
  const holder = { isReachable: true };
  const app = { name: "shop", release: 1 };
  const become = (version: number, trial: boolean, options: Partial<ProgramOptions> = {}) => {
    const fetch = () =>
      holder.isReachable
        ? Promise.resolve({ V: `value-${version}` })
        : Promise.reject(new ClusterError("UNAVAILABLE", "No holder"));
    const plans: ProgramPlan[] = [
      { ...planOf("db", options), app, secrets: { versions: { V: version }, fetch } },
      { ...planOf("web"), app },
    ];
    return machine.done(machine.programs.become(plans, { app: "shop", trial }), 30_000);
  };
  const states = async () =>
    (await machine.done(machine.programs.views()) as Awaited<
      ReturnType<typeof machine.programs.views>
    >)
      .map(({ state, reason }) => reason ?? state);
  const answer = () => machine.done(machine.call("db", "a"));
  return { machine, holder, become, states, answer };
}

Deno.test("a program waits for its secrets and says why, while the others start", async () => {
  const { machine, holder, become, states, answer } = deployed();
  holder.isReachable = false;
  await become(1, false);
  await machine.pass(5_000);
  assertEquals(await states(), ["waiting for its secrets: No holder", "running"]);
  assertEquals(machine.take().filter((line) => line.includes("secrets")).length, 1);
  holder.isReachable = true;
  await machine.pass(1_500);
  assertEquals([await states(), await answer()], [["running", "running"], "value-1: a"]);
  await machine.done(machine.programs.kill(100));
});

Deno.test("a program that was stopped while it waited stays stopped", async () => {
  const { machine, holder, become, states } = deployed();
  holder.isReachable = false;
  await become(1, false);
  await machine.done(machine.programs.find("db").order("stop"));
  holder.isReachable = true;
  await machine.pass(3_000);
  assertEquals(await states(), ["stopped", "running"]);
  await machine.done(machine.programs.kill(100));
});

Deno.test("a new version replaces only its users, and fetched values need no holder", async () => {
  const { machine, holder, become, answer } = deployed();
  await become(1, true);
  machine.take();
  const changes = await become(2, true);
  assertEquals(machine.take().filter((line) => /^[+-]/.test(line)), ["+db", "-db"]);
  assert(!JSON.stringify(changes).includes("value-"));
  assert(!Deno.inspect(changes, { depth: 9 }).includes("value-"));

  holder.isReachable = false;
  assertMatch(
    (await become(3, true) as ClusterError).message,
    /^Nothing has changed: "shop\/db" cannot get its secrets: No holder$/,
  );
  await become(2, true);
  await machine.done(machine.programs.find("db").order("restart"));
  assertEquals(await answer(), "value-2: a");
  await machine.done(machine.programs.kill(100));
});
