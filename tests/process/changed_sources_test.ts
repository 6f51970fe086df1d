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

async function startFrom(folder: string) {
  const [deno = "", ...run] = PROGRAM;
  const found = ["--myport", "0", "--clusterip", "127.0.0.1:1", "--makeMasterOnError"];
  const node = new Child([deno, ...run.slice(0, -1), `${folder}/main.ts`, ...found]);
  const [, address = ""] = await node.printed(/^ready \S+ (\S+)/m);
  const ask = (...args: string[]) =>
    new Child([...PROGRAM, ...args, "--clusterip", address]).ended();
  return { node, ask };
}

Deno.test("a node goes on, and answers everything, when its sources are another version's", async () => {
  await inFolder(async (folder) => {
    copyProgram(folder);
    const { node, ask } = await startFrom(folder);
    const uptimeMs = async () => JSON.parse((await ask("status", "--json")).out).uptimeMs;
    while (await uptimeMs() < 2 * PRELOAD_MS);
    // As a new version does, of which these two do not fit the old one.
    copy(`${TOP}lib`, `${folder}/lib`, "\nthrow new Error('another version');\n");
    for (const args of [["ps"], ["status", "--cluster"], ["top", "--once"]]) {
      const { code, err } = await ask(...args);
      assertEquals([code, err], [0, ""], args.join(" "));
    }
    for (const command of ["queue create mail", "publish news 1 --wait", "tx list", "releases"]) {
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
      Deno.writeTextFileSync(`${folder}/lib/${file}`, "throw new Error('another version');");
    }
    for (const [feature, command] of [["queues", "queue"], ["transactions", "tx"]] as const) {
      const { node, ask } = await startFrom(folder);
      await node.printed(new RegExp(`Cannot load the code for ${feature}; .*another version`));
      assertEquals((await ask("status")).code, 0);
      await ask(command, "list");
      const { code, err } = await node.ended();
      assert(code !== 0);
      assertStringIncludes(err, `Cannot load the code for ${feature}`);
    }
  });
});
