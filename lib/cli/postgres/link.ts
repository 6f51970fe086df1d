import { APP_NAME_RULE, isAppName } from "../../hosting/apps/config/mod.ts";
import { ClusterError } from "../../base/core/mod.ts";
import { checkSecretName, type SecretsSet, type SecretView } from "../../hosting/secrets/mod.ts";
import { timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { AppSession } from "../commands/apps/mod.ts";
import { askSecrets, rollSecrets } from "../programs/secret_rollout.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { POSTGRES_COMMAND_MS } from "../limits.ts";
import { jsonLine } from "../terminal/mod.ts";
import { findDatabase, runAdmin } from "./database.ts";

/** The JSON that the database's script `admin.py` prints for `link` and `relink`. */
interface Linked {
  readonly url: string;
  /** Whether the role may log in with the password in the URL. */
  readonly works: boolean;
  /** Why the script's test connection failed, if it did. */
  readonly refusal?: string;
}

/**
 * `muster postgres link`: creates a PostgreSQL role and a database for an application, and stores
 * their connection URL in one of its secrets.
 */
export async function link(args: ParsedArguments, context: CommandContext): Promise<number> {
  const [name = "", app] = args.positionals;
  if (!isAppName(app)) throw new UsageError(`Invalid application "${app}": ${APP_NAME_RULE}`);
  if (app === name) throw new UsageError(`Name the application that is to use ${name}`);
  const secret = args.text("as") ?? "DATABASE_URL";
  checkSecretName(secret);
  const shouldReplace = args.isOn("replace");
  await using session = await AppSession.open(args, context);
  await findDatabase(session, name);
  const timeoutMs = timeoutOf(args) ?? POSTGRES_COMMAND_MS;
  const run = (command: string): Promise<Linked> =>
    runAdmin(session, { app: name, words: [command, app], purpose: `link ${app}`, timeoutMs }).then(
      JSON.parse,
    );

  // Both create a missing role and database. "relink" also resets an existing role's password.
  const linked = await run(shouldReplace ? "relink" : "link");
  const { url, works } = linked;
  const { secrets } = await askSecrets<{ secrets: SecretView[] }>(args, context, {
    op: "list",
    app,
  });
  if (!works && !secrets.some((each) => each.name === secret && !each.isDeleted)) {
    const reason = `The role ${app} exists with another password, or cannot log in`;
    throw new ClusterError("BAD_REQUEST", `${reason}: --replace changes that`);
  }
  const values = { [secret]: url };
  // With `keep`, the request fails with COMPARE_FAILED if the secret has another value.
  const set = await askSecrets<SecretsSet>(args, context, {
    op: "set",
    app,
    values,
    keep: !shouldReplace,
  })
    .catch((error) => {
      if (ClusterError.from(error).code !== "COMPARE_FAILED") throw error;
      throw new ClusterError(
        "BAD_REQUEST",
        `${name} has a role and a database for ${app}, but ${app} has another ${secret}: ` +
          "--replace overwrites that, and --as sets another secret",
      );
    });
  // If the role rejects the password, the checks above pass only with `--replace`, or if the secret
  // already held this URL. So it is safe to reset the role's password to match.
  const { refusal } = works ? linked : await run("relink");
  if (refusal !== undefined) session.warn([`${app} cannot connect now: ${refusal}`]);
  const rolled = await rollSecrets(args, context, app, set, `with the new ${secret}`);
  const uses = `${name}/postgres`;
  session.say(`${app} has a role and a database in ${name}, and their URL in the secret ${secret}`);
  session.say(`Its services.json needs "uses": ["${uses}"] and "secrets": ["${secret}"]`);
  if (args.isOn("json")) {
    context.output.out(jsonLine({ app, secret, uses, ...session.facts, ...rolled }));
  }
  return EXIT.done;
}
