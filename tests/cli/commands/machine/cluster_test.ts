/** Tests the cluster client of `muster machine` on a simulated cluster, and its output order. */
import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { parseFlags } from "../../../../lib/cli/arguments/flags.ts";
import { versionCommand } from "../../../../lib/cli/commands/version_command.ts";
import { systemContext } from "../../../../lib/cli/system_context.ts";
import { Cluster } from "../../../../lib/cli/commands/machine/cluster.ts";
import { passwordProblems } from "../../../../lib/cli/commands/machine/passwords.ts";
import { Session } from "../../../../lib/cli/commands/machine/session.ts";
import { MemberFiles } from "../../../../lib/hosting/apps/files/mod.ts";
import { ClusterError, sleep } from "../../../../lib/base/core/mod.ts";
import { parseToken } from "../../../../lib/cluster/security/rules/mod.ts";
import { assertRun, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";

/**
 * Runs `check` with a connected client. The client needs the context of a simulated machine, which
 * only a running command gets. So this runs `muster version` with its implementation replaced, and
 * returns its output.
 */
async function withCluster(
  { machines }: DeployWorld,
  check: (cluster: Cluster) => Promise<void>,
): Promise<string> {
  const token = String(machines.files.get("/data1/admin.token")).trim();
  using _run = inject(versionCommand, "run", () => async (args, context) => {
    await using session = new Session(args, context);
    await check(await Cluster.open(session, { addresses: ["10.0.0.1:8001"], token }));
    return 0;
  });
  const run = await machines.run(["version"]);
  assertRun(run, 0);
  return run.out;
}

Deno.test("the client creates, lists and revokes tokens", async () => {
  using world = await DeployWorld.of([[]]);
  await withCluster(world, async (cluster) => {
    const admin = parseToken(await cluster.createAdminToken("ours"));
    assert(admin?.kind === "admin");
    assertEquals(await cluster.trustedPins(), [admin.pin]);
    await cluster.createJoinToken("voter", "ours");
    await cluster.revokeToken(admin.id);
    const left = (await cluster.tokens()).filter(({ note }) => note === "ours");
    assertEquals(left.map(({ kind, usesLeft }) => ({ kind, usesLeft })), [{
      kind: "voter",
      usesLeft: 1,
    }]);
    await assertRejects(() => cluster.revokeToken(admin.id), ClusterError, "There is no token");
  });
});

Deno.test("an upgrade names a live password that is only a variable's name", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const env = {
    ADMIN_PASSWORD: "${ADMIN_PASSWORD}",
    FORMAT: "${LEVEL}",
    URL: "http://u:pw@127.0.0.1:${API_PORT}/",
    TOKEN: "pa$$WORD",
  };
  assertRun(await world.deploy({ version: "v1" }, { env, literalEnv: Object.keys(env) }), 0);
  await withCluster(world, async (cluster) => {
    const problems = await passwordProblems(cluster, ["0.8.0"]);
    assertMatch(problems.join("\n"), /^shop runs .* in ADMIN_PASSWORD: .*muster secret set.*$/);
    assertEquals(await passwordProblems(cluster, ["0.8.0", "0.9.0"]), []);
  });
});

Deno.test("the client fails over even if it was given only the dead member's address", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  await withCluster(world, async (cluster) => {
    const lost = await cluster.awaitMember("10.0.0.1:8001");
    const survivor = await cluster.awaitMember("10.0.0.2:8001");
    assertEquals(await cluster.awaitHealth(lost, { mayFail: 1, needsFailover: true }), []);
    world.process(1).kill();
    assertEquals((await cluster.volumes()).volumes, []);
    assertEquals((await cluster.programs()).programs, []);
    assertEquals(await cluster.repository(), undefined);
    await cluster.remove(lost.id);
    await cluster.awaitQuorum(survivor);
    assert(await cluster.drain(survivor));
    await cluster.refresh();
    assertEquals(cluster.members.map(({ name }) => name).sort(), ["node2", "node3"]);
  });
});

/**
 * Adds a host whose files take 60 s to arrive, and waits for it with a timeout of 20 s.
 * `megabytesAt` is the progress that it reports in each second.
 */
async function awaitSlowHost(megabytesAt: (second: number) => number): Promise<string> {
  using world = await DeployWorld.of([["--deploys"]]);
  assertRun(await world.deploy({ version: "v1" }), 0);
  using _slow = inject(
    MemberFiles.prototype,
    "fetch",
    (fetch) =>
      async function (this: MemberFiles, app, files, options) {
        const { clock } = await this.disk();
        for (let second = 1; second <= 60; second++) {
          options.progress?.(megabytesAt(second) * 2 ** 20, 60 * 2 ** 20);
          await sleep(clock, 1_000);
        }
        await fetch.call(this, app, files, options);
      },
  );
  await world.add(2, "--voter", ["--deploys"]);
  return await withCluster(world, async (cluster) => {
    const member = await cluster.awaitMember("10.0.0.2:8001");
    const outcome = await cluster.awaitHealth(member, {}, 20_000).then(() => "healthy", String);
    cluster.session.say(outcome);
  });
}

Deno.test("the wait for a host lasts while its images arrive, and shows their progress", async () => {
  const output = await awaitSlowHost((second) => second);
  assertMatch(output, /^node2: receiving shop, \d+M of 60M$.*^healthy$/ms);
  assert(output.split("\n").length <= 4, output);
});

Deno.test("the wait for a host ends if its images stall, or keep starting again", async () => {
  for (const megabytesAt of [(at: number) => Math.min(at, 10), (at: number) => at % 10]) {
    assertMatch(await awaitSlowHost(megabytesAt), /node2 is not healthy: .*shop has not started/);
  }
});

Deno.test("progress and warnings stay in order when standard error is slower", async () => {
  const written: string[] = [];
  const buffered: string[] = [];
  const context = systemContext();
  context.output.out = (line) => written.push(line);
  context.output.err = (line) => buffered.push(line);
  context.output.flush = async () => {
    await Promise.resolve();
    written.push(...buffered.splice(0));
  };
  {
    await using session = new Session(parseFlags([], []), context);
    session.warn("first");
    session.say("second");
  }
  assertEquals(written, ["warning: first", "second"]);
});
