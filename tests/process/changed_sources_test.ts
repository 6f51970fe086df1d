import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { PRELOAD_MS } from "../../lib/node/lifecycle.ts";
import { Child, PROGRAM } from "../cli/child.ts";
import { inFolder } from "../support/in_folder.ts";

const TOP = new URL("../../", import.meta.url).pathname;

/** Copies a folder; what a change of a file does is then seen by whoever runs from there. */
function copy(from: string, to: string, change = ""): void {
  Deno.mkdirSync(to, { recursive: true });
  for (const { name, isDirectory } of Deno.readDirSync(from)) {
    if (isDirectory) copy(`${from}/${name}`, `${to}/${name}`, change);
    else if (change === "") Deno.copyFileSync(`${from}/${name}`, `${to}/${name}`);
    else if (name.endsWith(".ts")) {
      Deno.writeTextFileSync(`${to}/${name}`, change, { append: true });
    }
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

async function startFrom(folder: string, flags = FOUND, permission = "--allow-net") {
  const run = [Deno.execPath(), "run", permission, `${folder}/main.ts`];
  const node = new Child([...run, "--myport", "0", ...flags]);
  const [, address = ""] = await node.printed(/^ready \S+ (\S+)/m);
  const ask = (...args: string[]) =>
    new Child([...PROGRAM, ...args, "--clusterip", address]).ended();
  const status = async () => JSON.parse((await ask("status", "--json")).out);
  const preloaded = async () => {
    while ((await status()).uptimeMs < 2 * PRELOAD_MS);
    // However busy the machine is, these commands are more work than the preloading.
    for (let count = 0; count < 3; count++) await status();
  };
  return { node, address, ask, status, preloaded };
}

Deno.test("a node goes on, and answers everything, when its sources are another version's", async () => {
  await inFolder(async (folder) => {
    copyProgram(folder);
    const { node, ask, preloaded } = await startFrom(folder);
    await preloaded();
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
      Deno.writeTextFileSync(`${folder}/lib/${file}`, OTHER_VERSION);
    }
    for (const [feature, command] of [["queues", "queue"], ["transactions", "tx"]] as const) {
      const { node, address, ask } = await startFrom(folder);
      await node.printed(new RegExp(`Cannot load the code for ${feature}; .*another version`));
      assertEquals((await ask("status")).code, 0);
      const asking = new Child([...PROGRAM, command, "list", "--clusterip", address]);
      const { code, err } = await node.ended().finally(() => asking.kill());
      assert(code !== 0);
      assertStringIncludes(err, `Cannot load the code for ${feature}`);
    }
  });
});

Deno.test("a voter whose sources have changed can take over the deploys", async () => {
  await inFolder(async (folder) => {
    copyProgram(folder);
    const first = await startFrom(folder);
    const join = ["--clusterip", first.address];
    const [next, host] = await Promise.all([
      startFrom(folder, [...join, "--name", "next"]),
      startFrom(TOP, [...join, "--deploys", "--data", `${folder}/data`], "--allow-all"),
    ]);
    while ((await next.status()).voters.length < 3);
    await next.preloaded();
    copy(`${TOP}lib`, `${folder}/lib`, OTHER_VERSION);
    for (const args of [["transfer", "next"], ["releases"]]) {
      const { code, err } = await next.ask(...args);
      assertEquals(code, 0, err);
    }
    for (const { node } of [first, next, host]) await node.kill();
  });
});
