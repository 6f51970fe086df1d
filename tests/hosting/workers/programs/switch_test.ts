import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { ProgramOptions } from "../../../../lib/hosting/workers/mod.ts";
import { readServices } from "../../../../lib/hosting/workers/configuration/mod.ts";
import { changesBetween } from "../../../../lib/hosting/workers/programs/program_changes.ts";
import { planOf, ProgramMachine } from "./program_machine.ts";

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

const DAEMON = { command: ["daemon", "old"], protocol: "none", minHealthyMs: 3_000 } as const;

/** The plans of one release of an application. */
function release(app: string, number: number, programs: Record<string, Partial<ProgramOptions>>) {
  return Object.entries(programs).map(([name, options]) => ({
    ...planOf(name, options),
    app: { name: app, release: number },
  }));
}

async function listed({ programs }: ProgramMachine): Promise<string[]> {
  return (await programs.views()).map(({ program, release, state }) =>
    `${program} ${release ?? "local"} ${state}`
  );
}

Deno.test("when a new daemon dies within minHealthyMs, every old program is back", async () => {
  const machine = new ProgramMachine();
  await machine.run("api");
  await machine.run("mail", DAEMON);
  machine.programs.find("mail").scale(2);
  const error = await machine.done(machine.become({
    api: { env: { V: "2" } },
    mail: { ...DAEMON, command: ["late", "new"] },
  })) as ClusterError;
  assertEquals([error.code, error.message, error.details], [
    "RELOAD_FAILED",
    'The previous version is back, because the new "mail" failed: it exited with code 5',
    { log: ["out of luck"] },
  ]);
  const { workers } = machine.programs.find("mail").view();
  assertEquals(workers.map(({ state }) => state), ["ready", "ready"]);
  assertEquals(await machine.done(machine.call("api", "a")), "1: a");
  machine.take();
  await machine.pass(5_000);
  assertEquals([machine.take(), machine.processes.count], [[], 3]);
});

Deno.test("a stop or a scale during a daemon's trial outlasts the way back", async () => {
  const machine = new ProgramMachine();
  await machine.run("mail", DAEMON);
  const mail = machine.programs.find("mail");
  const tryLate = () => machine.become({ mail: { ...DAEMON, command: ["late"] } }).catch(String);
  const scaled = tryLate();
  await machine.pass(1_000);
  mail.scale(3);
  assertStringIncludes(String(await machine.done(scaled)), "it exited with code 5");
  assertEquals([mail.view().state, machine.processes.count], ["running", 3]);
  const stopped = tryLate();
  await machine.pass(1_000);
  await machine.done(mail.order("stop"));
  assertStringIncludes(String(await machine.done(stopped)), "it was stopped");
  assertEquals([mail.view().state, machine.processes.count], ["stopped", 0]);
});

Deno.test("a new worker fails its trial even if its children outlive the trial", async () => {
  for (const kind of [{ protocol: "none" }, { http: { port: 80 } }] as const) {
    const machine = new ProgramMachine();
    await machine.run("app", { ...kind, command: ["daemon"] });
    const switching = machine.become({ app: { ...kind, command: ["stubborn"] } })
      .catch((error) => error);
    await machine.pass(8_000);
    machine.lastStarted?.errorLine("out of luck");
    machine.lastStarted?.leaderEnded?.({ code: 7, signal: null });
    const { message, details } = await machine.done(switching, 30_000) as ClusterError;
    assertEquals([message, details], [
      'The previous version is back, because the new "app" failed: it exited with code 7',
      { log: ["out of luck"] },
    ]);
  }
});

Deno.test("owners switch their own programs, and do not wait for each other", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  await machine.run("db");
  const slow = { ...DAEMON, minHealthyMs: 60_000 };
  const over = new AbortController();
  const blog = programs.become(release("blog", 7, { mail: slow }), {
    app: "blog",
    signal: over.signal,
  }).catch(({ code }) => code);
  const shop = release("shop", 1, { api: {}, mail: { ...DAEMON, after: ["api"] } });
  await machine.done(programs.become(shop, { app: "shop" }));
  await machine.done(machine.become({ db: { env: { V: "2" } } }));
  assertEquals(await listed(machine), [
    ...["db local running", "blog/mail 7 running", "shop/api 1 running", "shop/mail 1 running"],
  ]);
  assertEquals(await machine.done(machine.call("api", "a")), "1: a");
  assertEquals(programs.find("api").view().program, "shop/api");
  assertThrows(() => programs.find("mail"), ClusterError, "use blog/mail or shop/mail");
  const taken = await machine.done(programs.become(release("x", 1, { api: {} }), { app: "x" }));
  assertStringIncludes(String(taken), 'cannot offer the service "api": "shop/api" offers it');
  over.abort();
  assertEquals(await machine.done(blog), "RELOAD_FAILED");
  await machine.done(programs.become([], { app: "shop" }));
  assertEquals([await listed(machine), machine.processes.count], [["db local running"], 1]);
});

Deno.test("without a trial, all programs start, and those that fail are retried", async () => {
  const machine = new ProgramMachine();
  const plans = release("shop", 2, { a: { command: ["bad"] }, b: { command: ["none"] }, c: {} });
  await machine.done(machine.programs.become(plans, { app: "shop", trial: false }), 500);
  await machine.pass(3_000);
  assertEquals(await listed(machine), [
    ...["shop/a 2 crash-looping", "shop/b 2 crash-looping", "shop/c 2 running"],
  ]);
});

Deno.test("a group stays on its member during a trial, and runs the old program again after it", async () => {
  const machine = new ProgramMachine();
  await machine.run("cron", { group: "g" });
  const { signal } = new AbortController();
  const release = () => Promise.resolve(machine.told.push("released") > 0);
  const lock = { token: 7, lost: new Promise(() => {}), signal, isHeld: true, release };
  machine.locks.get("group/g")?.resolve(lock as never);
  await machine.pass(100);
  machine.take();
  const error = await machine.done(machine.become({ cron: { group: "g", command: ["weak"] } }));
  assertStringIncludes(String(error), "The previous version is back");
  const changes = machine.take().filter((line) => /^[+-]|^released/.test(line));
  assertEquals(changes, ["-cron", "+weak", "-weak", "+cron"]);
  assertEquals(await machine.done(machine.call("cron", "a")), "1: a");
});

Deno.test("switches at once may overtake each other, and a daemon still never runs twice", async () => {
  const machine = new ProgramMachine();
  const daemon = { ...DAEMON, command: ["stubborn"], stopTimeoutMs: 1_000 };
  const become = (number: number) =>
    machine.programs.becomeAtOnce("shop", release("shop", number, { mail: daemon }));
  await machine.done(become(1));
  const first = machine.lastStarted;
  const switches = Promise.all([become(2), become(3)]);
  await machine.pass(900);
  assertEquals([machine.lastStarted === first, machine.processes.count], [true, 1]);
  await machine.done(switches);
  assertEquals([machine.lastStarted === first, machine.processes.count], [false, 1]);
  assertEquals(await listed(machine), ["shop/mail 3 running"]);
});

/** The processes that started and ended since the last call. */
function processes(machine: ProgramMachine): string[] {
  return machine.take().filter((line) => /^[+-]/.test(line));
}

const KINDS = [{}, { protocol: "none" }, { http: { port: 80 } }] as const;

Deno.test("a stop-first program never overlaps with its previous version", async () => {
  for (const kind of KINDS) {
    const machine = new ProgramMachine();
    const { programs } = machine;
    const plain = { ...kind, workers: 2, minHealthyMs: 3_000, maxMemory: "1G" };
    const first = { ...plain, replace: "stop-first" } as const;
    const version = (command: string, options: object = first) => ({
      git: { ...options, command: [command, "git"] },
    });
    const develop = (number: number) =>
      programs.becomeAtOnce(
        "dev",
        release("dev", number, version("deaf")).map((plan) => ({
          ...plan,
          supervision: { ...plan.supervision, isDevelopment: true },
        })),
      );
    const replaces = async (what: string, operation: Promise<unknown>, times = 1) => {
      const result = await machine.done(operation, 60_000);
      const expected = Array(times).fill(["-git", "-git", "+git", "+git"]).flat();
      assertEquals(processes(machine), expected, `${what} of ${JSON.stringify(kind)}`);
      assertEquals(result instanceof Error, times > 1, String(result));
    };
    await machine.done(machine.become(version("good", plain)));
    machine.take();
    await replaces("adding the setting", machine.become(version("deaf")));
    await replaces("reload", programs.find("git").order("reload"));
    await replaces("restart", programs.find("git").order("restart"));
    await replaces("a version that dies", machine.become(version("late")), 2);
    await replaces("a rename", machine.become({ forge: version("deaf").git }));
    await replaces("removing the setting", machine.become({ forge: version("good", plain).git }));
    await machine.done(machine.become({}));
    await machine.done(develop(1));
    machine.take();
    await replaces("a change in dev", Promise.all([develop(2), develop(3), develop(3)]));
    await replaces("a reload in dev", programs.find("git").order("reload"));
  }
});

Deno.test("a failed version that looks locked out is told of stop-first", async () => {
  const machine = new ProgramMachine();
  await machine.run("git");
  const switching = machine.become({ git: { command: ["weak"] } }).catch(String);
  await machine.pass(100);
  machine.lastStarted?.errorLine("unable to lock the database");
  assertStringIncludes(String(await machine.done(switching)), 'set "replace": "stop-first"');
});

Deno.test("a stop lasts until a start, and a scale until the file changes workers", async () => {
  const machine = new ProgramMachine();
  const { programs } = machine;
  const mail = { ...DAEMON, minHealthyMs: 0 };
  const deploy = async (number: number, file: Parameters<typeof release>[2], trial = true) => {
    const switching = programs.become(release("shop", number, file), { app: "shop", trial });
    const { untried = [] } = await machine.done(switching) as Awaited<typeof switching>;
    await machine.pass(100);
    const views = (await programs.views()).map((view) =>
      `${view.program} ${view.state} ${view.workers.length} ${view.configuredWorkers ?? "-"}`
    );
    return [...views, ...untried.map(({ program, reason }) => `untried: ${program} ${reason}`)];
  };
  const file = { mail, resize: { after: ["mail"] } };
  await deploy(1, file);
  await machine.done(programs.find("mail").order("stop"));
  programs.find("resize").scale(3);
  const overridden = ["shop/mail stopped 0 -", "shop/resize running 3 1"];
  assertEquals(await deploy(2, file), [...overridden, "untried: shop/mail stopped"]);
  // A rollout that fails on another member takes this one back, without a trial.
  assertEquals(await deploy(3, { resize: { workers: 2 } }), ["shop/resize running 2 -"]);
  assertEquals(await deploy(2, file, false), [...overridden, "untried: shop/mail stopped"]);
  await machine.done(programs.leave());
  programs.resume();
  assertEquals(await deploy(2, file), overridden);
  await machine.done(programs.find("mail").order("start"));
  await deploy(4, { mail, resize: { workers: 2 } });
  assertEquals(await deploy(5, file), ["shop/mail running 1 -", "shop/resize running 1 -"]);
});

Deno.test("a program that joins a group is tried, unless another member holds the group", async () => {
  const { signal } = new AbortController();
  const release = () => Promise.resolve(true);
  const free = () => ({ token: 7, lost: new Promise(() => {}), signal, isHeld: true, release });
  const grouped = { http: { port: 80 }, group: "g", fenced: true };
  const join = async (command: string, answer: object, loseAfterMs?: number) => {
    const machine = new ProgramMachine();
    await machine.run("web", { command: ["daemon"], http: { port: 80 } });
    const switching = machine.become({ web: { ...grouped, command: [command] } })
      .then((changes) => JSON.stringify((changes as { untried: unknown }).untried), String);
    await machine.pass(2_000);
    machine.locks.get("group/g")?.[answer instanceof Error ? "reject" : "resolve"](answer as never);
    await machine.pass(loseAfterMs ?? 0);
    if (loseAfterMs !== undefined) Object.assign(answer, { isHeld: false });
    return [await machine.done(switching, 30_000), machine.programs.find("web").view().state];
  };
  const back = 'ClusterError: The previous version is back, because the new "web" failed: ';
  assertEquals(await join("daemon", free()), ["[]", "running"]);
  assertEquals(await join("bad", free()), [`${back}it exited with code 3`, "running"]);
  assertEquals(await join("daemon", free(), 500), [`${back}its group's lock was lost`, "running"]);
  assertEquals(await join("bad", new ClusterError("LOCKED", "It is held")), [
    '[{"program":"web","reason":"waiting"}]',
    "waiting",
  ]);
  assertEquals(await join("bad", new ClusterError("NO_QUORUM", "No majority")), [
    'ClusterError: The group "g" cannot get its lock: No majority',
    "running",
  ]);
});

Deno.test("a trial fails if the group's lock is lost before the new version starts", async () => {
  const machine = new ProgramMachine();
  const grant = () => {
    const [over, lost] = [new AbortController(), Promise.withResolvers<void>()];
    const release = () => Promise.resolve(true);
    const lock = { token: 7, lost: lost.promise, signal: over.signal, isHeld: true, release };
    machine.locks.get("group/g")?.resolve(lock as never);
    return () => {
      lock.isHeld = false;
      over.abort();
      lost.resolve();
    };
  };
  await machine.run("a", { command: ["stubborn", "old"], group: "g" });
  const lose = grant();
  await machine.pass(100);
  const switching = machine.become({ a: { command: ["good", "new"], group: "g" } }).catch(String);
  await machine.pass(100);
  machine.take();
  lose();
  await machine.pass(100);
  assertEquals(machine.take().filter((line) => /^[+-]/.test(line)), ["-old"]);
  grant();
  assertStringIncludes(String(await machine.done(switching)), "its group's lock was lost");
  await machine.pass(100);
  assertEquals(machine.take().filter((line) => /^[+-]/.test(line)), ["+old"]);
});

Deno.test("without a quorum, a program that is added in a new group waits for it", async () => {
  const machine = new ProgramMachine();
  const switching = machine.become({ a: { group: "g" }, b: { group: "g" } });
  await machine.pass(100);
  machine.locks.get("group/g")?.reject(new ClusterError("NO_QUORUM", "No majority"));
  const { untried } = await machine.done(switching) as { untried?: unknown };
  assertEquals(untried, [{ program: "a", reason: "waiting" }, { program: "b", reason: "waiting" }]);
});

Deno.test("a CA rotation during a trial reloads the version that comes back", async () => {
  const machine = new ProgramMachine();
  const staleTokens: (() => void)[] = [];
  const mintToken = (_program: string, _allow: unknown, onStale: () => void) =>
    void staleTokens.push(onStale);
  Object.assign(machine.registry, { mintToken });
  const allowed = { allow: ["call:mail"], minHealthyMs: 5_000 };
  await machine.run("web", { ...allowed, command: ["good", "old"] });
  const switching = machine.become({ web: { ...allowed, command: ["good", "new"] } }).catch(String);
  await machine.pass(2_000);
  for (const expire of staleTokens.splice(0)) expire();
  await machine.pass(100);
  machine.lastStarted?.ended({ code: 1, signal: null });
  assertStringIncludes(String(await machine.done(switching)), "The previous version is back");
  await machine.pass(10_000);
  const told = machine.take();
  assertEquals(told.filter((line) => line.endsWith("reloading it")).length, 1);
  assertEquals(told.slice(-2), ["-old", "web was reloaded on request"]);
});
