import { formatAddress } from "../../base/core/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { readContexts, writeContexts } from "../access/contexts.ts";
import { EXIT, type ExitCode, UsageError } from "../exit_code.ts";
import { addressesOf, CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../arguments/flag_values.ts";
import { readMembersView } from "../output/members_table.ts";
import { readToken } from "../startup/security_flags.ts";
import { jsonLine, sanitize } from "../terminal/mod.ts";
import { tokenText } from "../../cluster/security/rules/mod.ts";
import { voterAddresses } from "../access/voter_addresses.ts";
import { membersOf, withClient } from "../access/with_client.ts";

/** `muster login`: saves a secured cluster's addresses and token. */
export const loginCommand: Command = {
  name: "login",
  summary: "save a secured cluster's address and token for later commands",
  usage: ["login [USER@]HOST [FLAGS]", "login --clusterip HOST:PORT --token @FILE [FLAGS]"],
  flags: [
    CLUSTER_FLAG,
    { name: "name", value: "NAME", summary: "name of the login (the start of the cluster's id)" },
    JSON_FLAG,
    TIMEOUT_FLAG,
  ],
  details: "With an SSH destination, creates an admin token for you, which needs root or sudo " +
    "there unless you pass --token. Later commands use SSH if the cluster's port is private. " +
    "Verifies the token and stores it in your configuration directory, readable only by " +
    "you. Commands without --clusterip use the latest login; muster context lists and selects " +
    "logins. When run from source, this needs --allow-env, and --allow-read and --allow-write " +
    "for that directory.",
  examples: [["muster login ada@203.0.113.1", "through SSH"], [
    "muster login --clusterip 10.0.0.1 --token @admin.token",
    "then: muster members",
  ]],
  arguments: [0, 1],
  connectsItself: (args) => args.positionals.length > 0,
  async run(args, context) {
    const [destination] = args.positionals;
    if (destination !== undefined) return await logInAt(destination, args, context);
    const given = args.text("token");
    if (given === undefined) {
      throw new UsageError(
        "login needs --token @FILE: the first admin token is on the node that created the " +
          "cluster",
        {
          missing: "token",
        },
      );
    }
    const token = tokenText(await readToken(given, context));
    const view = await withClient(args, context, async ({ ask }) => {
      return readMembersView(await ask({ type: "members" }));
    });
    const addresses = voterAddresses(view, membersOf(args).map(formatAddress));
    const name = args.text("name") ?? String(view.cluster).slice(0, 8);
    const { contexts } = await readContexts(context);
    const ssh = contexts[name]?.ssh;
    const isSame = addresses.some((address) => ssh?.[address] !== undefined);
    await writeContexts(context, {
      current: name,
      contexts: { ...contexts, [name]: { addresses, token, ...isSame && ssh && { ssh } } },
    });
    context.output.out(
      args.isOn("json") ? jsonLine({ name, cluster: view.cluster, addresses }) : loggedIn(name),
    );
    return EXIT.done;
  },
};

function loggedIn(name: string): string {
  return `Logged in to ${sanitize(name)}: commands now use this cluster by default`;
}

async function logInAt(
  destination: string,
  args: ParsedArguments,
  context: CommandContext,
): Promise<ExitCode> {
  const { loginThroughSsh, Ssh } = await import("../ssh/mod.ts");
  const given = args.text("token");
  await using ssh = new Ssh();
  const login = await loginThroughSsh(context, ssh, destination, {
    name: args.text("name"),
    token: given === undefined ? undefined : tokenText(await readToken(given, context)),
    address: addressesOf(args, "clusterip").map(formatAddress)[0],
  });
  context.output.out(
    args.isOn("json")
      ? jsonLine(login)
      : `${loggedIn(login.name)}\nFor the console, run muster console`,
  );
  return EXIT.done;
}
