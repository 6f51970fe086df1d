/** Shared by `link` and `unlink`: the secrets in which an application gets its databases' URLs. */
import { ClusterError } from "../../../base/core/mod.ts";
import { APP_NAME_RULE, isAppName } from "../../../hosting/apps/config/mod.ts";
import { checkSecretName, type SecretsSet } from "../../../hosting/secrets/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import { askSecrets } from "../../programs/secret_rollout.ts";

/** What `links/commands.py` prints about a link. */
export interface LinkUrls {
  /** The URL of the main database. */
  readonly url: string;
  /** The URLs of the extra databases from `link --also`, by the suffixes of their names. */
  readonly further: Readonly<Record<string, string>>;
  /** The role that owns all these databases. The main database has the same name. */
  readonly owner: string;
  /** The other applications that are linked to them. */
  readonly others: readonly string[];
}

/** The secrets of the application that the command's arguments name. */
export class LinkSecrets {
  readonly app: string;
  /** The name of the secret with the main database's URL. */
  readonly main: string;
  readonly #args: ParsedArguments;
  readonly #context: CommandContext;

  /** Throws if the application's name or `--as` is invalid. */
  constructor(args: ParsedArguments, context: CommandContext) {
    const app = args.positionals[1];
    if (!isAppName(app)) throw new UsageError(`Invalid application "${app}": ${APP_NAME_RULE}`);
    this.app = app;
    this.main = args.text("as") ?? "DATABASE_URL";
    checkSecretName(this.main);
    this.#args = args;
    this.#context = context;
  }

  /** The secret of a further database. Rails reads `CACHE_DATABASE_URL` for the one named cache. */
  nameFor(suffix: string): string {
    return `${suffix.toUpperCase()}_${this.main}`;
  }

  /** A link's URLs by the names of their secrets, the main one first. */
  valuesOf({ url, further }: LinkUrls): Record<string, string> {
    const entries = Object.entries(further).map(([suffix, url]) => [this.nameFor(suffix), url]);
    return { [this.main]: url, ...Object.fromEntries(entries) };
  }

  /** The names of all secrets that the application has. */
  async list(): Promise<string[]> {
    const { secrets } = await askSecrets(this.#args, this.#context, { op: "list", app: this.app });
    return secrets.filter(({ isDeleted }) => !isDeleted).map(({ name }) => name);
  }

  /** Sets all or none. With `keep`, it throws `COMPARE_FAILED` if one has another value. */
  set(values: Record<string, string>, { keep }: { keep: boolean }): Promise<SecretsSet> {
    return askSecrets(this.#args, this.#context, { op: "set", app: this.app, values, keep });
  }

  /** Deletes an existing secret if it has this value. Otherwise returns `undefined`. */
  async deleteIf(name: string, value: string): Promise<Partial<SecretsSet> | undefined> {
    try {
      // No request returns a secret's value, but `set` with `keep` fails if the value differs.
      await this.set({ [name]: value }, { keep: true });
    } catch (error) {
      if (ClusterError.from(error).code === "COMPARE_FAILED") return undefined;
      throw error;
    }
    return await askSecrets(this.#args, this.#context, { op: "delete", app: this.app, name });
  }
}
