import { assertEquals } from "@std/assert";
import { installedPackage } from "../support/npm_package.ts";
import { testLanguage, testLibrary } from "./conformance.ts";
import { WorkerHost } from "./worker_host.ts";

/** Copies a program into a directory in which it imports the installed npm package. */
const withPackage = (program: string) => async (folder: string) => {
  await Deno.symlink(`${await installedPackage()}/node_modules`, `${folder}/node_modules`);
  await Deno.writeTextFile(`${folder}/package.json`, "{}");
  const source = await Deno.readTextFile(new URL(program, import.meta.url));
  await Deno.writeTextFile(
    `${folder}/main.mjs`,
    source.replaceAll('from "./', `from "${new URL("library/", import.meta.url)}`),
  );
};

const NODEJS = { name: "Node.js", interpreter: "node" };
const build = withPackage("programs/worker.mjs");

testLibrary({ ...NODEJS, client: ["node", "main.mjs"], build: withPackage("library/driver.mjs") });
testLanguage({
  ...NODEJS,
  worker: ["node", "main.mjs"],
  build,
  lacks: ["long numbers", "version check"],
});

Deno.test("the same worker runs on Deno without permissions", async () => {
  const worker = [Deno.execPath(), "run", "--no-prompt", "main.mjs"];
  await using host = await WorkerHost.start({ name: "Deno", interpreter: "deno", worker, build });
  assertEquals(await host.call("chatter"), "");
  await host.said("plain words");
  assertEquals(await host.call("ask", { service: "same", body: 7 }), { body: 7 });
});
