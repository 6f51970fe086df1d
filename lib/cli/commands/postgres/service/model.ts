/** The data that describes a Compose service with the official PostgreSQL image. */

/** What a service's server must provide. */
export interface PostgresService {
  /** The name of the server's application. */
  readonly server: string;
  /** The Compose project. */
  readonly project: string;
  /** The image's major version, if its tag has one. */
  readonly major: number | undefined;
  /** The role with which the other services log in. */
  readonly user: string;
  /** Its password. */
  readonly password: string;
  /** Its main database. */
  readonly database: string;
  /** The encoding of new databases, such as `UTF8`. */
  readonly encoding: string;
  /** Their order of text, named as by the C library (`en_US.utf8`) or by ICU (`en-US`). */
  readonly locale: string;
  /** The extensions that the superuser creates. */
  readonly extensions: readonly string[];
  /** PostgreSQL's settings, by their lowercase names. */
  readonly settings: Readonly<Record<string, string>>;
  /** The init scripts, `.sql` or `.sql.gz`, in the order in which they run. */
  readonly scripts: readonly { readonly name: string; readonly bytes: Uint8Array }[];
  /** Set if it has other init scripts, which only a server with data can do without. */
  readonly skipsScripts?: boolean;
  /** The tags of the members that may have a copy. */
  readonly on: Readonly<Record<string, string>>;
}

/** Something about a service that cannot work. It never has the password. */
export interface ServiceRefusal {
  /** What `name` names. */
  readonly kind:
    | "variable"
    | "argument"
    | "setting"
    | "script"
    | "major"
    | "patroni"
    | "extension"
    | "host";
  /** Such as `POSTGRES_PASSWORD`, `fsync` or `PostgreSQL 17`. */
  readonly name: string;
  /** Continues a sentence that starts with the name. */
  readonly reason: string;
  /** The members that lack it. */
  readonly hosts?: readonly string[];
  /** The packages that provide it. */
  readonly install?: readonly string[];
}

/** A refusal as one line. */
export function describeRefusal({ kind, name, reason, hosts, install }: ServiceRefusal): string {
  const isBare = ["setting", "argument", "script", "extension"].includes(kind);
  const subject = isBare ? `the ${kind} ${name}` : name;
  const place = hosts === undefined ? "" : ` on ${hosts.join(", ")}`;
  const advice = install === undefined ? "" : `: run muster machine upgrade --install ${install}`;
  return `${subject} ${reason}${place}${advice}`;
}
