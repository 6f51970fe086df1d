import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { type MachineProgram, SimulatedMachines, timeless } from "./simulated_machines.ts";

const AT = ["--clusterip", "10.0.0.1"];
const OPEN = [...AT, "--insecure"];
const FOUNDS = [...OPEN, "--makeMasterOnError"];

/** How a node ended: the exit code, the last line that it printed, and what it said of an error. */
async function endOf(machines: SimulatedMachines, node: MachineProgram) {
  const { code, out, err } = await machines.until(node.done);
  return [code, timeless(out).at(-1), err];
}

Deno.test("a node logs its join, events and stop", async () => {
  const machines = new SimulatedMachines();
  const first = await machines.node(1, FOUNDS);
  const second = await machines.node(2, OPEN);
  const third = await machines.node(3, [...OPEN, "--log", "quiet"]);
  for (const node of [third, second, first]) {
    node.signal("SIGTERM");
    await machines.until(node.done);
  }
  const alone = "without it nothing can be written; add a third member to tolerate any one failure";
  const voters = `Two members have one voter, node1: ${alone}`;
  const { code, out, err } = await first.done;
  assertEquals([code, err, timeless(out)], [0, "", [
    "join 10.0.0.1:8001: that is this node itself",
    "ready node1 10.0.0.1:8001 master of 1, cluster 01900000-0000",
    "node1 is the master, term 1: it is the only voter",
    "node2 (10.0.0.2:8001) joined: it joined through us",
    voters,
    "node3 (10.0.0.3:8001) joined: it joined through us",
    "node3 left: it left gracefully",
    voters,
    "node2 left: it left gracefully",
    "stopped: got SIGTERM",
  ]]);
  assertEquals(timeless((await second.done).out).slice(0, 3), [
    "join 10.0.0.1:8001: joined through node1",
    "ready node2 10.0.0.2:8001 member of 2, cluster 01900000-0000",
    voters,
  ]);
  assertEquals(
    (await third.done).out,
    "ready node3 10.0.0.3:8001 member of 3, cluster 01900000-0000",
  );
});

Deno.test("a node that a call keeps busy leaves at one signal, and ends at once at a second", async () => {
  const leaves = (signal: string) => [0, `stopped: got ${signal}`];
  const ends = (signal: string) => {
    const waits = "waiting for calls in flight (1), at most 9 s";
    return [1, `leaving: got ${signal}; ${waits}`];
  };
  const table: [signals: string, isOnTerminal: boolean, end: unknown[]][] = [
    ["SIGINT", true, leaves("SIGINT")],
    // The terminal sends it, and npx passes it on.
    ["SIGINT 100 SIGINT", true, leaves("SIGINT")],
    ["SIGINT 400 SIGINT", true, ends("SIGINT")],
    ["SIGINT 100 SIGTERM", true, ends("SIGINT")],
    ["SIGINT 100 SIGTERM 100 SIGINT", true, ends("SIGINT")],
    // The shell and the system both send it when a terminal is closed.
    ["SIGHUP 400 SIGHUP", true, leaves("SIGHUP")],
    ["SIGHUP 400 SIGTERM", true, ends("SIGHUP")],
    ["SIGHUP 10 SIGTERM", false, leaves("SIGTERM")],
  ];
  for (const [signals, isOnTerminal, end] of table) {
    const machines = new SimulatedMachines();
    const programs = { slow: { command: ["sloth"], protocol: "plain" } };
    machines.files.set("/services.json", JSON.stringify({ programs }));
    const flags = [...FOUNDS, "--services", "/services.json"];
    const node = await machines.node(1, flags, { machine: { isOnTerminal } });
    await machines.until(node.line(/slow#1 is ready/));
    const call = machines.start(2, ["call", "slow", "7", "--timeout", "9s", ...AT]);
    await machines.pass(100);
    for (const each of signals.split(" ")) {
      if (each.startsWith("SIG")) node.signal(each);
      else await machines.pass(Number(each));
    }
    assertEquals(await endOf(machines, node), [...end, ""], signals);
    const isTold = (await node.done).out.includes("Ignored SIGHUP: the node was not started on");
    assertEquals(isTold, !isOnTerminal, signals);
    assertEquals((await machines.until(call.done)).out, "7");
  }
});

Deno.test("a joining node stops cleanly whenever the signal comes, and leaves no member behind", async () => {
  const said = new Set<unknown>();
  for (let afterMs = 0; afterMs < 6; afterMs += 0.5) {
    const machines = new SimulatedMachines();
    const first = await machines.node(1, FOUNDS);
    const node = machines.start(2, ["--host", "10.0.0.2", "--name", "node2", ...OPEN]);
    await machines.pass(afterMs);
    node.signal("SIGTERM");
    const [code, last, err] = await endOf(machines, node);
    assertEquals([code, err], [0, ""]);
    said.add(last);
    const { health } = JSON.parse((await machines.run(["members", ...AT, "--json"])).out);
    assertEquals(health.sentence.split(";")[0], "The only member is alive", `${afterMs} ms`);
    first.signal();
    await machines.until(first.done);
  }
  assertEquals([...said], ["stopped: got SIGTERM while joining", "stopped: got SIGTERM"]);
});

Deno.test("a node that is no longer a member says why, and its exit code does too", async () => {
  const machines = new SimulatedMachines();
  await machines.node(1, FOUNDS);
  const person = await machines.node(2, OPEN);
  await machines.run(["remove", "node2", ...AT]);
  const removed = "node2 is no longer a member: an operator removed it";
  assertEquals(await endOf(machines, person), [
    4,
    "stopped: an operator removed it",
    `muster: ${removed}`,
  ]);
  const program = await machines.node(2, [...OPEN, "--log", "json"]);
  await machines.run(["remove", "node2", ...AT]);
  const { code, out, err } = await machines.until(program.done);
  assertEquals([code, JSON.parse(err)], [
    4,
    { code: "REMOVED", message: removed, retryable: false },
  ]);
  assertEquals(out.split("\n").map((line) => JSON.parse(line).event), [
    ...["join-attempt", "ready", "member", "voters", "stopped"],
  ]);
  const nobody = await machines.run(["--clusterip", "10.0.0.9", "--log", "json"]);
  assertEquals([nobody.code, JSON.parse(nobody.err).code], [3, "NO_CLUSTER"]);
});

Deno.test("invalid node flags are reported before anything is opened", async () => {
  const machines = new SimulatedMachines();
  const etcd = "--state-ca, --state-cert, --state-key and --state-user ";
  const table: [flags: string, code: number, says: string][] = [
    [
      "--force-new-cluster",
      2,
      "--force-new-cluster needs --data DIR: the directory to recover from",
    ],
    ["--state-user ada", 2, `${etcd}need --state etcds://HOST:PORT`],
    ["--http-name shop", 2, "--http-name needs --http PORT"],
    ["--expect 0 --clusterip 10.0.0.1", 2, "Cannot expect 0 nodes: the number must be 1 to 64"],
    [
      "--observer --makeMasterOnError",
      2,
      "An observer (--observer) never votes, so it cannot create a",
    ],
    ["--services /none", 1, "Cannot read /none: there is no such file or directory"],
    ["--host 10.0.0.200", 1, "Refusing to listen on 10.0.0.200: beyond loopback anybody"],
  ];
  for (const [flags, code, says] of table) {
    const run = await machines.run(flags.split(" "));
    assertEquals([run.code, run.out], [code, ""], flags);
    assertStringIncludes(run.err, `muster: ${says}`);
  }
  assertEquals(machines.disks.size, 0);
});

Deno.test("a node restarts from its data directory, and stops if the disk fails", async () => {
  const machines = new SimulatedMachines();
  const idOf = async () => JSON.parse((await machines.run(["status", "--json", ...AT])).out).id;
  const first = await machines.node(1, [...FOUNDS, "--data", "/node"]);
  assertEquals((await machines.run(["kv", "put", "color", "blue", ...AT])).code, 0);
  const id = await idOf();
  first.process.kill();
  const again = await machines.node(1, [...OPEN, "--data", "/node"]);
  assertEquals([await idOf(), (await machines.run(["kv", "get", "color", ...AT])).out], [
    ...[id, "blue"],
  ]);
  Object.assign(machines.disks.get("/node") ?? {}, { fault: "full" });
  await machines.run(["kv", "put", "color", "red", ...AT]);
  const full = "Cannot use the simulated disk: database or disk is full";
  assertEquals(await endOf(machines, again), [
    1,
    `stopped: ${full}`,
    `muster: node1 is no longer a member: ${full}`,
  ]);
});

Deno.test("a secured data directory starts secured, and a restored one needs --secure", async () => {
  const machines = new SimulatedMachines();
  const secure = ["--makeMasterOnError", "--secure"];
  const founder = await machines.node(1, [...AT, ...secure, "--data", "/first"]);
  await machines.until(founder.line(/full access/));
  const admin = ["--token", "@/first/admin.token"];
  assertEquals((await machines.run(["backup", "/backup", ...AT, ...admin])).code, 0);
  assertStringIncludes(
    (await machines.run(["restore", "/backup", "--data", "/second"])).out,
    "start with --data /second --secure --makeMasterOnError, because the original cluster was " +
      "secured",
  );
  founder.signal();
  await machines.until(founder.done);
  const refused: [flags: string[], says: string][] = [
    [
      ["--data", "/first", "--insecure"],
      "This directory belongs to a secured cluster: omit --insecure",
    ],
    [
      ["--data", "/second"],
      "This directory is from a backup of a secured cluster: use --secure --makeMasterOnError " +
      "to secure the new cluster, or --insecure to open it",
    ],
    [
      [...AT, ...secure],
      "--secure needs a terminal to print the cluster's first tokens, or --data DIR to store " +
      "them",
    ],
  ];
  for (const [flags, says] of refused) {
    const { code, out, err } = await machines.run(["--host", "10.0.0.200", ...flags]);
    assertEquals([code, out, err], [2, "", `muster: ${says}`]);
  }
  const table: [flags: string[], asked: string[], isSecured: boolean][] = [
    [["/first"], admin, true],
    [["/second", "--insecure"], [], false],
  ];
  for (const [flags, shown, isSecured] of table) {
    const node = await machines.node(1, ["--data", ...flags]);
    const status = await machines.run(["status", "--json", ...AT, ...shown]);
    assertEquals("security" in JSON.parse(status.out), isSecured, flags.join(" "));
    node.signal();
    assertEquals((await endOf(machines, node))[0], 0);
  }
});

Deno.test("a founder gets its first tokens where only it sees them", async () => {
  const machines = new SimulatedMachines();
  const secure = [...AT, "--makeMasterOnError", "--secure"];
  const seen = await machines.node(1, secure, { isTerminal: true });
  await machines.until(seen.line(/^muster-1-.*-v/));
  const lines = (await (seen.signal(), machines.until(seen.done))).out.split("\n");
  const at = lines.findIndex((line) => line.startsWith("secured by"));
  const [said = "", admin = "", next, voter = ""] = lines.slice(at);
  const [, , pin = ""] = admin.split("-");
  assertEquals(
    said,
    `secured by CA ${pin.slice(0, 12)}. Keep this admin token safe; it grants full access:`,
  );
  assertEquals(
    next,
    "the next machine can join within an hour with muster --clusterip 10.0.0.1:8001 --token " +
      "@FILE, where FILE contains:",
  );
  assertMatch(`${admin} ${voter}`, /^muster-1-[0-9a-f]{64}-a\S+ muster-1-[0-9a-f]{64}-v\S+$/);

  const kept = await machines.node(1, [...secure, "--data", "/node"]);
  const note = await machines.until(kept.line(/full access/));
  const files = ["/node/admin.token", "/node/join.token"].map((path) => machines.files.get(path));
  const [, , other = ""] = files[0]?.split("-") ?? [];
  assertStringIncludes(
    note,
    `secured by CA ${other.slice(0, 12)}: /node/admin.token grants full access; the next ` +
      "machine can join within an hour with muster --clusterip 10.0.0.1:8001 --token @join.token",
  );
  assertMatch(files.join(""), /^muster-1-\S+-a\S+\nmuster-1-\S+-v\S+\n$/);
  const second = await machines.node(2, [...AT, "--token", "@/node/join.token"]);
  assertEquals(
    timeless((await (second.signal(), machines.until(second.done))).out)[0],
    [
      "join 10.0.0.1:8001: joined through node1",
    ][0],
  );

  // Who may read the folder of a voter may do everything anyway.
  kept.signal();
  await machines.until(kept.done);
  const again = await machines.node(1, ["--data", "/node", "--new-admin-token", "/new"]);
  await machines.until(
    again.line(/^wrote an admin token to \/new: revoke the lost ones/),
  );
  assertEquals([...machines.secrets], ["/node/admin.token", "/node/join.token", "/new"]);
  const listed = await machines.run(["token", "list", ...AT, "--token", "@/new"]);
  assertMatch(listed.out, /^a\S+ +admin +any +- +--new-admin-token$/m);
});
