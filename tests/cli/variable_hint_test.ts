import { assertEquals } from "@std/assert";
import type { CommandContext } from "../../lib/cli/context.ts";
import { UsageError } from "../../lib/cli/exit_code.ts";
import { parseFlags } from "../../lib/cli/arguments/flags.ts";
import {
  unreadFlags,
  variableHint,
  withVariableHint,
} from "../../lib/cli/arguments/unread_variables.ts";
import { ClusterError } from "../../lib/base/core/mod.ts";

const FLAGS = [
  { name: "token", value: "T", summary: "" },
  { name: "clusterip", value: "A", summary: "" },
  { name: "json", summary: "" },
];

Deno.test("a variable is unread if its flag is absent and reading it is not permitted", () => {
  const unread = (typed: string[], mayRead?: (name: string) => boolean) =>
    unreadFlags(
      { ...mayRead === undefined ? {} : { mayReadVariable: mayRead } } as CommandContext,
      ["token", "clusterip", "json"],
      parseFlags(typed, FLAGS),
    );
  assertEquals(unread([]), []);
  assertEquals(unread([], () => false), ["token", "clusterip", "json"]);
  assertEquals(unread(["--token", "x", "--json"], () => false), ["clusterip"]);
  assertEquals(unread([], (name) => name === "MUSTER_TOKEN"), ["clusterip", "json"]);
});

Deno.test("the hint names the variables that could have helped, and keeps what the error is", () => {
  assertEquals(variableHint([]), "");
  const [one, two] = [variableHint(["token"]), variableHint(["token", "clusterip"])];
  assertEquals([one.includes("MUSTER_TOKEN is"), two.includes("MUSTER_CLUSTERIP are")], [
    true,
    true,
  ]);
  const error = new ClusterError("NO_CLUSTER", "nobody answers", { details: { tried: ["a:1"] } });
  const told = withVariableHint(error, ["clusterip"]) as ClusterError;
  assertEquals([told.code, told.details], ["NO_CLUSTER", { tried: ["a:1"] }]);
  assertEquals(told.message, `nobody answers${variableHint(["clusterip"])}`);
  assertEquals(withVariableHint(error, []), error);
  const usage = new UsageError("too few arguments");
  assertEquals(withVariableHint(usage, ["token"]), usage);
});

Deno.test("which variable could have helped follows from what went wrong", () => {
  const unread = ["clusterip", "makeMasterOnError", "myport", "timeout", "data"];
  const table: [thrown: unknown, variables: string][] = [
    [new ClusterError("NO_CLUSTER", "x"), "MUSTER_CLUSTERIP and MUSTER_MAKE_MASTER_ON_ERROR are"],
    [new ClusterError("ADDRESS_TAKEN", "x"), "MUSTER_MYPORT is"],
    [new ClusterError("TIMEOUT", "x"), "MUSTER_TIMEOUT is"],
    [new ClusterError("TIMEOUT", "x", { details: { missing: "data" } }), "MUSTER_DATA is"],
    [new ClusterError("NO_QUORUM", "x"), ""],
    [new UsageError("x", { missing: "data" }), "MUSTER_DATA is"],
    [new UsageError("x", { missing: "token" }), ""],
    [new Error("x"), ""],
  ];
  for (const [thrown, variables] of table) {
    const told = withVariableHint(thrown, unread) as Error;
    const hint = variables === "" ? "" : `; ${variables} ignored without --allow-env`;
    assertEquals([told.message, told.constructor], [`x${hint}`, (thrown as Error).constructor]);
  }
});
