import {
  type Clock,
  ClusterError,
  type Link,
  type Need,
  type Rights,
  Signal,
  type Timer,
  type TokenGrant,
} from "../../base/core/mod.ts";
import { errorMessage } from "../../base/wire/mod.ts";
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

/** A client's token record and its roles. */
export interface KnownToken {
  /** The token. */
  readonly record: TokenRecord;
  /** The rules of its custom roles, by name. */
  readonly roles: Readonly<Record<string, readonly string[]>>;
}

/** Looks up tokens by id, omitting unknown ones. */
export type TokenLookup = (ids: readonly string[]) => Promise<ReadonlyMap<string, KnownToken>>;

/** The current rights of one authenticated client. */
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

  get rules(): readonly string[] {
    return this.#rules;
  }

  allows(need: Need): boolean {
    return this.#rights.allows(need);
  }

  leave(): void {
    this.#sessions.delete(this);
  }

  /** Applies updated rules. */
  follow(rules: readonly string[]): void {
    if (rules.join("\n") === this.#rules.join("\n")) return;
    this.#rules = rules;
    this.#rights = new RuleRights(rules);
    this.onChange.emit();
  }

  /** Revokes all rights, which ends running operations, and then closes the link. */
  end(fault: ClusterError): void {
    this.leave();
    this.over = fault;
    this.onChange.emit();
    this.link.send(errorMessage(fault));
    this.link.close(fault.message);
  }
}

/**
 * This member's authenticated clients. Within a second, it ends operations that their roles no
 * longer allow, and disconnects clients whose token was revoked or has expired.
 */
export class ClientSessions {
  readonly #clock: Clock;
  readonly #cryptography: Pick<Cryptography, "digest" | "isSame">;
  readonly #lookup: TokenLookup;
  readonly #wrong: Pick<WrongTokens, "note">;
  readonly #sessions = new Set<ClientSession>();
  #timer: Timer | undefined;
  #isStopped = false;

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
   * Authenticates a client. `shown` is its token's id and secret.
   *
   * @throws {ClusterError} `TOKEN_INVALID`, without saying which part is wrong, or `TOKEN_EXPIRED`.
   */
  async begin(shown: string, link: Link): Promise<Rights> {
    const [id = "", secret = ""] = shown.split("-");
    const known = await this.#known(id, secret, link.remote.host);
    const session = new ClientSession(this.#sessions, id, link, rulesOf(known));
    this.#sessions.add(session);
    this.#arm();
    return session;
  }

  /** Checks a whole token without a link. Throws as `begin`. */
  async check(text: string): Promise<TokenGrant> {
    const { id = "", secret = "" } = parseToken(text) ?? {};
    const known = await this.#known(id, secret, "this machine");
    return { principal: `client:${id}`, rules: rulesOf(known) };
  }

  /** `host` is the token's origin, for warnings. */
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

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #arm(): void {
    if (this.#isStopped || this.#timer !== undefined || this.#sessions.size === 0) return;
    this.#timer = this.#clock.setTimer(TOKEN_LOOK_MS, () => void this.#look());
  }

  /** Rechecks every session against the current tokens and roles. */
  async #look(): Promise<void> {
    const ids = new Set([...this.#sessions].map(({ token }) => token));
    // If the lookup fails, the last known rights remain.
    const known = await this.#lookup([...ids]).catch(() => undefined);
    if (known !== undefined) {
      for (const session of this.#sessions) {
        // A session may have begun during the lookup, with a token that it did not cover.
        if (ids.has(session.token)) this.#judge(session, known.get(session.token));
      }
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
  // Only admin tokens, which are sent to voters alone, may operate the cluster.
  const isAdmin = kindOf(record.id) === "admin";
  return isAdmin ? rules : rules.filter((rule) => !isPrivileged(rule));
}
