/**
 * The secrets of a `replicated` service's own application, which describe its server. They keep
 * passwords out of the table of operations. And a deploy token, which has no right to a server, can
 * compare them with its file.
 */
import { APPLIED_SECRET, WANTED_SECRET } from "../../../base/core/mod.ts";

export { APPLIED_SECRET, WANTED_SECRET };

/** What a Compose file can change about a server. */
export interface ServerSettings {
  /** The role with which the other services log in. */
  readonly user: string;
  /** Its password. */
  readonly password: string;
  /** Its main database. */
  readonly database: string;
  /** The image's major version, if its tag has one. */
  readonly major: number | undefined;
  /** The extensions that the superuser creates. */
  readonly extensions: readonly string[];
  /** PostgreSQL's settings, by their lowercase names. */
  readonly settings: Readonly<Record<string, string>>;
}

/** The secret with the password alone. Its age tells a rollback when that last changed. */
export const PASSWORD_SECRET = "REPLICATED_PASSWORD";

/** The secrets of a server that has these settings. */
export function appliedSecrets(server: ServerSettings): Record<string, string> {
  return { [APPLIED_SECRET]: encode(server), [PASSWORD_SECRET]: server.password };
}

/** The secrets while a change is pending. If it fails, `changing` makes the next deploy retry. */
export function wantedSecrets(server: ServerSettings): Record<string, string> {
  return {
    ...appliedSecrets(server),
    [APPLIED_SECRET]: "changing",
    [WANTED_SECRET]: encode(server),
  };
}

function encode({ user, database, password, major, extensions, settings }: ServerSettings): string {
  const lists = [extensions.toSorted(), Object.entries(settings).sort()];
  return JSON.stringify([user, database, password, major, ...lists]);
}

/** Reads the value of `APPLIED_SECRET` or `WANTED_SECRET`. */
export function decodeServer(value: string): ServerSettings {
  const [user, database, password, major, extensions, settings] = JSON.parse(value);
  return {
    user,
    database,
    password,
    major: major ?? undefined,
    extensions,
    settings: Object.fromEntries(settings),
  };
}
