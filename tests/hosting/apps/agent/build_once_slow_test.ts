import { assertEquals, assertStringIncludes } from "@std/assert";
import { AppInstaller } from "../../../../lib/hosting/apps/agent/app_installer.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../deploy_world.ts";
import type { MemoryFileSystem } from "../files/memory_file_system.ts";

const DEPLOYS = ["--deploys"];
const FILE = { build: { command: ["build"], outputs: ["./out/site/"] } };

/** Three voters, whose every build has another result. */
class BuildWorld extends DeployWorld {
  /** What each machine's program last found in its release. */
  readonly seen = new Map<number, string>();
  /** Changes what a build leaves. */
  afterBuild: (files: MemoryFileSystem, directory: string) => unknown = () => {};

  static async start(): Promise<BuildWorld> {
    const world = new BuildWorld();
    const { machines, machines: { scriptsOf } } = world;
    let builds = 0;
    machines.scriptsOf = (process) => {
      const [scripts, files] = [scriptsOf(process), machines.fileSystem(process.number)];
      return {
        sh(script) {
          const { cwd = "", command } = script.start;
          if (command.at(-1) === "build") {
            files.put(`${cwd}/out/site/a/id`, `build ${++builds}`);
            files.put(`${cwd}/out/site/a.css`, "");
            files.put(`${cwd}/out/unlisted`, " and more");
            void files.remove(`${cwd}/out/site/stale`);
            world.afterBuild(files, cwd);
          }
          return scripts["sh"]!(script);
        },
        app(script) {
          const texts = ["site/a/id", "site/stale", "unlisted"]
            .map((path) => files.text(`${script.start.cwd}/out/${path}`));
          world.seen.set(process.number, texts.join(""));
          return scripts["app"]!(script);
        },
      };
    };
    await world.found(1, DEPLOYS);
    for (const machine of [2, 3]) await world.add(machine, "--voter", DEPLOYS);
    await machines.pass(3_000);
    return world;
  }

  /** The different results that the members run. */
  get builds(): string[] {
    return [...new Set(this.seen.values())];
  }
}

Deno.test("a build with outputs runs once for a release, and every member runs its result", async () => {
  using world = await BuildWorld.start();
  world.machines.fileSystem().put("/shop/out/site/stale", " and a local file");
  assertRun(await world.deploy({ version: "v1" }, FILE), 0, "node1 build: build of v1 ran");
  assertEquals(world.builds, ["build 1"]);
  assertRun(await world.deploy({ version: "v1" }, FILE), 0, "nothing has changed");
  assertRun(await world.deploy({ version: "v2" }, FILE, "--dry-run"), 0, "0 added, 1 changed, 0 r");
  await world.add(4, "--join", DEPLOYS);
  await world.machines.pass(3_000);
  assertRun(await world.deploy({ version: "v2" }, FILE, "--approve", "node4"), 0);
  assertEquals([world.builds, world.seen.size], [["build 2"], 4]);
  await world.succeed("rollback", "shop");
  await world.reboot(1);
  await world.runs("1:v1 2:v1 3:v1 4:v1");
  assertEquals([world.builds, world.ran("build", "v1")], [["build 1"], [1]]);

  const deploy = (file = {}) => world.deploy({ version: "v3" }, { ...FILE, ...file });
  const naming = (output: string) => deploy({ build: { ...FILE.build, outputs: [output] } });
  assertRun(await naming("dist"), 1, "build failed on node1: it has not created dist");
  world.afterBuild = (files, cwd) => files.createLink(`${cwd}/out/site/keys`, "/data1");
  assertRun(await deploy(), 1, "leaves the release");
  assertRun(await naming("out/site/keys/admin.token"), 1, "is not a directory");
  world.afterBuild = (files, cwd) => files.createLink(`${cwd}/out/site/plan`, "../../plan");
  {
    using _foreign = inject(
      AppInstaller.prototype,
      "build",
      (build) =>
        async function (this: AppInstaller, ...args) {
          return { ...await build.apply(this, args), platform: "riscv64" };
        },
    );
    assertRun(await deploy(), 1, "it was built for riscv64", "release 1 is live");
  }

  // The web program is placed on the machine that cannot fail a deploy.
  await world.reboot(4, [...DEPLOYS, "--tag", "web=yes"]);
  await world.machines.pass(3_000);
  const http = { port: 0, assets: { "/a/": "out/site", "/b/": "elsewhere" } };
  const programs = { app: DAEMON, web: { command: ["absent"], http, on: { web: "yes" } } };
  assertRun(await deploy({ programs }), 0, '"assets" has no effect for elsewhere');
  const index = world.machines.fileSystem(2).text("/data2/apps/shop/assets")!.trim().split("\n");
  assertEquals(index.map((line) => JSON.parse(line)[0]), ["out/site/a/id", "out/site/a.css"]);
});

Deno.test("members never run different builds, whenever the builder or master is lost", async () => {
  using world = await BuildWorld.start();
  const { machines } = world;
  let live = "";
  for (const step of ["build", "copy", "install"]) {
    for (const fault of ["kill", "silence"] as const) {
      const version = `${fault} at ${step}`;
      const victim = fault === "kill" ? await world.master() : 1;
      world.onWrite = ({ rollouts: [rollout] }) => {
        if (rollout?.step !== step || (step === "copy" && !rollout.pending?.built)) return;
        world.onWrite = () => {};
        machines.world.after(step === "build" ? 450 : 0, () => world.process(victim)[fault]());
      };
      world.write({ version }, FILE);
      const run = await machines.until(world.start(["deploy", "/shop"], DESK + 1).done);
      // Until the copy, only the builder has the outputs.
      assertRun(run, step === "copy" && victim === 1 ? 1 : 0);
      if (run.code === 0) live = version;
      await world.boot(victim);
      await world.runs([1, 2, 3].map((machine) => `${machine}:${live}`).join(" "));
      await machines.pass(3_000);
      assertEquals(world.builds.length, 1, `${version}: ${world.builds}`);
    }
  }
});

Deno.test("a member has a release's assets while its install is still running", async () => {
  using world = await BuildWorld.start();
  await world.add(4, "--join", [...DEPLOYS, "--tag", "web=yes"]);
  await world.machines.pass(3_000);
  const http = { port: 0, assets: { "/a/": "public" } };
  const programs = { app: DAEMON, web: { command: ["absent"], http, on: { web: "yes" } } };
  world.machines.fileSystem().put("/shop/public/new.css", "");
  world.write({ version: "v1", hangs: "install" }, { programs });
  world.start(["deploy", "/shop", "--approve", "node4"]);
  await world.until(() => world.ran("install", "v1").includes(4), () => "node4 does not install");
  const index = world.machines.fileSystem(4).text("/data4/apps/shop/assets");
  assertStringIncludes(index ?? "", "public/new.css");
});
