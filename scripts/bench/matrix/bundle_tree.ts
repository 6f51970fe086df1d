/**
 * Bundles a tree's command and libraries with that tree's own packaging scripts.
 *
 *     bundle_tree.ts ROOT_URL DIRECTORY  also writes the command line to DIRECTORY/command.json
 *
 * @module
 */
import { cpSync } from "node:fs";
import { dirname } from "node:path";

if (import.meta.main) {
  const [root = "", directory = ""] = Deno.args;
  const load = (name: string) => import(`${root}scripts/package/${name}.ts`);
  const { installedCommand, installedMain } = await load("installed");
  // The slow tests' shared bundle is of this checkout, which may not be `root`.
  Deno.env.delete("MUSTER_TEST_INSTALLED");
  cpSync(dirname(await installedMain()), directory, { recursive: true });
  await (await load("nodejs_modules")).buildForNodejs(`${directory}/nodejs`);
  await (await load("modules")).lowerSyntax(`${directory}/nodejs`);
  await Deno.writeTextFile(`${directory}/nodejs/package.json`, '{ "type": "module" }');
  const command = installedCommand(`${directory}/main.js`);
  await Deno.writeTextFile(`${directory}/command.json`, JSON.stringify(command));
}
