import { assertEquals, assertStringIncludes } from "@std/assert";
import { Child, PROGRAM } from "../support/child.ts";
import { afterTest } from "../support/after_test.ts";
import { inFolder } from "../support/in_folder.ts";

const TOP = new URL("../../", import.meta.url).pathname;

/** Copies a folder; what a change of a file does is then seen by whoever runs from there. */
function copy(from: string, to: string, change = ""): void {
  Deno.mkdirSync(to, { recursive: true });
  for (const { name, isDirectory } of Deno.readDirSync(from)) {
    if (isDirectory) copy(`${from}/${name}`, `${to}/${name}`, change);
    else if (change === "") Deno.copyFileSync(`${from}/${name}`, `${to}/${name}`);
    else if (name.endsWith(".ts")) append(`${to}/${name}`, change);
  }
}

function copyProgram(folder: string): void {
  copy(`${TOP}lib`, `${folder}/lib`);
  for (const file of ["main.ts", "deno.json", "deno.lock"]) {
    Deno.copyFileSync(TOP + file, `${folder}/${file}`);
  }
}

const FOUND = ["--clusterip", "127.0.0.1:1", "--makeMasterOnError"];
const OTHER_VERSION = "\nthrow new Error('another version');\n";
const ANNOUNCE = "\nconsole.log('preloaded');\n";

function append(path: string, text: string): void {
  Deno.writeTextFileSync(path, text, { append: true });
}

async function startFrom(folder: string, flags = FOUND, permission = "--allow-net") {
  const run = [Deno.execPath(), "run", permission, `${folder}/main.ts`];
  const node = new Child([...run, "--myport", "0", ...flags]);
  afterTest(() => node.kill());
  const [, address = ""] = await node.printed(/^ready \S+ (\S+)/m);
  const ask = (...args: string[]) =>
    new Child([...PROGRAM, ...args, "--clusterip", address]).ended();
  return { node, address, ask };
}

Deno.test("a node goes on, and answers everything, when its sources are another version's", async () => {
  await inFolder(async (folder) => {
    copyProgram(folder);
    // The last module that a node preloads.
    append(`${folder}/lib/monitoring/metrics/own_numbers.ts`, ANNOUNCE);
    const { node, ask } = await startFrom(folder);
    await node.printed(/^preloaded$/m);
    // As a new version does, of which these two do not fit the old one.
    copy(`${TOP}lib`, `${folder}/lib`, OTHER_VERSION);
    for (const args of [["ps"], ["status", "--cluster"], ["top", "--once"]]) {
      const { code, err } = await ask(...args);
      assertEquals([code, err], [0, ""], args.join(" "));
    }
    for (const command of ["queue create mail", "publish news 1 --wait", "tx list"]) {
      const { code, err } = await ask(...command.split(" "));
      assertEquals(code, 0, `${command}: ${err}`);
    }
    const { err } = await ask("reload", "--config");
    assertStringIncludes(err, "This node was started without a file");
    node.signal("SIGTERM");
    assertEquals((await node.ended()).code, 0);
  });
});

Deno.test("a node that cannot load the master's code warns, and stops when it needs it", async () => {
  await inFolder(async (folder) => {
    copyProgram(folder);
    for (const file of ["queues/embedded/master.ts", "transactions/roles.ts"]) {
      Deno.writeTextFileSync(`${folder}/lib/messaging/${file}`, OTHER_VERSION);
    }
    for (const [feature, command] of [["queues", "queue"], ["transactions", "tx"]] as const) {
      const { node, address, ask } = await startFrom(folder);
      await node.printed(new RegExp(`Cannot load the code for ${feature}; .*another version`));
      assertEquals((await ask("status")).code, 0);
      const asking = new Child([...PROGRAM, command, "list", "--clusterip", address]);
      const { code, err } = await node.ended().finally(() => asking.kill());
      // A service manager restarts it after this code.
      assertEquals(code, 1);
      assertStringIncludes(err, `is no longer a member: Cannot load the code for ${feature}`);
    }
  });
});

Deno.test("a member preloads the master's code for deploys if another accepts them", async () => {
  await inFolder(async (folder) => {
    copyProgram(folder);
    append(`${folder}/lib/hosting/apps/master/mod.ts`, ANNOUNCE);
    const flags = [...FOUND, "--deploys", "--insecure", "--data", `${folder}/data`];
    const host = await startFrom(TOP, flags, "--allow-all");
    const { node } = await startFrom(folder, ["--clusterip", host.address]);
    await node.printed(/^preloaded$/m).finally(() => Promise.all([node.kill(), host.node.kill()]));
  });
});
