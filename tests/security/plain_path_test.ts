import { assert, assertEquals } from "@std/assert";
import { moduleGraph } from "../support/loaded_modules.ts";

/** What loads only when it is used. The rules by which tokens are read are for everybody. */
const OPTIONAL: readonly RegExp[] = [
  /^node:/,
  /^npm:(?!\/?deno-std)/,
  /lib\/(security\/[a-z_]+\.ts$|secrets\/)/,
  /lib\/io\/(databases|disk|etcd|http|nodejs|processes|tls)\//,
  /lib\/(etcd|http|rehearsal|simulation|testing|tracing|web)\//,
  /lib\/apps\/(agent|files|master)\//,
  /lib\/workers\/(configuration|offers|programs|supervision)\//,
  /lib\/(queues\/postgres|transactions\/resources)\//,
  /lib\/cli\/(completion|dev|init|sandbox|top)\//,
];

Deno.test("a plain node starts without optional features and Node.js built-ins", async () => {
  const isOptional = (url: string) => OPTIONAL.some((shape) => shape.test(url));
  for (const path of ["lib/mod.ts", "lib/cli/commands/node_command.ts"]) {
    const { loaded, all } = await moduleGraph(path);
    assert(loaded.length > 50, "the graph was read");
    assertEquals(loaded.filter(isOptional), [], path);
    assert(all.some(isOptional), "it would be seen");
  }
});
