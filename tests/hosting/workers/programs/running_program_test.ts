import { assertEquals } from "@std/assert";
import { type Json, SeededRandom } from "../../../../lib/base/core/mod.ts";
import {
  type QueueingHandler,
  ServedCall,
  type ServiceRegistry,
} from "../../../../lib/base/rpc/mod.ts";
import {
  HostWorld,
  portsOf,
  type Script,
  ScriptedProcesses,
  type ScriptWorld,
} from "../../../support/simulation/mod.ts";
import { readProgram } from "../../../../lib/hosting/workers/configuration/mod.ts";
import type { ProgramGroup } from "../../../../lib/hosting/workers/programs/program_group.ts";
import { WorkerLogs } from "../../../../lib/hosting/workers/programs/worker_logs.ts";
import {
  type ProgramHost,
  RunningProgram,
} from "../../../../lib/hosting/workers/programs/running_program.ts";
import { SharedServices } from "../../../../lib/hosting/workers/programs/shared_services.ts";

function planOf(workers: number) {
  return readProgram("say", { command: ["it"], protocol: "plain", workers });
}

/** A program with one worker, which says back each line 20 ms later, on a simulated machine. */
class Echo {
  readonly world = new HostWorld(new SeededRandom(1));
  readonly processes: ScriptedProcesses;
  readonly program: RunningProgram;
  /** What serves each service that is offered. */
  readonly offered = new Map<string, QueueingHandler>();

  /** @param isStubborn whether it heeds neither the end of its input nor a request to end. */
  constructor(isStubborn = false, group?: object) {
    const host = this.world.boot(1);
    const it = (own: ScriptWorld): Script => ({
      line: (text: string) => own.after(20, () => own.say(text)),
      ...(isStubborn ? { inputEnded() {}, terminated() {} } : {}),
    });
    this.processes = new ScriptedProcesses(host, { it });
    const registry = {
      programPools: new Map(),
      invalidate: () => {},
      batch: (change: () => void) => change(),
      has: (service: string) => this.offered.has(service),
      handle: (service: string, handler: QueueingHandler) => {
        this.offered.set(service, handler);
        return () => void this.offered.delete(service);
      },
    };
    const ports = portsOf(host);
    const node = { ports, self: {}, events: { emit: () => {} } };
    const logs = new WorkerLogs(ports.clock, () => {});
    const around = {
      versionsOf: () => [],
      retired() {},
      node,
      processes: this.processes,
      registry,
      shared: new SharedServices(registry as unknown as ServiceRegistry, () => []),
      logs,
      web: { moves: [] },
    };
    const world = around as unknown as ProgramHost;
    this.program = new RunningProgram(planOf(1), world, group as ProgramGroup | undefined);
  }

  /** Lets a while pass, and all that was promised go on. */
  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 10) {
      this.world.advance(10);
      for (let turn = 0; turn < 20; turn++) await null;
    }
  }

  call(body: Json): Promise<Json> {
    const deadline = portsOf(this.world.processAt("10.0.0.1")!).clock.now() + 60_000;
    const context = new ServedCall("say", undefined, deadline, body);
    const serve = this.offered.get("say") as QueueingHandler;
    return serve(body, context, { isUnstarted: true }) as Promise<Json>;
  }
}

Deno.test("a replaced program serves the calls that it accepted, then stops", async () => {
  const echo = new Echo();
  void echo.program.start();
  await echo.pass(5_000);
  assertEquals([...echo.offered.keys()], ["say"]);
  const answers: Json[] = [];
  for (const body of [1, 2, 3]) void echo.call(body).then((answer) => answers.push(answer));
  let isOver = false;
  void echo.program.retire().then(() => isOver = true);
  assertEquals([...echo.offered.keys()], [], "what comes now is another's");
  await echo.pass(30);
  assertEquals([answers, isOver, echo.processes.count], [[1], false, 1]);
  await echo.pass(5_000);
  assertEquals([answers, isOver, echo.processes.count], [[1, 2, 3], true, 0]);
});

Deno.test("a program has as many workers as the plan says that it follows", async () => {
  const echo = new Echo();
  void echo.program.start();
  const counts = [];
  for (const workers of [1, 3, 3, 2]) {
    echo.program.follow(planOf(workers));
    await echo.pass(5_000);
    counts.push(echo.processes.count);
  }
  assertEquals(counts, [1, 3, 3, 2]);
});

Deno.test("a program that ignores everything gets SIGKILL", async () => {
  const echo = new Echo(true);
  void echo.program.start();
  await echo.pass(5_000);
  let isGone = false;
  void echo.program.leave().then(() => isGone = true);
  echo.program.kill("TERM");
  await echo.pass(20);
  assertEquals([echo.processes.count, isGone], [1, false]);
  echo.program.kill("KILL");
  await echo.pass(20);
  assertEquals([echo.processes.count, isGone], [0, true]);
});

Deno.test("a program whose group runs elsewhere is not restarted or reloaded here", async () => {
  const told: string[] = [];
  const note = (what: string) => () => Promise.resolve(void told.push(what));
  const { program } = new Echo(false, {
    want: note("want"),
    unwant: note("unwant"),
  });
  await program.start();
  await program.replace({ type: "restart" });
  await program.replace({ type: "replace", slot: 1, minHealthyMs: 0 });
  await program.stop(Symbol());
  assertEquals([told, program.view().workers], [["want", "want", "want", "unwant"], []]);
});

Deno.test("a replaced program waits for a call whose transaction is enlisting it", async () => {
  const echo = new Echo();
  echo.program.start();
  await echo.pass(2_000);
  const giveUp = echo.program.calls.expect(new ServedCall("say", undefined, Infinity, null));
  let hasStopped = false;
  echo.program.retire().then(() => hasStopped = true);
  await echo.pass(1_000);
  assertEquals(hasStopped, false);
  giveUp();
  await echo.pass(1_000);
  assertEquals(hasStopped, true);
});
