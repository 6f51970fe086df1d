import { assertEquals } from "@std/assert";
import { AppMove } from "../../../../lib/hosting/apps/agent/app_move.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { Move } from "../../../../lib/hosting/workers/mod.ts";

const application = readApplication({ name: "shop", programs: { cart: { command: "./cart" } } });

Deno.test("clients wait from a handover's stop or a promotion, until the start timeout", () => {
  const timers = new Set<() => void>();
  const setTimer = (_: number, fire: () => void) => {
    timers.add(fire);
    return { cancel: () => timers.delete(fire) };
  };
  let current: Move | undefined;
  const workers = { setMove: (_: string, move?: Move) => Promise.resolve(current = move) };
  const move = new AppMove("shop", { workers, node: { ports: { clock: { setTimer } } } } as never);
  const events = [
    { what: "the first assignment", holder: "ada" },
    { what: "the programs still run", holder: "ada", step: "prepare" },
    { what: "they stop", holder: "ada", step: "stop", stage: "stopping" },
    { what: "the handover fails", holder: "ada", stage: "starting" },
    { what: "it is tried again", holder: "ada", step: "stop", stage: "stopping" },
    { what: "this member is cut off", holder: "ada", step: "stop", isLate: true },
    { what: "it succeeds", holder: "bob", stage: "starting" },
    { what: "the start timeout passes", holder: "bob", isLate: true },
    { what: "a failover", holder: "ada", stage: "starting" },
    { what: "the standby is turned off" },
  ];
  for (const { what, holder, step, isLate, stage } of events) {
    const standby = holder && { holder: { id: holder }, handover: step && { step } };
    move.record({ run: { release: { application } }, standby } as never);
    if (isLate) timers.forEach((fire) => fire());
    assertEquals(current?.stage, stage, what);
  }
  assertEquals(timers.size, 0);
});

Deno.test("without a standby, clients wait only once a move stops the programs", () => {
  let current: Move | undefined;
  const workers = { setMove: (_: string, move?: Move) => Promise.resolve(current = move) };
  const clock = { setTimer: () => ({ cancel() {} }) };
  const move = new AppMove("shop", { workers, node: { ports: { clock } } } as never);
  const run = { release: { application: { ...application, volumes: { files: { path: "f" } } } } };
  const events = [
    { what: "a restore", volumes: { files: { movingTo: {}, replacement: {} } } },
    { what: "a move of an unused volume", volumes: { former: { movingTo: {} } } },
    { what: "the programs still run", volumes: { files: { movingTo: { isPreparing: true } } } },
    { what: "they stop", volumes: { files: { movingTo: {} } }, stage: "stopping" },
    { what: "the move ends", volumes: { files: {} }, stage: "starting" },
  ];
  for (const { what, volumes, stage } of events) {
    move.record({ run, volumes } as never);
    assertEquals(current?.stage, stage, what);
  }
});

Deno.test("no client waits for a program that is stopped before or after its move", () => {
  const programs = { cart: { command: "./cart" }, mail: { command: "./mail" } };
  const release = { application: readApplication({ name: "shop", programs }) };
  let current: Move | undefined;
  const workers = { setMove: (_: string, move?: Move) => Promise.resolve(current = move) };
  const clock = { setTimer: () => ({ cancel() {} }) };
  const move = new AppMove("shop", { workers, node: { ports: { clock } } } as never);
  const events = [
    { holder: "ada", stopped: ["cart"] },
    { holder: "bob", stopped: ["cart"], awaited: ["mail"] },
    { holder: "bob", stopped: ["cart", "mail"], awaited: [] },
    { holder: "ada", stopped: [], awaited: ["cart", "mail"] },
  ];
  for (const { holder, stopped, awaited } of events) {
    const placement = Object.fromEntries(stopped.map((name) => [name, { stoppedOn: [holder] }]));
    move.record({ run: { release, placement }, standby: { holder: { id: holder } } } as never);
    assertEquals(current?.programs, awaited?.map((name) => `shop/${name}`));
    assertEquals(current?.services.length, awaited?.length);
  }
});
