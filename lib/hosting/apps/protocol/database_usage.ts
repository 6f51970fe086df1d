/** The service that reports what is on a server of `muster postgres`, and how it is used. */
import { ADMIN_NEEDS, SEE_NEEDS } from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  matching,
  object,
  reply,
  type RequestOf,
  singleService,
} from "../../../base/core/shapes/mod.ts";
import { EXEC_WORDS } from "./limits.ts";

const callers = { from: "anyone", token: "direct-or-relayed" } as const;

/** @internal The member with the primary of the server `app` serves this. */
export const DATABASE_USAGE_SERVICE = singleService("muster.database-usage", callers, {
  request: object({ app: matching("the name of an application", /^[\w-]{1,63}$/) }, {
    text: boolean,
  }),
  reply: reply<ServerUsage>(),
  rights: [{
    description: "`see`; `admin` for the `text` of queries, which can hold users' data",
    needs: ({ text }: { text?: boolean }) => text ? ADMIN_NEEDS : SEE_NEEDS,
  }],
});

/** A request to {@linkcode DATABASE_USAGE_SERVICE}. */
export type UsageRequest = RequestOf<typeof DATABASE_USAGE_SERVICE>;

/** @internal Each member that accepts deploys serves this, and tries the `settings`. */
export const DATABASE_SOFTWARE_SERVICE = singleService("muster.database-software", callers, {
  request: object({}, { settings: array(matching("NAME=VALUE", /^[a-z]\w*=[^\0]*$/), EXEC_WORDS) }),
  reply: reply<HostSoftware>(),
  rights: ["admin"],
});

/** What a host has installed for `muster postgres`. */
export interface HostSoftware {
  /** The names of the extensions of each major version of PostgreSQL. */
  readonly majors: Readonly<Record<string, readonly string[]>>;
  /** Patroni's version; `null` if it is missing, or a Python module that it needs. */
  readonly patroni: string | null;
  /** For each major version, the names of the request's settings that it does not accept. */
  readonly rejected: Readonly<Record<string, readonly string[]>>;
}

/** The reply of {@linkcode DATABASE_USAGE_SERVICE}. Its names and queries are untrusted. */
export interface ServerUsage {
  /** The primary's client connections, to all databases. */
  readonly connections: number;
  /** How many connections the primary accepts, apart from the reserved ones. */
  readonly maxConnections: number;
  /** The databases, sorted by name, without `postgres` and the templates. */
  readonly databases: readonly DatabaseUsage[];
  /** The queries with the highest total time, highest first. */
  readonly queries: readonly QueryUsage[];
  /** What is missing from this report, and why. */
  readonly notes: readonly string[];
}

/** One database on a server. */
export interface DatabaseUsage {
  /** Its name in PostgreSQL. */
  readonly name: string;
  /** Its origin, such as `linked` or `replaced`: see "Status" in `replicated-postgres.md`. */
  readonly kind: string;
  /** The role that owns it. */
  readonly owner: string;
  /** The applications that are linked to it. */
  readonly apps: readonly string[];
  /** Its size on the primary's disk; `null` if that could not be measured. */
  readonly bytes: number | null;
  /** The client connections to it. */
  readonly connections: number;
}

/** All runs of one statement in one database, as `pg_stat_statements` has counted them. */
export interface QueryUsage {
  /** The database's name. */
  readonly database: string;
  /** Its `queryid`, in decimal. */
  readonly id: string;
  /** How many runs have completed. */
  readonly calls: number;
  /** The time of all of them. */
  readonly totalMs: number;
  /** The time of the slowest. */
  readonly maxMs: number;
  /** The start of the statement, if the request had `text`. */
  readonly text?: string;
}
