/** What `survey.ts` can find that blocks or affects a move of data to a replicated server. */

const NO_SUPERUSER = "the service will have no superuser";
const COMMAND = "put it into the service's command as -c NAME=VALUE";

/** What a move would lose. Each entry makes a line from the thing's name. */
const REFUSALS = {
  "superuser": (name) =>
    `the role ${name} is a superuser, but ${NO_SUPERUSER}: run ALTER ROLE … NOSUPERUSER`,
  "replication": (name) =>
    `the role ${name} could read the whole server's files: run ALTER ROLE … NOREPLICATION`,
  "membership": (name) => `the membership of ${name} would reach the host: revoke it`,
  "tablespace": (name) =>
    `the tablespace ${name} cannot be replicated: move its contents to pg_default, and drop it`,
  "slot": (name) => `the replication slot ${name} would be lost: drop it`,
  "subscription": (name) => `the subscription ${name} would be lost: drop it`,
  "prepared-transaction": (name) =>
    `the prepared transaction ${name} would be lost: commit it or roll it back`,
  "standby": () => "the service is a standby of another server: promote it",
  "closed-database": (name) => `the database ${name} allows no connections: allow them, or drop it`,
  "alter-system": (name) =>
    `${name} from ALTER SYSTEM would be lost: ${COMMAND}, or run ALTER SYSTEM RESET`,
  "configuration": (name) =>
    `${name} in the volume's postgresql.conf would be lost: ${COMMAND}, or remove that line`,
  "setting": (name) => `the setting ${name} needs a superuser: reset it`,
  "object": (name) => `the ${name} cannot be created, since ${NO_SUPERUSER}: drop it`,
  "grant": (name) => `a GRANT or REVOKE on the ${name} needs a superuser: undo it`,
  "oids": (name) => `the table ${name} would lose its OIDs: run ALTER TABLE … SET WITHOUT OIDS`,
  "libc-collation": (name) =>
    `the collation ${name} is from the C library, so a host may lack it: use one from ICU`,
  "extension": (name) =>
    `the extension ${name} needs a superuser: list it under extensions in x-muster, or drop it`,
} satisfies Record<string, (name: string) => string>;

/** What will be different after a move. */
const WARNINGS = {
  "no-password": (name) => `the role ${name} has no password, and cannot log in without one`,
  "locale": (name) =>
    `${name} becomes ICU's collation for that language, which may order rare characters differently`,
  "unlogged": (name) => `the table ${name} is unlogged, so a failover empties it`,
  "materialized-view": (name) => `the materialized view ${name} is refreshed`,
} satisfies Record<string, (name: string) => string>;

const WORDS = { ...REFUSALS, ...WARNINGS };

/** @internal The kinds of {@linkcode Finding}. */
export type FindingKind = keyof typeof WORDS;

/** All kinds, for validation. */
export const FINDING_KINDS = Object.keys(WORDS) as FindingKind[];

/** Something in a service that a move would lose or change. */
export interface Finding {
  /** What it is. */
  readonly kind: FindingKind;
  /** Its name. The service's contents decide this, so it may have any characters. */
  readonly name: string;
  /** Its database, or `null` if it belongs to the whole server. */
  readonly database: string | null;
}

/** Whether a finding prevents the move. */
export function isRefusal({ kind }: Finding): boolean {
  return kind in REFUSALS;
}

/** One line about a finding, with its remedy. */
export function describeFinding({ kind, name, database }: Finding): string {
  return `${database === null ? "" : `in the database ${database}, `}${WORDS[kind](name)}`;
}
