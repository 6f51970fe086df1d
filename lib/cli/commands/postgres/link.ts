import { isAppName } from "../../../hosting/apps/config/mod.ts";
import { ClusterError } from "../../../base/core/mod.ts";
import { checkSecretName, type SecretsSet } from "../../../hosting/secrets/mod.ts";
import { findUpdatedDatabase, POSTGRES_COMMAND_MS } from "../../../hosting/procedures/mod.ts";
import { runAdmin } from "../../../hosting/procedures/postgres/mod.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { AppSession } from "../apps/mod.ts";
import { rollSecrets } from "../../programs/secret_rollout.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { FLAGS } from "./flags.ts";
import { LinkSecrets, type LinkUrls } from "./link_secrets.ts";

/** `--with`, `--also` and `--extension`, named like the fields of `Link` in `links/linking.py`. */
interface LinkOptions {
  readonly partner: string | undefined;
  readonly suffixes: readonly string[];
  readonly extensions: readonly string[];
}

/** The JSON that the database's script `admin.py` prints for `link` and `relink`. */
interface Linked extends LinkUrls {
  /** Whether the role may log in with the password in the URL. */
  readonly works: boolean;
  /** Why the script's test connection failed, if it did. */
  readonly refusal?: string;
}

/** `muster postgres link`: creates a role and databases, and stores their URLs in secrets. */
export const linkCommand: Command = {
  name: "postgres link",
  summary: "give an application a role, a database and their URL",
  usage: ["postgres link DB APP [--also NAMES] [--with OTHER] [FLAGS]"],
  flags: [
    {
      name: "also",
      value: "NAMES",
      isRepeatable: true,
      summary: "add databases APP_NAME, in NAME_DATABASE_URL",
    },
    { name: "with", value: "OTHER", summary: "share the databases of this linked application" },
    {
      name: "extension",
      value: "NAME",
      isRepeatable: true,
      summary: "create an extension that needs a superuser",
    },
    { name: "as", value: "NAME", summary: "the secret that gets the URL (DATABASE_URL)" },
    { name: "replace", summary: "overwrite the secrets if they have other values" },
    ...FLAGS,
  ],
  details: "The role and the database are named after APP, which need not be deployed yet. It " +
    "is safe to repeat, and creates them again after a restore to an earlier time.",
  examples: [
    ["muster postgres link db shop", 'shop then needs "uses": ["db/postgres"]'],
    ["muster postgres link db shop --also cache,queue,cable", "for Rails 8"],
    ["muster postgres link db worker --with shop", "the same data"],
  ],
  arguments: [2, 2],
  run: link,
};

async function link(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [server = ""] = args.positionals;
  const secrets = new LinkSecrets(args, context);
  const { app, main: secret } = secrets;
  if (app === server) throw new UsageError(`Name the application that is to use ${server}`);
  const options = optionsOf(args, secrets);
  const shouldReplace = args.isOn("replace");
  await using session = await AppSession.open(args, context);
  await findUpdatedDatabase(session, server);
  const timeoutMs = timeoutOf(args) ?? POSTGRES_COMMAND_MS;
  const run = async (command: string): Promise<Linked> => {
    const words = ["links", command, app, JSON.stringify(options)];
    const purpose = `link ${app}`;
    return JSON.parse(await runAdmin(session, { app: server, words, purpose, timeoutMs }));
  };

  // Both commands create a missing role and database. `relink` also resets a role's password.
  const linked = await run(shouldReplace ? "relink" : "link");
  const set = await storeUrls(server, secrets, linked, shouldReplace);
  // If the role rejects the password, `storeUrls` passes only if the secret already held this URL.
  // So it is safe to reset the role's password to match.
  const { refusal } = linked.works ? linked : await run("relink");
  if (refusal !== undefined) session.warn([`${app} cannot connect now: ${refusal}`]);
  const rolled = await rollSecrets(
    args,
    context,
    app,
    set,
    `with the new ${set.rolling.join(", ")}`,
  );

  for (const line of summaryOf(server, secrets, linked, options)) session.say(line);
  const uses = `${server}/postgres`;
  const names = Object.keys(secrets.valuesOf(linked));
  session.say(
    `Its services.json needs "uses": ["${uses}"] and "secrets": ["${names.join('", "')}"]`,
  );
  if (args.isOn("json")) {
    const result = { app, secret, uses, database: linked.owner, secrets: names };
    context.output.out(jsonLine({ ...result, ...session.facts, ...rolled }));
  }
  return EXIT.done;
}

/** Checks `--with`, `--also` and `--extension`. */
function optionsOf(args: ParsedArguments, secrets: LinkSecrets): LinkOptions {
  const partner = args.text("with");
  const suffixes = args.texts("also");
  const extensions = args.texts("extension");
  if (partner !== undefined && (!isAppName(partner) || partner === secrets.app)) {
    throw new UsageError(`Invalid --with "${partner}": expected another application`);
  }
  for (const suffix of suffixes) {
    if (!/^[a-z][a-z0-9_]*$/.test(suffix)) {
      const rule = "expected lowercase letters, digits and _, starting with a letter";
      throw new UsageError(`Invalid --also "${suffix}": ${rule}`);
    }
    // Rails prefers PRIMARY_DATABASE_URL to DATABASE_URL, and would switch to an empty database.
    if (suffix === "primary") {
      throw new UsageError(`Invalid --also "primary": that is the database in ${secrets.main}`);
    }
    checkSecretName(secrets.nameFor(suffix));
  }
  return { partner, suffixes, extensions };
}

/** Stores the URLs. Without `shouldReplace`, it refuses a role or secret that has another use. */
async function storeUrls(
  server: string,
  secrets: LinkSecrets,
  linked: Linked,
  shouldReplace: boolean,
): Promise<SecretsSet> {
  const { app, main } = secrets;
  if (!linked.works && !(await secrets.list()).includes(main)) {
    const reason = `The role ${app} exists with another password, or cannot log in`;
    throw new ClusterError("BAD_REQUEST", `${reason}: --replace changes that`);
  }
  try {
    return await secrets.set(secrets.valuesOf(linked), { keep: !shouldReplace });
  } catch (error) {
    const { code, message } = ClusterError.from(error);
    if (code !== "COMPARE_FAILED") throw error;
    throw new ClusterError(
      "BAD_REQUEST",
      `${server} has a role and a database for ${app}, but ${message}: ` +
        "--replace overwrites that, and --as sets another secret",
    );
  }
}

function* summaryOf(
  server: string,
  secrets: LinkSecrets,
  linked: Linked,
  { suffixes, extensions }: LinkOptions,
): Generator<string> {
  const { app, main } = secrets;
  const { owner, further, others } = linked;
  yield owner === app
    ? `${app} has a role and a database in ${server}, and their URL in the secret ${main}`
    : `${app} shares the database ${owner} in ${server}, with its own login in the secret ${main}`;
  for (const suffix of Object.keys(further)) {
    yield `The URL of the database ${owner}_${suffix} is in ${secrets.nameFor(suffix)}`;
  }
  for (const name of extensions) yield `The extension ${name} is installed`;
  for (const other of suffixes.length > 0 ? others : []) {
    yield `To give ${other} these URLs too, run muster postgres link ${server} ${other}`;
  }
}
