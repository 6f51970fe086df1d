import { assertEquals } from "@std/assert";
import { idOf } from "../../support/street.ts";
import { PlayedPrograms } from "../played_machine.ts";
import { answering, type Moment, runWith, type Said } from "../played_member.ts";
import { SimulatedMachines } from "../simulated_machines.ts";

const RUN = ["run", "--on-master", "--", "job", "--now"];

/** The node beside the program says that a member is the master: 0 is itself. */
const master = (member: number | null, term: number) => ({
  ...{ type: "event", event: "master", master: member === null ? null : idOf(member), term },
});

/** Runs a program beside a node that says so, and gives what became of it in each term. */
async function beside(
  says: (programs: PlayedPrograms, moment: Moment) => readonly Said[],
  echo: object | ((moment: Moment) => object | undefined) = { body: null },
) {
  const programs = new PlayedPrograms();
  const { code, out, err } = await runWith(
    RUN,
    answering({
      watch: (_, moment) => says(programs, moment),
      echo: (_, moment) => typeof echo === "function" ? echo(moment) : echo,
    }),
    { machine: programs },
  );
  const terms = programs.started.map(({ command, environment, signals }) => {
    assertEquals([command, environment["MUSTER_NODE"]], ["job --now", "node0"]);
    return [environment["MUSTER_TERM"], ...signals].join(" ");
  });
  return [code, out + err, ...terms];
}

Deno.test("run starts the program in each term in which the local node is master, and in no other", async () => {
  const first = { type: "watch", master: idOf(1), term: 2, members: [] };
  const ends = (programs: PlayedPrograms) => () => programs.started.at(-1)?.end(9);
  assertEquals(
    await beside((programs) => [
      first,
      ...[100, master(0, 3), 100, master(0, 3), { type: "event", event: "voters" }, 100],
      ...[master(0, 4), 100, master(null, 4), 100, master(1, 5), 100, master(0, 6), 100],
      ends(programs),
    ]),
    [9, "", "3 SIGTERM", "4 SIGTERM", "6"],
  );
  assertEquals(
    await beside((programs) => [{ ...first, master: idOf(0) }, 100, ends(programs)]),
    [9, "", "2"],
  );
  // The next term waits until the program of the last one has ended: here it has to be killed.
  assertEquals(
    await beside((programs) => {
      programs.isStubborn = true;
      const isAlone = () => assertEquals(programs.started.length, 1);
      return [master(0, 3), 100, master(0, 4), 4_900, isAlone, 200, ends(programs)];
    }),
    [9, "", "3 SIGTERM SIGKILL", "4"],
  );
});

Deno.test("a signal goes to the running program, and otherwise ends the command", async () => {
  assertEquals(
    await beside((_, { program }) => [master(0, 3), 100, () => program.signal("SIGUSR1")]),
    [143, "", "3 SIGUSR1"],
  );
  assertEquals(
    await beside((_, { program }) => [master(1, 3), 100, () => program.signal()]),
    [0, ""],
  );
  assertEquals(
    await beside((_, { program }) => [
      ...[master(0, 3), 100, master(1, 4), 100, () => program.signal()],
    ]),
    [0, "", "3 SIGTERM"],
  );
  // It is being ended already: it had no say in that.
  assertEquals(
    await beside((programs, { program }) => {
      programs.isStubborn = true;
      return [master(0, 3), 100, master(1, 4), 100, () => program.signal(), 100, master(0, 5)];
    }),
    [0, "", "3 SIGTERM SIGINT SIGKILL"],
  );
});

Deno.test("the program stops when the node is silent for a second, and restarts when it answers", async () => {
  let asked = 0;
  const isSilent = () => asked > 3 && asked < 6;
  const said = await beside(
    (programs) => [master(0, 3), ...asked > 3 ? [100, () => programs.started.at(-1)?.end(9)] : []],
    () => {
      asked++;
      return isSilent() ? undefined : { body: null };
    },
  );
  assertEquals(said, [
    ...[9, "muster: waiting for the node at 10.0.0.0:8001", "3 SIGTERM", "3"],
  ]);
});

Deno.test("run waits for its node, reports each outage once, and exits on another cluster", async () => {
  const machines = new SimulatedMachines();
  const programs = new PlayedPrograms();
  const at = ["--clusterip", "10.0.0.1", "--insecure"];
  const [run = "", flag = "", ...command] = RUN;
  const beside = machines.start(2, [run, flag, ...at.slice(0, 2), ...command], {
    machine: programs,
  });
  await machines.pass(5_000);
  const folder = ["--data", "/node", "--makeMasterOnError"];
  const node = await machines.node(1, [...at, ...folder]);
  const job = await machines.until(programs.run(1));
  node.process.kill();
  await machines.pass(3_000);
  assertEquals(job.signals, ["SIGTERM"]);
  const again = await machines.node(1, [...at, ...folder]);
  const second = await machines.until(programs.run(2));
  assertEquals([job, second].map(({ environment }) => environment["MUSTER_TERM"]), ["1", "2"]);
  again.process.kill();
  await machines.node(1, [...at, "--makeMasterOnError"]);
  const { code, err } = await machines.until(beside.done);
  const waiting = "muster: waiting for the node at 10.0.0.1:8001";
  assertEquals([code, err.split("\n").slice(0, 2)], [4, [waiting, waiting]]);
  assertEquals([second.signals, programs.started.length], [["SIGTERM"], 2]);
});

Deno.test("after a login, run waits for this machine's node, and follows no other", async () => {
  const machines = new SimulatedMachines();
  const environment = { HOME: "/person" };
  const flags = ["--clusterip", "10.0.0.1", "--makeMasterOnError", "--secure", "--data", "/node"];
  const node = await machines.node(1, flags);
  await machines.until(node.line(/full access/));
  const token = ["--token", "@/node/admin.token"];
  await machines.run(["login", "-e", "10.0.0.1", "--name", "shop", ...token], { environment });
  node.process.kill();

  const start = (machine: number, ...more: string[]) => {
    const programs = new PlayedPrograms();
    const args = RUN.toSpliced(2, 0, ...more);
    return { programs, command: machines.start(machine, args, { environment, machine: programs }) };
  };
  const local = start(1);
  const others = [start(2), start(3, "--context", "shop", ...token)];
  const explicit = start(4, "--clusterip", "10.0.0.1");
  await machines.pass(3_000);
  machines.start(local.command, ["--host", "10.0.0.1", ...flags]);
  for (const { programs } of [local, explicit]) await machines.until(programs.run(1));
  await machines.pass(3_000);
  for (const { programs, command } of others) {
    assertEquals(programs.started.length, 0);
    command.signal();
    const { code, err } = await machines.until(command.done);
    assertEquals([code, err], [
      0,
      "muster: waiting for a node on this machine; to follow another, name it with --clusterip",
    ]);
  }
});

Deno.test("run warns when signals cannot reach children, and needs --on-master", async () => {
  const programs = new PlayedPrograms();
  programs.limits = "signals reach job alone";
  const never = answering({ watch: (_, { program }) => [master(1, 3), () => program.signal()] });
  const notes = [[], ["--json"]].map(async (flags) =>
    (await runWith(["run", "--on-master", ...flags, "--", "job"], never, { machine: programs })).err
  );
  assertEquals(await Promise.all(notes), ["muster: signals reach job alone", ""]);
  const nowhere = await runWith(["run", "--", "job"], never, { machine: programs });
  assertEquals([nowhere.code, nowhere.err.split("\n")[0]], [
    2,
    "muster: run needs --on-master",
  ]);
});
