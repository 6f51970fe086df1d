import { assertEquals, assertRejects } from "@std/assert";
import { tokenOf, tokenText } from "../../../lib/cluster/security/rules/mod.ts";
import { nodeCommand } from "../../../lib/cli/commands/node_command.ts";
import { UsageError } from "../../../lib/cli/exit_code.ts";
import { parseFlags } from "../../../lib/cli/arguments/flags.ts";
import { securityOf } from "../../../lib/cli/startup/security_flags.ts";

const [VOTER, JOIN, CLIENT, ADMIN] = (["voter", "join", "client", "admin"] as const)
  .map((kind) => tokenOf(kind, "a".repeat(64), "b".repeat(10), "c".repeat(40)));

/** A machine whose input is a voter's token, and whose only file is one to join. */
const MACHINE = {
  readInput: () => Promise.resolve(`${tokenText(VOTER!)}\n`),
  readFile: (path: string) => Promise.resolve(path === "/join" ? tokenText(JOIN!) : "odd"),
};

function chosen(typed: string) {
  const args = parseFlags(typed.split(" ").filter((each) => each !== ""), nodeCommand.flags);
  return securityOf(args, MACHINE);
}

Deno.test("a node founds a secured cluster, or joins one by a token for machines", async () => {
  const table: [typed: string, choice: Awaited<ReturnType<typeof chosen>>][] = [
    ["", undefined],
    ["--insecure", undefined],
    ["--secure --makeMasterOnError", { founds: true }],
    ["--new-admin-token /admin", { founds: false, newAdminToken: "/admin" }],
    [`--token ${tokenText(VOTER!)}`, { founds: false, token: VOTER! }],
    [`--token ${tokenText(JOIN!)}`, { founds: false, token: JOIN! }],
    ["--token @/join", { founds: false, token: JOIN! }],
    ["--token -", { founds: false, token: VOTER! }],
  ];
  for (const [typed, choice] of table) assertEquals(await chosen(typed), choice, typed);
});

Deno.test("conflicting security flags are refused", async () => {
  const old = "--new-admin-token needs an existing member: start it with its --data, and without";
  const one = "--insecure cannot be combined with --secure or --token";
  const client =
    "That is an access token: joining needs a join token (muster token create --voter or --join)";
  const shape = 'is not a token: tokens start with "muster-1-" and have 126 characters';
  const table: [typed: string, says: string, missing?: string][] = [
    ["--secure", "--secure creates a cluster: add --makeMasterOnError", "makeMasterOnError"],
    ["--secure --makeMasterOnError --new-admin-token /a", `${old} --secure`],
    ["--token @/join --new-admin-token /a", `${old} --token`],
    ["--secure --makeMasterOnError --insecure", one],
    ["--token @/join --insecure", one],
    [
      "--secure --makeMasterOnError --token @/join",
      "--secure creates a cluster and --token joins one: use only one of them",
    ],
    [`--token ${tokenText(CLIENT!)}`, client],
    [`--token ${tokenText(ADMIN!)}`, client],
    // It may be a secret all the same: it is not quoted.
    ["--token secret", `That ${shape}; to read a file, prefix it with @, like @join.token`],
    ["--token @/odd", `The content of @/odd ${shape}`],
  ];
  for (const [typed, says, missing] of table) {
    const error = await assertRejects(() => chosen(typed), UsageError);
    assertEquals([error.message, error.missing], [says, missing], typed);
  }
});
