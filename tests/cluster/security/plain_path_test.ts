import { assert, assertEquals } from "@std/assert";
import { moduleGraph } from "../../support/loaded_modules.ts";

/** Directories of `lib` that load only when they are used. */
const OPTIONAL_DIRECTORIES = Object.entries({
  "": "console_api testing",
  "base/": "etcd_protocol simulation",
  "base/io/": "databases disk etcd http nodejs processes tls",
  "cli/": "completion",
  "cli/commands/": "dev init sandbox top",
  "cluster/": "rehearsal",
  "hosting/": "postgres secrets web",
  "hosting/apps/": "agent files master",
  "hosting/workers/": "configuration offers programs supervision",
  "messaging/": "etcd queues/postgres transactions/resources",
  "monitoring/": "tracing",
}).flatMap(([parent, names]) => names.split(" ").map((name) => `lib/${parent}${name}/`));

/** So does this directory, but not its subdirectories: every node reads tokens by their rules. */
const SECURITY = "lib/cluster/security/";

function isOptional(url: string): boolean {
  return /^node:|^npm:(?!\/?(?:deno-std|fast-string-width|leven)@)/.test(url) ||
    url.replace(/[^/]+$/, "").endsWith(SECURITY) ||
    OPTIONAL_DIRECTORIES.some((directory) => url.includes(directory));
}

Deno.test("a plain node starts without optional features and Node.js built-ins", async () => {
  for (const directory of [...OPTIONAL_DIRECTORIES, SECURITY]) {
    assert(Deno.statSync(new URL(`../../../${directory}`, import.meta.url)).isDirectory);
  }
  for (const path of ["lib/mod.ts", "lib/cli/commands/node_command.ts"]) {
    const { loaded, all } = await moduleGraph(path);
    assert(loaded.length > 50, "the graph was read");
    assertEquals(loaded.filter(isOptional), [], path);
    assert(all.some(isOptional), "it would be seen");
  }
});
