import {
  ClusterError,
  type Listing,
  listing,
  type Millis,
  type NodeId,
} from "../../base/core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import { rulesOf } from "./client_sessions.ts";
import type { Cryptography } from "./cryptography.ts";
import {
  BUILT_IN_ROLES,
  isOrphaned,
  kindOf,
  planRevocations,
  ruleFault,
  RuleRights,
  scopeFault,
  type Token,
  type TokenKind,
  tokenOf,
  type TokenRecord,
  tokensOnHost,
  tokenText,
} from "./rules/mod.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";
import type { HostTokens, SecurityRequest, TokenView } from "./rules/operations/mod.ts";

/** Options for a new token. */
export interface TokenWish {
  readonly kind: TokenKind;
  /** How many machines it admits; `null`: any number. */
  readonly uses: number | null;
  /** Its lifetime; `null`: it never expires. */
  readonly lifeMs: Millis | null;
  /** A client's roles. Default: none. */
  readonly roles?: readonly string[];
  /** A description. */
  readonly note?: string;
}

/** Generates a token for the CA `pin`, and the record that the cluster stores. */
export function newToken(
  cryptography: Pick<Cryptography, "randomHex" | "digest">,
  pin: string,
  { kind, uses, lifeMs, roles = [], note = "" }: TokenWish,
  now: Millis,
): { token: Token; record: TokenRecord } {
  const token = tokenOf(kind, pin, cryptography.randomHex(5), cryptography.randomHex(20));
  const record = {
    id: token.id,
    hash: cryptography.digest(token.secret),
    usesLeft: uses,
    expiresAt: lifeMs === null ? null : now + lifeMs,
    roles,
    note,
    createdAt: now,
  };
  return { token, record };
}

/** Generates an admin token that never expires. */
export function newAdminToken(
  cryptography: Pick<Cryptography, "randomHex" | "digest">,
  pin: string,
  note: string,
  now: Millis,
): { token: Token; record: TokenRecord } {
  const wish = { kind: "admin", uses: null, lifeMs: null, roles: ["admin"], note } as const;
  return newToken(cryptography, pin, wish, now);
}

type Request<Op> = Omit<Extract<SecurityRequest, { op: Op }>, "op">;

/** Manages tokens and roles, on the master. */
export class TokenAdmin {
  readonly #cryptography: Cryptography;
  readonly #table: AgreedTable<SecurityTable, SecurityCommand>;
  readonly #wallTime: () => Millis;

  constructor(
    cryptography: Cryptography,
    table: AgreedTable<SecurityTable, SecurityCommand>,
    wallTime: () => Millis,
  ) {
    this.#cryptography = cryptography;
    this.#table = table;
    this.#wallTime = wallTime;
  }

  /** Lists the tokens; with `after`, one page of them. */
  async list(after?: string): Promise<Listing<"tokens", TokenView>> {
    const table = await this.#table.read();
    const tokens = [...table.tokens.values()].map((token): TokenView =>
      isOrphaned(table, token) ? { ...shown(token), isOrphaned: true } : shown(token)
    );
    return listing("tokens", tokens, ({ id }) => id, after);
  }

  /** The rules of the built-in and custom roles, by name. */
  async roles(): Promise<Record<string, readonly string[]>> {
    const { roles } = await this.#table.read();
    return { ...BUILT_IN_ROLES, ...Object.fromEntries(roles) };
  }

  /**
   * Creates a token. Its secret is returned only this once.
   *
   * @throws {ClusterError} `BAD_REQUEST` naming the invalid field, `TOO_MANY`, `NOT_MASTER`.
   */
  async create(request: Request<"token-create">): Promise<TokenView & { token: string }> {
    const { kind, uses = null, lifeMs = null, roles = [], note = "", node } = request;
    const table = await this.#table.read();
    if (node !== undefined && !table.issued.has(node)) {
      throw new ClusterError("BAD_REQUEST", '"node" must be the id of a member');
    }
    const { signing } = table;
    if (signing === undefined) {
      throw new ClusterError("NOT_READY", "The cluster is still being created");
    }
    const unknown = roles.find((role) =>
      !Object.hasOwn(BUILT_IN_ROLES, role) && !table.roles.has(role)
    );
    if (unknown !== undefined) {
      throw new ClusterError("BAD_REQUEST", `There is no role "${unknown.slice(0, 64)}"`);
    }
    if (kind === "client" && String(roles) === "admin") {
      throw new ClusterError(
        "BAD_REQUEST",
        'A client token with the role admin would allow nothing: set "kind" to "admin"',
      );
    }
    const wish = { kind, uses, lifeMs, roles, note };
    const { token, record } = newToken(this.#cryptography, signing.pin, wish, this.#wallTime());
    const stored = node === undefined ? record : { ...record, node };
    await this.#table.propose({ type: "security-token", token: stored });
    return { ...shown(record), token: tokenText(token) };
  }

  /**
   * Revokes the tokens on the host of `node`, or without one, on all hosts that were removed.
   *
   * @param principal who asked, and must keep access.
   */
  async revokeOnHosts(principal: string | null, node?: NodeId): Promise<HostTokens> {
    const table = await this.#table.read();
    const exposed = node === undefined
      ? [...table.tokens.values()].filter((token) => isOrphaned(table, token))
      : tokensOnHost(table, node);
    const caller = principal && principal.replace("client:", "");
    const { revoked, kept } = planRevocations(table, exposed, caller, this.#wallTime());
    for (const { id } of revoked) await this.#table.propose({ type: "security-revoke", id });
    return {
      ...revoked.length > 0 && { revokedTokens: revoked.map(shown) },
      ...kept.length > 0 && { keptTokens: kept.map(shown) },
    };
  }

  /** Creates or replaces a role, or with `null` deletes it. */
  async putRole(name: string, rules: readonly string[] | null): Promise<void> {
    await this.#table.read();
    const fault = ruleFault(rules ?? []) ?? scopeFault(rules ?? []);
    if (fault !== undefined) throw new ClusterError("BAD_REQUEST", fault);
    await this.#table.propose({ type: "security-role", name, rules, anyAction: true });
  }

  /** Revokes a token, unless it is the last one of an admin. */
  async revoke(id: string): Promise<{ revoked: string }> {
    const { tokens, roles } = await this.#table.read();
    if (!tokens.has(id)) {
      throw new ClusterError("BAD_REQUEST", `There is no token "${id.slice(0, 64)}"`);
    }
    const admins = [...tokens.values()].filter((record) =>
      (record.expiresAt ?? Infinity) > this.#wallTime() &&
      new RuleRights(rulesOf({ record, roles: Object.fromEntries(roles) }))
        .allows({ action: "admin" })
    );
    if (admins.length === 1 && admins[0]?.id === id) {
      throw new ClusterError("BAD_REQUEST", "That is the last admin token: create another first");
    }
    await this.#table.propose({ type: "security-revoke", id });
    return { revoked: id };
  }
}

/** A token's public fields, without its hash. */
function shown({ id, usesLeft, expiresAt, roles, note, createdAt }: TokenRecord): TokenView {
  // The table accepts only ids that have a kind.
  return {
    id,
    kind: kindOf(id) as TokenKind,
    usesLeft,
    expiresAt,
    roles: [...roles],
    note,
    createdAt,
  };
}
