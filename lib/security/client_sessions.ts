import {
  type Clock,
  ClusterError,
  type Link,
  type Need,
  type Rights,
  Signal,
  type Timer,
  type TokenGrant,
} from "../core/mod.ts";
import { errorMessage } from "../wire/mod.ts";
import type { Cryptography } from "./cryptography.ts";
import {
  BUILT_IN_ROLES,
  isPrivileged,
  kindOf,
  parseToken,
  RuleRights,
  TOKEN_LOOK_MS,
  type TokenRecord,
} from "./rules/mod.ts";
import type { WrongTokens } from "./wrong_tokens.ts";

/** What is known of a token that a program shows, and of the roles that it has. */
export interface KnownToken {
  /** The token. */
  readonly record: TokenRecord;
  /** The rules of those of its roles that are not built in, by their names. */
  readonly roles: Readonly<Record<string, readonly string[]>>;
}

/** Looks up tokens by their ids; one that is unknown is not among the answers. */
export type TokenLookup = (ids: readonly string[]) => Promise<ReadonlyMap<string, KnownToken>>;

/** One program that showed a token: what it may do now. */
class ClientSession implements Rights {
  readonly token: string;
  readonly link: Link;
  readonly onChange = new Signal();
  over: ClusterError | undefined;
  #rules: readonly string[];
  #rights: RuleRights;
  readonly #sessions: Set<ClientSession>;

  constructor(
    sessions: Set<ClientSession>,
    token: string,
    link: Link,
    rules: readonly string[],
  ) {
    this.#sessions = sessions;
    this.token = token;
    this.link = link;
    this.#rules = rules;
    this.#rights = new RuleRights(rules);
  }

  get principal(): string {
    return `client:${this.token}`;
  }

  allows(need: Need): boolean {
    return this.#rights.allows(need);
  }

  leave(): void {
    this.#sessions.delete(this);
  }

  /** Goes by what its roles say now. */
  follow(rules: readonly string[]): void {
    if (rules.join("\n") === this.#rules.join("\n")) return;
    this.#rules = rules;
    this.#rights = new RuleRights(rules);
    this.onChange.emit();
  }

  /** It may do nothing any more: what goes on ends with that, and then the link. */
  end(fault: ClusterError): void {
    this.leave();
    this.over = fault;
    this.onChange.emit();
    this.link.send(errorMessage(fault));
    this.link.close(fault.message);
  }
}

/**
 * The programs that use the cluster through this member: each may do what its token's roles allow,
 * as they are now. Within a second, whatever a role no longer allows is ended, and so is the link
 * of a program whose token was revoked or has expired.
 */
export class ClientSessions {
  readonly #clock: Clock;
  readonly #cryptography: Pick<Cryptography, "digest" | "isSame">;
  readonly #lookup: TokenLookup;
  readonly #wrong: Pick<WrongTokens, "note">;
  readonly #sessions = new Set<ClientSession>();
  #timer: Timer | undefined;
  #isStopped = false;

  /**
   * Knows nobody yet.
   *
   * @param wrong told of those that are worth nothing.
   */
  constructor(
    clock: Clock,
    cryptography: Pick<Cryptography, "digest" | "isSame">,
    lookup: TokenLookup,
    wrong: Pick<WrongTokens, "note">,
  ) {
    this.#wrong = wrong;
    this.#clock = clock;
    this.#cryptography = cryptography;
    this.#lookup = lookup;
  }

  /**
   * Says what a program may do.
   *
   * @param shown the id and the secret of its token.
   * @throws {ClusterError} `TOKEN_INVALID`, whatever of it is wrong, or `TOKEN_EXPIRED`.
   */
  async begin(shown: string, link: Link): Promise<Rights> {
    const [id = "", secret = ""] = shown.split("-");
    const known = await this.#known(id, secret, link.remote.host);
    const session = new ClientSession(this.#sessions, id, link, rulesOf(known));
    this.#sessions.add(session);
    this.#arm();
    return session;
  }

  /**
   * Checks the text of a token before a link is opened for it.
   *
   * @throws {ClusterError} as `begin`.
   */
  async check(text: string): Promise<TokenGrant> {
    const { id = "", secret = "" } = parseToken(text) ?? {};
    const known = await this.#known(id, secret, "this machine");
    return { principal: `client:${id}`, rules: rulesOf(known) };
  }

  /** @param host from where it is shown, as people are told. */
  async #known(id: string, secret: string, host: string): Promise<KnownToken> {
    const known = (await this.#lookup([id])).get(id);
    const isProved = known !== undefined &&
      this.#cryptography.isSame(this.#cryptography.digest(secret), known.record.hash);
    const kind = kindOf(id);
    if (!isProved || (kind !== "admin" && kind !== "client")) {
      this.#wrong.note(host);
      throw new ClusterError("TOKEN_INVALID", "That token is unknown, wrong, or was revoked");
    }
    const fault = this.#fault(known);
    if (fault !== undefined) throw fault;
    return known;
  }

  /** Stops looking. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #arm(): void {
    if (this.#isStopped || this.#timer !== undefined || this.#sessions.size === 0) return;
    this.#timer = this.#clock.setTimer(TOKEN_LOOK_MS, () => void this.#look());
  }

  /** Judges every program again, by what its token is good for now. */
  async #look(): Promise<void> {
    const ids = new Set([...this.#sessions].map(({ token }) => token));
    // Without an answer, what was known last goes on counting.
    const known = await this.#lookup([...ids]).catch(() => undefined);
    if (known !== undefined) {
      for (const session of this.#sessions) this.#judge(session, known.get(session.token));
    }
    this.#timer = undefined;
    this.#arm();
  }

  #judge(session: ClientSession, known: KnownToken | undefined): void {
    const fault = known === undefined
      ? new ClusterError("TOKEN_INVALID", "The token was revoked")
      : this.#fault(known);
    if (known !== undefined && fault === undefined) return session.follow(rulesOf(known));
    if (fault !== undefined) session.end(fault);
  }

  #fault({ record: { expiresAt } }: KnownToken): ClusterError | undefined {
    if (expiresAt === null || this.#clock.wallTime() < expiresAt) return undefined;
    return new ClusterError("TOKEN_EXPIRED", "The token has expired: ask for a new one");
  }
}

/** What the roles of a token allow together. */
export function rulesOf({ record, roles }: KnownToken): readonly string[] {
  const rules = record.roles.flatMap((role) => BUILT_IN_ROLES[role] ?? roles[role] ?? []);
  // Only tokens that are shown to voters alone may operate the cluster.
  const isAdmin = kindOf(record.id) === "admin";
  return isAdmin ? rules : rules.filter((rule) => !isPrivileged(rule));
}
