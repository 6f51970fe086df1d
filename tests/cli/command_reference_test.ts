import { assert, assertEquals } from "@std/assert";
import { commandReference, MODULE, PAGE, summariesModule } from "../../scripts/dev/commands.ts";

Deno.test("the page of all commands, and their summaries, are what their help says now", async () => {
  const written = [await Deno.readTextFile(PAGE), await Deno.readTextFile(MODULE)];
  assertEquals(
    written.join() === [await commandReference(), await summariesModule()].join(),
    true,
    "write it anew: deno run --allow-read --allow-write scripts/dev/commands.ts",
  );
});

Deno.test("the help lists the three starting flags first, then the commands by topic", async () => {
  const start =
    /Start a node:\n +--myport .*\n +--clusterip .*\n +--makeMasterOnError .*\n\nMonitoring:\n +members /;
  assert(start.test(await commandReference()));
});
