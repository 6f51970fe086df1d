import { assertEquals, assertStringIncludes } from "@std/assert";
import { PlayedPrograms } from "../played_machine.ts";
import { answering, membersAnswer, refusal, runWith } from "../played_member.ts";
import { SimulatedMachines } from "../simulated_machines.ts";

const AT = ["--clusterip", "10.0.0.1"];
const OPEN = [...AT, "--insecure"];

/** A cluster of one, and machines on which `job` is run with a lock. */
async function cluster() {
  const machines = new SimulatedMachines();
  const node = await machines.node(1, [...OPEN, "--makeMasterOnError"]);
  const programs = new PlayedPrograms();
  let number = 10;
  const lock = (...flags: string[]) =>
    machines.start(number++, ["lock", "door", ...AT, ...flags, "--", "job"], {
      machine: programs,
    });
  return { machines, node, programs, lock };
}

const WAITING = 'muster: waiting for the lock "door"';

Deno.test("one holder has a lock, and the others wait for as long as they say", async () => {
  const { machines, programs, lock } = await cluster();
  const first = lock();
  const job = await machines.until(programs.run(1));
  const [name, token, lease] = Object.values(job.environment);
  const locks = (await machines.run(["locks", ...AT])).out.split("\n");
  assertEquals(locks[1]?.split(/ +/).slice(0, 5), [name, "held", lease, token, "10s"]);

  const others: [flags: string[], tookMs: number, code: number, err: string][] = [
    [["--try"], 0, 1, 'muster: Another holder has the lock "door"'],
    [["--timeout", "900ms"], 900, 1, 'muster: Another holder still has the lock "door"'],
    [
      ["--timeout", "1500ms"],
      ...[1_500, 1, `${WAITING}\nmuster: Another holder still has the lock "door"`] as const,
    ],
  ];
  const running = others.map(([flags]) => lock(...flags));
  const since = machines.world.now;
  for (const [at, [flags, tookMs, code, err]] of others.entries()) {
    const run = await machines.until(running[at]?.done ?? Promise.reject());
    assertEquals([run.code, run.out, run.err], [code, "", err], flags.join(" "));
    assertEquals(Math.floor((machines.world.now - since) / 100) * 100, tookMs, flags.join(" "));
  }

  const second = lock();
  await machines.pass(100);
  const [third, fourth] = [lock("--json"), lock()];
  await machines.pass(1_500);
  fourth.signal();
  assertEquals(await machines.until(fourth.done), {
    ...{ code: 1, out: "" },
    err: `${WAITING}\nmuster: Stopped waiting for the lock "door"`,
  });
  job.end(7);
  assertEquals(await machines.until(first.done), { code: 7, out: "", err: "" });
  (await machines.until(programs.run(2))).end(0);
  assertEquals(await machines.until(second.done), { code: 0, out: "", err: WAITING });
  // What a program reads are errors alone. A signal is for what it runs.
  const last = await machines.until(programs.run(3));
  third.signal("SIGUSR1");
  assertEquals(await machines.until(third.done), { code: 143, out: "", err: "" });
  assertEquals(last.signals, ["SIGUSR1"]);
  assertEquals((await machines.run(["locks", ...AT])).out, "No lock is held");
  const tokens = programs.started.map(({ environment }) =>
    Number(environment["MUSTER_LOCK_TOKEN"])
  );
  assertEquals(tokens, tokens.toSorted((a, b) => a - b));
});

Deno.test("a lock that cannot be kept alive is lost within its time, and its program is ended", async () => {
  for (const [ttl, ttlMs] of [["1s", 1_000], ["10s", 10_000]] as const) {
    const { machines, node, programs, lock } = await cluster();
    programs.isStubborn = true;
    const held = lock("--ttl", ttl);
    const job = await machines.until(programs.run(1));
    await machines.pass(2_000);
    node.process.kill();
    const since = machines.world.now;
    while (job.signals.length === 0) await machines.pass(100);
    const lostMs = machines.world.now - since;
    assertEquals([lostMs <= ttlMs, lostMs >= ttlMs / 2], [true, true], `${lostMs} ms`);
    const { code, err } = await machines.until(held.done);
    assertEquals([code, job.signals], [1, ["SIGTERM", "SIGKILL"]]);
    assertEquals(Math.round((machines.world.now - since - lostMs) / 100), 50);
    assertStringIncludes(
      err,
      'muster: The lock "door" was lost, so the program was stopped: Lease ',
    );
    assertStringIncludes(err, `could not be kept alive for its ${ttlMs} ms: No member answers`);
  }
});

Deno.test("a lock that the cluster has ended is lost at once, and so is its program", async () => {
  const { machines, programs, lock } = await cluster();
  const held = lock("--ttl", "1s");
  const job = await machines.until(programs.run(1));
  const lease = Number(job.environment["MUSTER_LOCK_LEASE"]);
  const revoke = { op: "apply", command: { type: "lease-revoke", lease } };
  assertEquals((await machines.run(["call", "muster.kv", JSON.stringify(revoke), ...AT])).code, 0);
  const { code, err } = await machines.until(held.done);
  assertEquals([code, job.signals], [1, ["SIGTERM"]]);
  assertEquals(
    err,
    `muster: The lock "door" was lost, so the program was stopped: Lease ${lease} has ended in the cluster`,
  );
});

Deno.test("a member that falls silent or dies costs no lock while another is there", async () => {
  for (const fate of ["pause", "kill"] as const) {
    const { machines, programs } = await cluster();
    const second = await machines.node(2, OPEN);
    const through = ["--clusterip", "10.0.0.2", "--ttl", "2s"];
    const held = machines.start(9, ["lock", "door", ...through, "--", "job"], {
      machine: programs,
    });
    const job = await machines.until(programs.run(1));
    await machines.pass(500);
    second.process[fate]();
    await machines.pass(5_000);
    assertEquals(job.signals, []);
    job.end(0);
    assertEquals((await machines.until(held.done)).code, 0);
    assertEquals((await machines.run(["locks", ...AT])).out, "No lock is held");
  }
});

Deno.test("a lock's TTL has bounds", async () => {
  const { machines, programs, lock } = await cluster();
  const table: [ttl: string, shown: string | undefined][] = [
    ["499ms", undefined],
    ["500ms", "0s"],
    ["24h", "24h"],
    ["86400001ms", undefined],
  ];
  for (const [ttl, shown] of table) {
    const before = programs.started.length;
    const running = lock("--ttl", ttl);
    if (shown === undefined) {
      const { code, err } = await machines.until(running.done);
      assertEquals([code, err], [2, `muster: Invalid --ttl "${ttl}": expected 500ms to 24h`]);
      continue;
    }
    const job = await machines.until(programs.run(before + 1));
    const { out } = await machines.run(["locks", ...AT]);
    assertEquals(out.split("\n")[1]?.split(/ +/)[4], shown);
    job.end(0);
    await machines.until(running.done);
  }
});

Deno.test("waiting for a lock without a quorum prints each reason once", async () => {
  const programs = new PlayedPrograms();
  const run = (flags: string[]) => {
    const since = { questions: 0 };
    const why = () => since.questions++ < 20 ? "two of three are gone" : "all are gone";
    return runWith(
      ["lock", "door", ...flags, "--", "job"],
      answering({
        members: membersAnswer({ ada: "alive" }),
        // Whether it is in a queue already helps nobody who waits.
        "muster.kv": () => ({
          ...refusal("NO_QUORUM", why()),
          retryable: true,
          details: { outcome: "unknown" },
        }),
      }),
      { machine: programs },
    );
  };
  const gone = "muster: all are gone";
  const { code, err } = await run(["--timeout", "6s"]);
  assertEquals([code, err.split("\n")], [1, [
    `${WAITING}: two of three are gone`,
    `${WAITING}: all are gone`,
    gone,
  ]]);
  const json = await run(["--timeout", "6s", "--json"]);
  assertEquals(JSON.parse(json.err).message, "all are gone");
  assertEquals(programs.started, []);
});
