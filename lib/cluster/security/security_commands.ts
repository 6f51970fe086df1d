import {
  isId,
  isInteger,
  isJsonObject,
  type JsonObject,
  type Millis,
  type NodeId,
} from "../../base/core/mod.ts";
import { actionsOfRoleCommand } from "../../base/migrations/security/mod.ts";
import {
  type AuthorityRecord,
  checkAuthority,
  checkToken,
  isRoleName,
  type IssueRecord,
  roleFault,
  type RoleRecord,
  type Rotation,
  ruleFault,
  type TokenRecord,
} from "./rules/mod.ts";

/** Initializes a new cluster's security, once. */
export interface SecurityFound {
  /** The command type. */
  readonly type: "security-found";
  /** The first CA. */
  readonly authority: AuthorityRecord;
  /** The first node's certificate record. */
  readonly founder: IssueRecord;
  /** The initial tokens. */
  readonly tokens: readonly TokenRecord[];
  /** How long certificates of members last. */
  readonly lifeMs: Millis;
  /** The roles from a backup, if the cluster is restored. */
  readonly roles: readonly RoleRecord[];
  /** Says that the master has validated the actions, so that replicas accept any. */
  readonly anyAction?: true;
}

/** Adds a token. */
export interface SecurityToken {
  /** The command type. */
  readonly type: "security-token";
  /** Its record. */
  readonly token: TokenRecord;
}

/** Revokes a token. */
export interface SecurityRevoke {
  /** The command type. */
  readonly type: "security-revoke";
  /** The token's id. */
  readonly id: string;
}

/** Revokes a member's certificates, until they could no longer be renewed. */
export interface SecurityRemove {
  /** The command type. */
  readonly type: "security-remove";
  /** The removed member. */
  readonly node: NodeId;
  /** The master's clock, in Unix milliseconds. */
  readonly at: Millis;
}

/** Starts a CA rotation. */
export interface SecurityAnnounce {
  /** The command type. */
  readonly type: "security-announce";
  /** The new CA. */
  readonly authority: AuthorityRecord;
  /** The period over which members renew their certificates, once all trust it. */
  readonly overMs: Millis;
  /** If the old key is compromised, a new admin token; the rotation revokes all others. */
  readonly admin?: TokenRecord;
  /** Whether it may take over from a normal rotation. */
  readonly interrupts?: true;
  /** The master's clock, in Unix milliseconds. */
  readonly at: Millis;
}

/** Advances a CA rotation by one step. */
export interface SecurityAdvance {
  /** The command type. */
  readonly type: "security-advance";
  /** The completed step, so that a repeated command changes nothing. */
  readonly from: Rotation["step"];
  /** The master's clock, in Unix milliseconds. */
  readonly at: Millis;
}

/** Creates, changes or deletes a role. */
export interface SecurityRole {
  /** The command type. */
  readonly type: "security-role";
  /** The role's name. */
  readonly name: string;
  /** Its rules; `null` deletes it. */
  readonly rules: readonly string[] | null;
  /** Says that the master has validated the actions, so that replicas accept any. */
  readonly anyAction?: true;
}

/** Records an admission or a renewal. */
export interface SecurityIssue {
  /** The command type. */
  readonly type: "security-issue";
  /** The certificate's record. */
  readonly issue: IssueRecord;
}

/** The commands of the security table. Only the leader proposes them. */
export type SecurityCommand =
  | SecurityFound
  | SecurityToken
  | SecurityRevoke
  | SecurityRole
  | SecurityAnnounce
  | SecurityAdvance
  | SecurityRemove
  | SecurityIssue;

/** Validates each command type, identically on every replica. */
export const COMMAND_FAULTS: Readonly<
  Record<SecurityCommand["type"], (data: JsonObject) => string | undefined>
> = {
  "security-found": ({ authority, founder, tokens, lifeMs, roles, anyAction }) =>
    checkAuthority(authority) ?? checkIssue(founder) ??
      (isInteger(lifeMs, 1) ? undefined : '"lifeMs" must be milliseconds') ??
      (Array.isArray(tokens) ? tokens.map(checkToken).find(isText) : "tokens must be an array") ??
      (Array.isArray(roles)
        ? roles.map((role) => roleFault(role, actionsOfRoleCommand(anyAction))).find(isText)
        : "roles must be an array"),
  "security-token": ({ token }) => checkToken(token),
  "security-revoke": ({ id }) => typeof id === "string" ? undefined : "a token needs an id",
  "security-role": ({ name, rules, anyAction }) => {
    if (!isRoleName(name)) return "a role name must consist of letters, digits and dashes";
    return rules === null ? undefined : ruleFault(rules, actionsOfRoleCommand(anyAction));
  },
  "security-announce": ({ authority, overMs, at, admin }) =>
    checkAuthority(authority) ?? (admin === undefined ? undefined : checkToken(admin)) ??
      (isInteger(overMs) && isInteger(at) ? undefined : '"overMs" and "at" must be milliseconds'),
  "security-advance": ({ from, at }) =>
    (from === "announced" || from === "switched") && isInteger(at) ? undefined : "no such step",
  "security-remove": ({ node, at }) =>
    isId(node) && isInteger(at) ? undefined : "a removal needs an id and a time",
  "security-issue": ({ issue }) => checkIssue(issue),
};

function checkIssue(value: unknown): string | undefined {
  if (!isJsonObject(value)) return "a certificate's subject must be an object";
  const { node, kind, key, notAfter, at, token } = value;
  if (!isId(node)) return '"node" must be the id of a member';
  if (kind !== "voter" && kind !== "node") return '"kind" is "voter" or "node"';
  if (typeof key !== "string" || !/^[0-9a-f]{64}$/.test(key)) return '"key" is 64 digits';
  if (!isInteger(notAfter) || !isInteger(at)) return '"notAfter" and "at" must be times';
  return token === undefined || typeof token === "string" ? undefined : '"token" must be an id';
}

function isText(value: string | undefined): value is string {
  return value !== undefined;
}
