/**
 * Runs `machine reboot` against a simulated cluster. Its hosts' steps are stand-ins, without SSH.
 */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { Cluster } from "../../../../lib/cli/commands/machine/cluster.ts";
import "../../../../lib/cli/commands/machine/mod.ts";
import { Session } from "../../../../lib/cli/commands/machine/session.ts";
import "../../../../lib/cli/programs/failover_obstacles.ts";
import { Ssh } from "../../../../lib/cli/ssh/mod.ts";
import { STANDBY_REPLACE_MS } from "../../../../lib/hosting/apps/standby/limits.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";
import { StandbyWorld } from "../../../hosting/apps/standby/standby_world.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { DESK, type MachineProgram } from "../../simulated_machines.ts";

interface HostState {
  readonly machine: number;
  readonly node: string;
  state: "up" | "stopping" | "down";
  boots: number;
  owner: string;
  mark: string[];
}

/** The hosts `host1` and so on of a world's members. */
class Hosts implements Disposable {
  readonly #world: DeployWorld;
  readonly #hosts = new Map<string, HostState>();
  readonly #patches = new DisposableStack();

  constructor(world: DeployWorld) {
    this.#world = world;
  }

  static async of(world: DeployWorld): Promise<Hosts> {
    const hosts = new Hosts(world);
    const destinations: Record<string, string> = {};
    for (
      const { id, name, address } of JSON.parse(await world.succeed("members", "--json")).members
    ) {
      const machine = Number(name.slice(4));
      destinations[address] = `host${machine}`;
      hosts.#hosts.set(`host${machine}`, {
        machine,
        node: id,
        state: "up",
        boots: 0,
        owner: "",
        mark: [],
      });
    }
    const login = hosts.#start(["login", "-e", "10.0.0.1:8001", "--token", "@/data1/admin.token"]);
    assertRun(await world.machines.until(login.done), 0);
    hosts.#patches.use(inject(Ssh.prototype, "connect", () => () => Promise.resolve()));
    hosts.#patches.use(inject(Cluster, "open", (open) => async (session, entry) => {
      const cluster = await open(session, entry);
      Object.assign(cluster.destinations, destinations);
      return cluster;
    }));
    hosts.#patches.use(
      inject(
        Session.prototype,
        "step",
        () =>
          async function (this: Session, { destination }, step, args = []) {
            const report = await hosts.#step(this.run, destination, step, args.map(String));
            return (key) => report[key] ?? [];
          },
      ),
    );
    return hosts;
  }

  /** The hosts that have been told to reboot, and have not booted. */
  get away(): HostState[] {
    return [...this.#hosts.values()].filter(({ state }) => state !== "up");
  }

  start(...words: string[]): MachineProgram {
    return this.#start(["machine", "reboot", ...words]);
  }

  end({ done }: MachineProgram): Promise<Run> {
    return this.#world.machines.until(done);
  }

  /** Waits until a host is told to reboot, and stops its node. */
  async shutDown(): Promise<HostState> {
    await this.#world.until(() => this.away.length > 0, () => "No host reboots");
    const host = this.away[0]!;
    // The old boot still answers a poll.
    await this.#world.machines.pass(8_000);
    const node = this.#world.nodes.get(host.machine)!;
    node.signal("SIGTERM");
    await this.end(node);
    host.state = "down";
    return host;
  }

  async boot(host: HostState, nodeDelayMs = 0): Promise<void> {
    assertEquals(this.away, [host]);
    Object.assign(host, { state: "up", boots: host.boots + 1, owner: "" });
    await this.#world.machines.pass(nodeDelayMs);
    await this.#world.boot(host.machine);
  }

  async drained(): Promise<string[]> {
    return JSON.parse((await this.#world.run("status", "--json")).out).drained ?? [];
  }

  [Symbol.dispose](): void {
    this.#patches.dispose();
  }

  #start(words: string[]): MachineProgram {
    return this.#world.machines.start(DESK + 1, words, { environment: { HOME: "/home" } });
  }

  #step(run: string, destination: string, step: string, args: string[]): Record<string, string[]> {
    const host = this.#hosts.get(destination);
    if (!host || host.state === "down") throw new ClusterError("NO_CLUSTER", `No ${destination}`);
    if (step === "inspect") host.owner = run;
    if (host.owner !== run) throw new ClusterError("FAILED", "Another command has taken over");
    if (step === "mark_reboot" || step === "unmark_reboot") host.mark = args;
    if (step === "reboot") host.state = "stopping";
    return { id: [`${destination}-${host.boots}`], node: [host.node], mark: host.mark };
  }
}

Deno.test("rebooting all hosts keeps an application running, on the same two copies", async () => {
  using world = await StandbyWorld.deployed();
  using hosts = await Hosts.of(world);
  const command = hosts.start();
  const order = [];
  while (order.length < 3) {
    const host = await hosts.shutDown();
    order.push(host.machine);
    assertEquals(world.running, host.machine === 1 ? "2:v1" : "1:v1");
    if (host.machine === 2) await world.machines.pass(STANDBY_REPLACE_MS + 10_000);
    await hosts.boot(host);
  }
  assertRun(await hosts.end(command), 0, "3 of 3 members are rebooted");
  assertEquals(order.at(-1), 1, "The master is last");
  await world.protects(2, 1, 0);
  assertEquals(world.losses, []);
  assertEquals(await hosts.drained(), []);
});

Deno.test("a second command takes no second host down, and finishes the first", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  using hosts = await Hosts.of(world);
  const file = { volumes: { files: { path: "files" } } };
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node2"), 0);
  assertRun(await hosts.end(hosts.start("node9")), 1, "Nothing was changed");

  const first = hosts.start("node2");
  await world.machines.until(first.line(/rebooting/));
  assertRun(await hosts.end(hosts.start("host3")), 1, "about to reboot it");
  const host = await hosts.shutDown();
  first.process.kill();
  assertRun(await hosts.end(hosts.start("host3")), 1, "wait until node2 is up");
  await hosts.boot(host);
  assertEquals(await hosts.drained(), ["node2"]);
  assertRun(await hosts.end(hosts.start("node2")), 0, "finishing an interrupted reboot");
  assertEquals([await hosts.drained(), hosts.away, host.mark], [[], [], []]);

  const last = hosts.start("node1", "node2", "--timeout", "20s");
  assert(await hosts.shutDown() === host);
  const stopped = await hosts.end(last);
  assertRun(stopped, 1, "host2 did not come back", "muster machine reboot node1");
  assertMatch(stopped.err, /while node2 reboots, shop.* stops/);
  assertEquals([await hosts.drained(), hosts.away], [[], [host]]);

  // The host still has that command's mark, but this drain is the operator's.
  await hosts.boot(host);
  await world.run("drain", "node2");
  const again = hosts.start("node2");
  await hosts.boot(await hosts.shutDown());
  assertRun(await hosts.end(again), 0, "host2: stays drained");
  assertEquals(await hosts.drained(), ["node2"]);
});

Deno.test("an operator's drain during the reboot outlasts it", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  using hosts = await Hosts.of(world);
  const command = hosts.start("node2");
  const host = await hosts.shutDown();
  await world.run("drain", "node2");
  await hosts.boot(host);
  assertRun(await hosts.end(command), 0, "host2: stays drained");
  assertEquals(await hosts.drained(), ["node2"]);
});

for (const count of [1, 2]) {
  Deno.test(`a cluster of ${count} warns of its outage, and is rebooted`, async () => {
    using world = await DeployWorld.of(Array(count).fill(["--deploys"]));
    using hosts = await Hosts.of(world);
    assertRun(await world.deploy({ version: "v1" }), 0);
    const before = world.running;
    const command = hosts.start();
    for (let done = 0; done < count; done++) await hosts.boot(await hosts.shutDown());
    assertRun(await hosts.end(command), 0, "the cluster has no quorum");
    assertEquals(world.running, before);
  });
}

Deno.test("a program that fails to move stops the command, unless it is forced", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  using hosts = await Hosts.of(world);
  const file = { programs: { app: { ...DAEMON, replicas: 1 } } };
  assertRun(await world.deploy({ version: "v1", fails: { app: [2, 3] } }, file), 0);
  assertRun(await hosts.end(hosts.start("node1")), 1, "shop/app did not move off node1");
  assertEquals([await hosts.drained(), hosts.away], [[], []]);
  const forced = hosts.start("node1", "--force");
  await hosts.boot(await hosts.shutDown());
  assertRun(await hosts.end(forced), 0);
});

Deno.test("no host reboots while another's node is down, even with a spare voter", async () => {
  using world = await DeployWorld.of(Array(4).fill(["--deploys"]));
  using hosts = await Hosts.of(world);
  world.nodes.get(2)!.signal("SIGTERM");
  await world.machines.pass(40_000);
  assertRun(await hosts.end(hosts.start("node3", "--timeout", "10s")), 1, "node2 is down");
  assertEquals([await hosts.drained(), hosts.away], [[], []]);
});

Deno.test("a node may start minutes after its host's sshd", async () => {
  using world = await DeployWorld.of(Array(3).fill(["--deploys"]));
  using hosts = await Hosts.of(world);
  const command = hosts.start("node2");
  await hosts.boot(await hosts.shutDown(), 140_000);
  assertRun(await hosts.end(command), 0);
});
