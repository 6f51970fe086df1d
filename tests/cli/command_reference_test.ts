import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { CATALOG } from "../../lib/cli/commands/mod.ts";
import { helpOf } from "../../lib/cli/output/help_text.ts";
import { commandReference, MODULE, PAGE, summariesModule } from "../../scripts/dev/commands.ts";

Deno.test("the page of all commands, and their summaries, are what their help says now", async () => {
  const written = [await Deno.readTextFile(PAGE), await Deno.readTextFile(MODULE)];
  assertEquals(
    written.join() === [await commandReference(), await summariesModule()].join(),
    true,
    "write it anew: deno run --allow-read --allow-write scripts/dev/commands.ts",
  );
});

Deno.test("the help's first screen has a node's three flags and a first day's commands", async () => {
  const help = await helpOf(await CATALOG.node(), CATALOG);
  const screen = help.split("\n").slice(0, 24).join("\n");
  assertMatch(
    screen,
    /Start a node:\n +--myport .*\n +--clusterip .*\n +--makeMasterOnError .*\n\nGet started:/,
  );
  for (
    const name of ["machine", "certs", "postgres", "deploy", "backups", "alerts", "status", "logs"]
  ) {
    assertStringIncludes(screen, `\n  ${name} `);
  }
});
