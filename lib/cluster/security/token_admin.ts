import {
  ClusterError,
  isId,
  isInteger,
  isNonEmptyString,
  type Json,
  type JsonObject,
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
import type { SecurityCommand, SecurityRole } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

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

const OPERATIONS = ["token-create", "token-revoke", "token-list", "role-put", "role-list"] as const;

/** One of {@linkcode OPERATIONS}. */
export type SecurityOperation = typeof OPERATIONS[number];

/** Whether that is an operation on tokens or roles. */
export function isSecurityOperation(op: unknown): op is SecurityOperation {
  return OPERATIONS.some((each) => each === op);
}

const KINDS: readonly TokenKind[] = ["voter", "join", "admin", "client"];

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

  /**
   * Runs one operation. A new token's secret is returned only this once.
   *
   * @throws {ClusterError} `BAD_REQUEST` naming the invalid field, `TOO_MANY`, `NOT_MASTER`.
   */
  async serve(
    op: SecurityOperation,
    body: JsonObject,
  ): Promise<Json> {
    const table = await this.#table.read();
    if (op === "token-list") {
      const tokens = [...table.tokens.values()].map((token): JsonObject =>
        isOrphaned(table, token) ? { ...shown(token), isOrphaned: true } : shown(token)
      );
      return listing("tokens", tokens, ({ id }) => id as string, body["after"]) as Json;
    }
    if (op === "token-revoke") return await this.#revoke(table, body["id"]);
    if (op === "role-list") {
      return {
        roles: { ...BUILT_IN_ROLES, ...Object.fromEntries(table.roles) } as unknown as Json,
      };
    }
    if (op === "role-put") return await this.#putRole(body);
    const { kind, uses = null, lifeMs = null, roles = [], note = "", node } = body;
    if (!KINDS.includes(kind as TokenKind)) {
      throw new ClusterError("BAD_REQUEST", `"kind" must be one of ${KINDS.join(", ")}`);
    }
    if (uses !== null && !isInteger(uses, 1)) {
      throw new ClusterError("BAD_REQUEST", '"uses" must be an integer from 1, or null for any');
    }
    if (lifeMs !== null && !isInteger(lifeMs, 1)) {
      throw new ClusterError("BAD_REQUEST", '"lifeMs" must be milliseconds, or null for no expiry');
    }
    if (node !== undefined && !(isId(node) && table.issued.has(node))) {
      throw new ClusterError("BAD_REQUEST", '"node" must be the id of a member');
    }
    const { signing } = table;
    if (signing === undefined) {
      throw new ClusterError("NOT_READY", "The cluster is still being created");
    }
    const unknown = Array.isArray(roles)
      ? roles.find((role) =>
        !Object.hasOwn(BUILT_IN_ROLES, String(role)) && !table.roles.has(String(role))
      )
      : roles;
    if (unknown !== undefined) {
      throw new ClusterError("BAD_REQUEST", `There is no role "${String(unknown).slice(0, 64)}"`);
    }
    if (kind === "client" && String(roles) === "admin") {
      throw new ClusterError(
        "BAD_REQUEST",
        'A client token with the role admin would allow nothing: set "kind" to "admin"',
      );
    }
    const wish = { kind: kind as TokenKind, uses, lifeMs, roles: roles as string[], note } as const;
    const { token, record } = newToken(
      this.#cryptography,
      signing.pin,
      { ...wish, note: String(note) },
      this.#wallTime(),
    );
    const stored = node === undefined ? record : { ...record, node };
    await this.#table.propose({ type: "security-token", token: stored });
    return { ...shown(record), token: tokenText(token) };
  }

  /**
   * Revokes the tokens on the host of `node`, or without one, on all hosts that were removed.
   *
   * @param principal who asked, and must keep access.
   * @returns for the operator, any `revokedTokens` and `keptTokens`.
   */
  async revokeOnHosts(principal: unknown, node?: NodeId): Promise<JsonObject> {
    const table = await this.#table.read();
    const exposed = node === undefined
      ? [...table.tokens.values()].filter((token) => isOrphaned(table, token))
      : tokensOnHost(table, node);
    const client = typeof principal === "string" ? principal.replace("client:", "") : null;
    const caller = principal === undefined ? undefined : client;
    const { revoked, kept } = planRevocations(table, exposed, caller, this.#wallTime());
    for (const { id } of revoked) await this.#table.propose({ type: "security-revoke", id });
    return {
      ...revoked.length > 0 && { revokedTokens: revoked.map(shown) },
      ...kept.length > 0 && { keptTokens: kept.map(shown) },
    };
  }

  async #putRole({ name, rules = null }: JsonObject): Promise<Json> {
    const command = { type: "security-role", name, rules } as SecurityRole;
    const fault = ruleFault(rules ?? []) ?? scopeFault(command.rules ?? []);
    if (fault !== undefined) throw new ClusterError("BAD_REQUEST", fault);
    await this.#table.propose({ ...command, anyAction: true });
    return { name, rules } as Json;
  }

  async #revoke({ tokens, roles }: SecurityTable, id: unknown): Promise<Json> {
    if (!isNonEmptyString(id, 64) || !tokens.has(id)) {
      throw new ClusterError("BAD_REQUEST", `There is no token "${String(id).slice(0, 64)}"`);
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
function shown({ id, usesLeft, expiresAt, roles, note, createdAt }: TokenRecord): JsonObject {
  return { id, kind: kindOf(id) ?? null, usesLeft, expiresAt, roles: [...roles], note, createdAt };
}
