/**
 * `-- --seeds FIRST..LAST` runs other seeds, each with a failure at every step. Add `--most N` to
 * try more pairs of files in the same time, with about N of those runs each.
 *
 * @module
 */
import { assertEquals, assertRejects } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { checkCase, checkSeeds } from "./exploration.ts";
import { FIELD_CHANGES, runnable, withField } from "./generated_files.ts";
import { SimulatedMember } from "./simulated_member.ts";

function flag(name: string): string | undefined {
  return Deno.args.includes(name) ? Deno.args[Deno.args.indexOf(name) + 1] : undefined;
}

const seeds = flag("--seeds");
if (seeds === undefined) {
  Deno.test("a switch keeps its guarantees with a failure at every step", () => checkSeeds(4, 4));

  Deno.test("switches between many generated files keep their guarantees", () =>
    checkSeeds(5, 60, 3));

  Deno.test("a start during a deploy succeeds", () => checkSeeds(59, 59, 6));

  Deno.test("a service that replaces a daemon has a trial", () => checkSeeds(203, 203, 0));

  Deno.test("a revert gives no request to a program that never served its host", () =>
    checkSeeds(417, 417, 6));

  Deno.test("a change of bind to or from a wildcard refuses no connection", async () => {
    for (const binds of [["0.0.0.0", "10.0.0.1"], ["10.0.0.1", "0.0.0.0"]]) {
      const [old, next] = binds.map((bind) => ({
        a: { http: { port: 80, bind }, minHealthyMs: 500 },
      }));
      await checkCase({ via: "deploy", old: old!, next: next!, slow: {} }, 9);
    }
  });

  Deno.test("a wildcard is not replaced by an address that the machine lacks", async () => {
    using member = await SimulatedMember.start(1);
    const apply = (bind: string) => {
      const file = runnable({ a: { http: { port: 80, bind }, minHealthyMs: 0 } }, () => undefined);
      return member.complete(member.deploy(file));
    };
    await apply("0.0.0.0");
    await assertRejects(() => apply("10.0.0.9"), Error, "does not have that address");
    assertEquals(member.sockets.accepts(80), true);
  });

  Deno.test("a change of any one field replaces the workers, unless they need not know", async () => {
    using member = await SimulatedMember.start(1);
    const apply = async (a: JsonObject) => {
      await member.complete(member.reloadConfig(runnable({ a, d: {} }, () => undefined)));
      return member.processes.running.find(({ program }) => program === "a")!;
    };
    for (const [field, change] of Object.entries(FIELD_CHANGES)) {
      if ("omitted" in change) continue;
      const kind = field.startsWith("http.") ? { http: { port: 80 } } : { services: ["s"] };
      const program = { ...kind, minHealthyMs: 0 };
      const before = await apply(program);
      const after = await apply(withField(program, field, change.values.at(-1)));
      assertEquals(after === before, change.keepsWorkers === true, field);
    }
  });
} else {
  const [first = NaN, last = first] = seeds.split("..").map(Number);
  const most = Number(flag("--most") ?? Infinity);
  if (!(first <= last && most >= 0)) throw new TypeError("Expected --seeds FIRST..LAST [--most N]");
  Deno.test(`switches keep their guarantees for the seeds ${seeds}`, () =>
    checkSeeds(first, last, most));
}
