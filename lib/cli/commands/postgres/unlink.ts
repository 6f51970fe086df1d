import { ClusterError } from "../../../base/core/mod.ts";
import { findUpdatedDatabase, POSTGRES_COMMAND_MS } from "../../../hosting/procedures/mod.ts";
import { runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import { contextSuffix } from "../../arguments/context_flag.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { AppSession } from "../apps/mod.ts";
import { FLAGS } from "./flags.ts";
import { LinkSecrets, type LinkUrls } from "./link_secrets.ts";

/** The JSON that the database's script prints for `unlink`. */
interface Unlinked extends LinkUrls {
  /** All databases of the owning role, including those left by an `import`, `copy` or `restore`. */
  readonly databases: readonly string[];
  /** How many prepared transactions the owner has. */
  readonly prepared: number;
  /** The applications in `others` whose passwords are no longer the ones that `link` gave them. */
  readonly changedLogins: readonly string[];
}

/** `muster postgres unlink`: disables an application's login, and deletes its URLs. */
export const unlinkCommand: Command = {
  name: "postgres unlink",
  summary: "end an application's access, and keep its data",
  usage: ["postgres unlink DB APP [--as NAME] [FLAGS]"],
  flags: [
    { name: "as", value: "NAME", summary: "the secret that has the URL (DATABASE_URL)" },
    ...FLAGS,
  ],
  details: "The application's connections end at once, and the secrets with this link's URLs are " +
    "deleted. Applications that share its databases keep working. To undo this, repeat the " +
    "original link command.",
  examples: [["muster postgres unlink db shop-staging", "before muster postgres drop"]],
  arguments: [2, 2],
  run: unlink,
};

async function unlink(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [server = ""] = args.positionals;
  const secrets = new LinkSecrets(args, context);
  const { app } = secrets;
  await using session = await AppSession.open(args, context);
  await findUpdatedDatabase(session, server);
  const output = await runAdmin(session, {
    app: server,
    words: ["links", "unlink", app],
    purpose: `unlink ${app}`,
    timeoutMs: timeoutOf(args) ?? POSTGRES_COMMAND_MS,
  });
  const unlinked: Unlinked = JSON.parse(output);
  const { databases, others, prepared, changedLogins } = unlinked;
  session.say(`${app} can no longer log in to ${server}, and its connections have ended`);
  const deleted = await deleteSecrets(session, secrets, unlinked);

  const contextFlag = contextSuffix(args);
  if (others.length > 0) {
    session.say(`The data stays in use by ${others.join(", ")}`);
  } else if (databases.length > 0) {
    session.say("Its data is kept. To delete it:");
    for (const name of databases) {
      session.say(`  muster postgres drop ${server} ${name}${contextFlag}`);
    }
  }
  if (others.length === 0 && prepared > 0) {
    session.warn([
      `${app} has left prepared transactions, which block vacuum: see pg_prepared_xacts`,
    ]);
  }
  for (const other of changedLogins) {
    session.warn([
      `The password of ${other} is not the one from its link. If ${app} may know it, ` +
      `reset it with muster postgres link ${server} ${other}${contextFlag}`,
    ]);
  }
  if (args.isOn("json")) {
    context.output.out(jsonLine({ app, databases, others, deleted, ...session.facts }));
  }
  return EXIT.done;
}

/**
 * Deletes the secrets that hold the link's URLs, and returns their names. It does not wait for
 * their rollout, which fails if the application cannot start without a database.
 */
async function deleteSecrets(
  session: AppSession,
  secrets: LinkSecrets,
  urls: LinkUrls,
): Promise<string[]> {
  const existing = await secrets.list();
  const deleted: string[] = [];
  for (const [name, url] of Object.entries(secrets.valuesOf(urls))) {
    if (!existing.includes(name)) continue;
    try {
      const reply = await secrets.deleteIf(name, url);
      if (reply === undefined) {
        session.say(`Kept the secret ${name}, which has another value`);
        continue;
      }
      deleted.push(name);
      const rollout = reply.rolling?.length ? "; the programs are being replaced" : "";
      session.say(`Deleted the secret ${name}${rollout}`);
    } catch (error) {
      // A secret that the live release names cannot be deleted.
      const { code, message } = ClusterError.from(error);
      if (code !== "BAD_REQUEST") throw error;
      session.warn([`${message}. Then unlink again, to delete the secret`]);
    }
  }
  return deleted;
}
