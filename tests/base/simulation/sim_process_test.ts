import { assertEquals } from "@std/assert";
import { SeededRandom } from "../../../lib/base/core/mod.ts";
import { HostWorld, SimProcess, SimWorld } from "../../support/simulation/mod.ts";

/** A process, and what happened to it at what time. */
function start() {
  const world = new SimWorld(new SeededRandom(1));
  const process = new SimProcess(world, 1, 0);
  const happened: string[] = [];
  const note = (what: string) => () => happened.push(`${what} ${world.now}`);
  return { world, process, happened, note };
}

Deno.test("a running process handles events at once", () => {
  const { process, happened, note } = start();
  process.perform(note("a"));
  assertEquals(happened, ["a 0"]);
});

Deno.test("a paused process handles its events in order when it resumes", () => {
  const { world, process, happened, note } = start();
  process.pause();
  assertEquals([process.state, process.isRunning, process.isDead], ["paused", false, false]);
  process.perform(note("a"));
  world.advance(10);
  assertEquals(world.events, 0, "it waits without looking");
  process.perform(note("b"));
  assertEquals(happened, []);
  process.resume();
  assertEquals(happened, ["a 10", "b 10"]);
  process.perform(note("c"));
  assertEquals(happened.at(-1), "c 10");
});

Deno.test("delayed events keep their order", () => {
  const { world, process, happened, note } = start();
  process.perform(note("late"), 20);
  process.perform(note("less late"), 5);
  process.perform(note("in time"));
  world.advance(19);
  assertEquals(happened, []);
  world.advance(1);
  assertEquals(happened, ["late 20", "less late 20", "in time 20"]);
});

Deno.test("pausing while draining the queue leaves the rest queued", () => {
  const { process, happened, note } = start();
  process.pause();
  process.perform(note("a"));
  process.perform(() => process.pause());
  process.perform(note("b"));
  process.resume();
  assertEquals([happened, process.state], [["a 0"], "paused"]);
  process.resume();
  assertEquals(happened, ["a 0", "b 0"]);
});

Deno.test("resuming does not deliver events before their time", () => {
  const { world, process, happened, note } = start();
  process.perform(note("late"), 20);
  process.pause();
  world.advance(10);
  process.resume();
  assertEquals(happened, []);
  world.advance(10);
  assertEquals(happened, ["late 20"]);
});

Deno.test("a dead process gets no events, and its queue is lost", () => {
  for (const how of ["killed", "silent"] as const) {
    const { world, process, happened, note } = start();
    process.pause();
    process.perform(note("a"));
    world.advance(7);
    assertEquals(process.diedAt, Infinity);
    assertEquals(process.end(how), true);
    assertEquals([process.state, process.isDead, process.diedAt], [how, true, 7]);
    process.resume();
    process.pause();
    process.perform(note("b"));
    process.perform(note("late"), 20);
    world.advance(100);
    assertEquals([happened, process.state, world.events], [[], how, 0]);
  }
});

Deno.test("a dead process's host can lose power, and a later kill does not undo that", () => {
  const { world, process } = start();
  process.end("killed");
  assertEquals(process.isPowered, true);
  world.advance(5);
  assertEquals([process.end("silent"), process.isPowered], [false, false]);
  assertEquals([process.end("killed"), process.state, process.diedAt], [false, "silent", 0]);
});

Deno.test("each start at a place is a new life of it, with a clock and a number of its own", () => {
  const world = new HostWorld(new SeededRandom(1));
  const [first, other] = [world.boot(1), world.boot(258)];
  assertEquals([first.generation, first.host, other.host], [0, "10.0.0.1", "10.0.1.2"]);
  assertEquals(world.processAt("10.0.0.1"), first);
  first.kill();
  const again = world.boot(1);
  assertEquals([again.generation, again.isRunning, first.isRunning], [1, true, false]);
  assertEquals(world.processAt("10.0.0.1"), again);
  assertEquals(world.processAt("10.0.0.9"), undefined);
});

Deno.test("onDeath is called once", () => {
  for (const how of ["kill", "silence"] as const) {
    const process = new HostWorld(new SeededRandom(1)).boot(1);
    let deaths = 0;
    process.onDeath = () => deaths++;
    process[how]();
    process[how]();
    assertEquals(deaths, 1);
  }
});

Deno.test("a process that is killed breaks its links once", () => {
  const process = new HostWorld(new SeededRandom(1)).boot(1);
  let broken = 0;
  process.links.add({ orphan: () => broken++ });
  for (let time = 0; time < 2; time++) process.kill();
  assertEquals(broken, 1);
});

Deno.test("a process that is to die in a sync dies in time also when it syncs nothing", () => {
  const world = new HostWorld(new SeededRandom(1));
  const process = world.boot(1);
  process.dieInSync("silence", 100);
  world.advance(99);
  assertEquals(process.state, "running");
  world.advance(1);
  assertEquals(process.state, "silent");
});

Deno.test("syncs follow each other on one disk, and only those that are awaited hold up their process", () => {
  const world = new HostWorld(new SeededRandom(1), {}, true);
  const process = world.boot(1);
  const seen: string[] = [];
  assertEquals(process.sync(10, false), { from: 0, to: 10 });
  process.emit(() => seen.push(`sent at ${world.now}`));
  assertEquals([process.time, process.isSyncing], [0, false]);
  assertEquals(process.sync(10), { from: 10, to: 20 });
  process.emit(() => seen.push(`sent at ${world.now}`));
  assertEquals([process.time, process.isSyncing], [20, true]);
  world.advance(20);
  process.emit(() => seen.push(`and at ${world.now}`));
  assertEquals([process.isSyncing, seen], [false, ["sent at 0", "sent at 20", "and at 20"]]);
});

Deno.test("a process that is not slow draws no random number", () => {
  let draws = 0;
  const world = new HostWorld({ next: () => (draws++, 0.5) });
  const [quick, slow] = [world.boot(1), world.boot(2)];
  slow.slowMs = 40;
  draws = 0;
  quick.perform(() => {});
  assertEquals(draws, 0);
  slow.perform(() => {});
  assertEquals(draws, 1);
  slow.kill();
  slow.perform(() => {});
  assertEquals(draws, 1, "nor what happens to nobody");
});

Deno.test("a slow process handles events late, uniformly up to slowMs", () => {
  const world = new HostWorld(new SeededRandom(1));
  let latest = 0;
  for (let number = 1; number <= 50; number++) {
    const process = world.boot(number);
    process.slowMs = 40;
    process.perform(() => latest = Math.max(latest, world.now));
  }
  world.advance(0);
  assertEquals(latest, 0);
  world.advance(40);
  assertEquals(latest > 30 && latest <= 40, true, `${latest} ms`);
});
