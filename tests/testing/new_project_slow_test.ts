import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { type ClusterClient, connect } from "../../lib/mod.ts";
import { inFolder, namesIn } from "../support/in_folder.ts";
import { isAlive } from "../support/is_alive.ts";
import { installedPackage } from "../support/npm_package.ts";
import { outputOf } from "../support/output_of.ts";
import { needingPython, PYTHON } from "../support/python_environment.ts";
import { Background, GO_OFFLINE, MUSTER } from "./background.ts";

/** Milliseconds for a job or a reload: it may include a compilation, on a busy machine. */
const PATIENCE_MS = 120_000;

/** The environment of a user who has installed the npm package's command, and pytest. */
async function usersVariables(): Promise<Record<string, string>> {
  const bins = [`${await installedPackage()}/node_modules/.bin`, PYTHON.replace(/\/python$/, "")];
  return {
    ...GO_OFFLINE,
    PATH: [...bins, Deno.env.get("PATH")].join(":"),
    MUSTER_CONTEXT: "none",
    npm_config_audit: "false",
  };
}

/** The result of a job, which passes through both programs of the project. */
async function welcomed(cluster: ClusterClient): Promise<unknown> {
  const queue = cluster.queue("welcome");
  return await queue.result((await queue.put({ name: "Grace" })).id, { timeoutMs: PATIENCE_MS });
}

/** Follows the manual in an empty directory: init, the test, dev with an edit, and deploy. */
async function followManual(language: string, greeter: string, more = "true"): Promise<void> {
  const env = await usersVariables();
  await inFolder(async (top) => {
    const project = `${top}/My Shop`;
    await Deno.mkdir(project);
    const shell = (line: string) => outputOf(["sh", "-c", line], project, env);
    const [, test = ""] = /Test it: +(.*)/.exec(await shell(`muster init ${language}`)) ?? [];
    await shell(`${test} && ${more}`);

    let pids: number[];
    {
      await using dev = new Background(["muster", "dev", "--myport=0", "--http=0"], project, env);
      const [, clusterip] = await dev.printed(/^ready \S+ (\S+)/m);
      await dev.printed(/greeter#\d+ is ready/);
      await dev.printed(/mailer#\d+ is ready/);
      await using cluster = await connect({ clusterip, context: "none" });
      assertEquals(await welcomed(cluster), "Sent: Hello Grace");
      await dev.printed(/sending "Hello Grace"/);

      await shell(`sed -i s/Hello/Welcome/ ${greeter}`);
      await dev.printed(/greeter#\d+ is ready[^]*greeter#\d+ is ready/);
      // That may have been a reload for something else, such as the install hook's files.
      const deadline = performance.now() + PATIENCE_MS;
      while (await welcomed(cluster) !== "Sent: Welcome Grace") {
        assert(performance.now() < deadline, "the edit did not take effect");
      }
      const listing = await shell(`muster ps --json --clusterip ${clusterip}`);
      pids = [...listing.matchAll(/"pid": ?(\d+)/g)].map(([, pid]) => Number(pid));
    }
    assertEquals([pids.length >= 2, pids.filter(isAlive)], [true, []]);
    if (language === "go") {
      // The test must build the edited program itself.
      await shell("rm bin/app");
      await assertRejects(() => shell(test), Error, "Welcome Ada");
    }

    // With --data and no --clusterip, it dials nobody.
    const flags = ["--myport=0", "--makeMasterOnError"];
    await using node = new Background(["muster", ...flags, "--deploys", "--data=data"], top, env);
    const [, clusterip] = await node.printed(/^ready \S+ (\S+)/m);
    const deployed = await shell(`muster deploy --clusterip ${clusterip}`);
    assertStringIncludes(deployed, "my-shop: release 1 is live");
    await using cluster = await connect({ clusterip, context: "none" });
    assertEquals(await welcomed(cluster), "Sent: Welcome Grace");
  });
}

Deno.test("a new TypeScript project is tested, edited and deployed", async () => {
  await followManual("typescript", "greeter.ts", "npm run check");
});

Deno.test(needingPython("a new Python project is tested, edited and deployed"), async () => {
  await followManual("python", "greeter.py");
});

Deno.test("a new Go project is tested, edited and deployed", async () => {
  await followManual("go", "greeter.go");
});

Deno.test("init in a checkout overwrites nothing, and writes all files or none", async () => {
  await inFolder(async (directory) => {
    const init = (...args: string[]) => outputOf([MUSTER, "init", ...args], directory);
    await assertRejects(() => init("rust"), Error, "use typescript, python, go");
    // This is noticed only after the first files have been written.
    await Deno.symlink("absent", `${directory}/third_party`);
    await assertRejects(() => init("go"), Error, "Cannot create a project");
    await Deno.remove(`${directory}/third_party`);
    assertEquals(namesIn(directory), []);

    for (const name of ["mailer.go", ".gitignore"]) {
      await Deno.writeTextFile(`${directory}/${name}`, "mine");
    }
    await assertRejects(() => init("go", "mailer.go"), Error, "it is not a directory");
    await assertRejects(() => init("go"), Error, "it already has mailer.go");
    assertEquals(namesIn(directory), [".gitignore", "mailer.go"]);

    assertStringIncludes(await init("py"), "Kept your .gitignore");
    assertEquals(await Deno.readTextFile(`${directory}/.gitignore`), "mine");
    const modeOf = (name: string) => Deno.statSync(`${directory}/${name}`).mode;
    assertEquals(modeOf("greeter.py"), modeOf(".gitignore"), "the umask applies");
    await outputOf(["python3", "-B", "-c", "import greeter, muster.testing"], directory);
  });
});
