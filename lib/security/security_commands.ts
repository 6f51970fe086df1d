import {
  ClusterError,
  isId,
  isInteger,
  isJsonObject,
  type JsonObject,
  type Millis,
  type NodeId,
} from "../core/mod.ts";
import { type MasterLog, ROLE_ACTIONS_GATE } from "../state/mod.ts";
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

/** Founds the security of a cluster: once, by who founds the cluster. */
export interface SecurityFound {
  /** Which command it is. */
  readonly type: "security-found";
  /** Who signs from now on. */
  readonly authority: AuthorityRecord;
  /** Who founds the cluster. */
  readonly founder: IssueRecord;
  /** With which others come in, and use it. */
  readonly tokens: readonly TokenRecord[];
  /** How long certificates of members last. */
  readonly lifeMs: Millis;
  /** Those of the cluster before, where it is founded from a backup. */
  readonly roles: readonly RoleRecord[];
}

/** Makes a token known. */
export interface SecurityToken {
  /** Which command it is. */
  readonly type: "security-token";
  /** What is known of it. */
  readonly token: TokenRecord;
}

/** Makes a token worth nothing. */
export interface SecurityRevoke {
  /** Which command it is. */
  readonly type: "security-revoke";
  /** Which token. */
  readonly id: string;
}

/** Takes a member's certificates their worth, until the last of them has ended anyway. */
export interface SecurityRemove {
  /** Which command it is. */
  readonly type: "security-remove";
  /** Who was removed. */
  readonly node: NodeId;
  /** Milliseconds since 1970, by the clock of the master. */
  readonly at: Millis;
}

/** Announces an authority that is to take the place of the present one. */
export interface SecurityAnnounce {
  /** Which command it is. */
  readonly type: "security-announce";
  /** The new one. */
  readonly authority: AuthorityRecord;
  /** Over how long members get certificates of it, once all trust it. */
  readonly overMs: Millis;
  /**
   * A new admin's token, where the key of the present one is in wrong hands: all others are worth
   * nothing in the end.
   */
  readonly admin?: TokenRecord;
  /** Whether it may take over from a normal rotation. Needs `INTERRUPTED_ROTATION_GATE`. */
  readonly interrupts?: true;
  /** Milliseconds since 1970, by the clock of the master. */
  readonly at: Millis;
}

/** Takes the next step from one authority to the other. */
export interface SecurityAdvance {
  /** Which command it is. */
  readonly type: "security-advance";
  /** The step that is over: a repeated command changes nothing. */
  readonly from: Rotation["step"];
  /** Milliseconds since 1970, by the clock of the master. */
  readonly at: Millis;
}

/** Makes a role, changes it, or removes it. */
export interface SecurityRole {
  /** Which command it is. */
  readonly type: "security-role";
  /** What it is called. */
  readonly name: string;
  /** What it allows; `null`: the role is gone. */
  readonly rules: readonly string[] | null;
}

/** Lets a machine in by a token, or gives a member its next certificate. */
export interface SecurityIssue {
  /** Which command it is. */
  readonly type: "security-issue";
  /** Who gets a certificate, and by which token. */
  readonly issue: IssueRecord;
}

/** What changes who may come in: all of it is proposed by the leader alone. */
export type SecurityCommand =
  | SecurityFound
  | SecurityToken
  | SecurityRevoke
  | SecurityRole
  | SecurityAnnounce
  | SecurityAdvance
  | SecurityRemove
  | SecurityIssue;

/** What is wrong with a command, by its type: on every replica the same. */
export const COMMAND_FAULTS: Readonly<
  Record<SecurityCommand["type"], (data: JsonObject) => string | undefined>
> = {
  "security-found": ({ authority, founder, tokens, lifeMs, roles, anyAction }) =>
    checkAuthority(authority) ?? checkIssue(founder) ??
      (isInteger(lifeMs, 1) ? undefined : '"lifeMs" must be milliseconds') ??
      (Array.isArray(tokens) ? tokens.map(checkToken).find(isText) : "tokens must be an array") ??
      (Array.isArray(roles)
        ? roles.map((role) => roleFault(role, anyAction === true ? "any" : "first")).find(isText)
        : "roles must be an array"),
  "security-token": ({ token }) => checkToken(token),
  "security-revoke": ({ id }) => typeof id === "string" ? undefined : "a token needs an id",
  "security-role": ({ name, rules, anyAction }) => {
    if (!isRoleName(name)) return "a role name must consist of letters, digits and dashes";
    return rules === null ? undefined : ruleFault(rules, anyAction === true ? "any" : "first");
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

/**
 * Prepares a command that defines roles. If they have later actions, the master validates them and
 * passes the version gate, and `anyAction` tells replicas not to check the actions again.
 *
 * @param log absent with the etcd backend, where only the writer applies a command.
 * @throws {ClusterError} `BAD_REQUEST`, or `NOT_READY` while a replica is too old.
 */
export async function gateActions(
  command: SecurityRole | SecurityFound,
  log: Pick<MasterLog, "enable"> | undefined,
): Promise<SecurityCommand & { anyAction?: true }> {
  const roles = command.type === "security-found"
    ? command.roles
    : [[command.name, command.rules ?? []] as const];
  const later = roles.filter(([, rules]) => ruleFault(rules, "first") !== undefined);
  if (later.length === 0) return command;
  const fault = later.map((role) => roleFault(role)).find(isText);
  if (fault !== undefined) throw new ClusterError("BAD_REQUEST", fault);
  await log?.enable(ROLE_ACTIONS_GATE);
  return { ...command, anyAction: true };
}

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
