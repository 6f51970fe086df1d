import type { JsonObject, Millis, NodeId } from "../../base/core/mod.ts";
import {
  CommandError,
  type ReplicatedTable,
  sectionOf,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../state/store/mod.ts";
import {
  ADMIT_AGAIN_MS,
  type AuthorityRecord,
  BUILT_IN_ROLES,
  CERTIFICATE_LIFE_MS,
  EXPIRED_KEPT_MS,
  type IssueRecord,
  kindOf,
  type Removal,
  REMOVED_NODES,
  RENEWAL_GRACE_MS,
  ROLES,
  ROLES_BYTES,
  type Rotation,
  type TokenRecord,
  TOKENS,
} from "./rules/mod.ts";
import {
  COMMAND_FAULTS,
  type SecurityAdvance,
  type SecurityAnnounce,
  type SecurityCommand,
  type SecurityFound,
  type SecurityRemove,
  type SecurityRole,
} from "./security_commands.ts";

/** The replicated table of CAs, tokens, roles and issued certificates. */
export const SECURITY_TABLE: TableKind = {
  name: "security",
  isSecret: true,
  inBackups: (table) => ({ roles: Object.fromEntries((table as SecurityTable).roles) }),
  sections: ["authorities", "tokens", "roles", "issued", "removed", "security"],
  commands: Object.fromEntries(
    Object.entries(COMMAND_FAULTS).map(([type, check]) => [type, {
      parse: (data: JsonObject) => {
        const fault = check(data);
        return fault === undefined ? undefined : new CommandError("BAD_REQUEST", fault);
      },
    }]),
  ),
  make: () => new SecurityTable(),
};

/** The state of the security table, identical on every replica. */
export class SecurityTable implements ReplicatedTable {
  /** The authorities that are trusted: one, two in a rotation, three if it interrupted another. */
  readonly authorities: AuthorityRecord[] = [];
  /** Tokens that were not revoked, by their ids. */
  readonly tokens: Map<string, TokenRecord> = new Map();
  /** The rules of the roles that are not built in, by their names. */
  readonly roles: Map<string, readonly string[]> = new Map();
  /** The removed members, by id: at most `REMOVED_NODES`. */
  readonly removed: Map<NodeId, Removal> = new Map();
  /** The CA rotation in progress, if any. */
  rotation: Rotation | undefined;
  /** How long certificates of members last. */
  lifeMs: Millis = CERTIFICATE_LIFE_MS;
  /**
   * The policy revision. Every command increments it except `security-issue`, so that a thousand
   * joins do not each wake every member.
   */
  revision = 0;
  /** The latest certificate of each member, by node id. */
  readonly issued: Map<string, IssueRecord> = new Map();

  /** The signing CA. A new one signs only after the `announced` step. */
  get signing(): AuthorityRecord | undefined {
    return this.authorities.at(this.rotation?.step === "announced" ? -2 : -1);
  }

  apply(command: SecurityCommand): object | CommandError {
    if (command.type !== "security-issue") this.revision++;
    switch (command.type) {
      case "security-found":
        return this.#found(command);
      case "security-token":
        return this.#addToken(command.token);
      case "security-revoke":
        return { type: "security", changed: this.tokens.delete(command.id) };
      case "security-role":
        return this.#setRole(command);
      case "security-announce":
        return this.#announce(command);
      case "security-advance":
        return this.#advance(command);
      case "security-remove":
        return this.#remove(command);
      case "security-issue":
        return this.#issue(command.issue);
    }
  }

  snapshot(): SnapshotSection[] {
    return [
      sectionOf("authorities", [...this.authorities]),
      sectionOf("tokens", [...this.tokens.values()]),
      sectionOf("roles", [...this.roles]),
      sectionOf("issued", [...this.issued.values()]),
      sectionOf("removed", [...this.removed]),
      sectionOf("security", [this.revision, this.lifeMs, this.rotation ?? null]),
    ];
  }

  restore(contents: SnapshotContents): void {
    this.authorities.push(...contents.of("authorities") as AuthorityRecord[]);
    for (const token of contents.of("tokens") as TokenRecord[]) this.tokens.set(token.id, token);
    for (const [name, rules] of contents.of("roles") as [string, string[]][]) {
      this.roles.set(name, rules);
    }
    for (const [node, removal] of contents.of("removed") as [NodeId, Removal][]) {
      this.removed.set(node, removal);
    }
    const [revision, lifeMs, rotation] = contents.of("security") as [
      number,
      Millis,
      Rotation | null,
    ];
    this.revision = revision;
    this.lifeMs = lifeMs;
    this.rotation = rotation ?? undefined;
    for (const issue of contents.of("issued") as IssueRecord[]) this.issued.set(issue.node, issue);
  }

  #found({ authority, founder, tokens, lifeMs, roles }: SecurityFound): object | CommandError {
    if (this.authorities.length > 0) {
      return new CommandError("BAD_REQUEST", "The cluster already has a CA");
    }
    this.lifeMs = lifeMs;
    this.authorities.push(authority);
    this.issued.set(founder.node, founder);
    for (const token of tokens) this.tokens.set(token.id, token);
    for (const [name, rules] of roles) this.roles.set(name, rules);
    return { type: "security", changed: true };
  }

  #addToken(token: TokenRecord): object | CommandError {
    // Keep expired tokens for a while, unless full, so that clients get `TOKEN_EXPIRED`.
    const keptMs = this.tokens.size < TOKENS ? EXPIRED_KEPT_MS : 0;
    for (const { id, expiresAt } of this.tokens.values()) {
      if (expiresAt !== null && expiresAt + keptMs <= token.createdAt) this.tokens.delete(id);
    }
    if (this.tokens.size >= TOKENS) {
      return new CommandError("TOO_MANY", `There are already ${TOKENS} tokens: revoke some`);
    }
    if (this.tokens.has(token.id)) {
      return new CommandError("ID_TAKEN", `There is already a token ${token.id}`);
    }
    this.tokens.set(token.id, token);
    return { type: "security", changed: true };
  }

  #announce({ authority, overMs, at, admin, interrupts }: SecurityAnnounce): object | CommandError {
    if (this.rotation !== undefined && (interrupts !== true || this.rotation.admin !== undefined)) {
      return new CommandError("BAD_REQUEST", "The CA is already being rotated");
    }
    // The last but one signs. The abandoned CA stays trusted: a restarted voter may already use it.
    if (this.rotation?.step === "announced") this.authorities.reverse();
    this.authorities.push(authority);
    const { revision } = this;
    this.rotation = { step: "announced", revision, since: at, overMs };
    if (admin !== undefined) {
      this.tokens.set(admin.id, admin);
      this.rotation = { ...this.rotation, admin: admin.id };
    }
    return { type: "security", changed: true };
  }

  #advance({ from, at }: SecurityAdvance): object {
    const { rotation } = this;
    if (rotation?.step !== from) return { type: "security", changed: false };
    if (from === "announced") {
      this.rotation = { ...rotation, step: "switched", revision: this.revision, since: at };
      for (const [node, { until }] of this.removed) {
        this.removed.set(node, { until, isOfOlder: true });
      }
      // With the compromised key, an attacker could pose as the cluster to holders of old tokens.
      for (const id of rotation.admin === undefined ? [] : [...this.tokens.keys()]) {
        if (id !== rotation.admin) this.tokens.delete(id);
      }
    } else {
      // The old CA's certificates are now invalid, so their revocations can go.
      for (const [node, { isOfOlder }] of this.removed) {
        if (isOfOlder === true) this.removed.delete(node);
      }
      this.rotation = undefined;
      this.authorities.splice(0, this.authorities.length - 1);
    }
    return { type: "security", changed: true };
  }

  #remove({ node, at }: SecurityRemove): object {
    // Drop revocations whose certificates can no longer be used or renewed.
    for (const [each, { until }] of this.removed) if (until <= at) this.removed.delete(each);
    const known = this.removed.get(node)?.until ?? 0;
    const notAfter = this.issued.get(node)?.notAfter ?? at;
    this.removed.set(node, { until: Math.max(known, notAfter + RENEWAL_GRACE_MS) });
    if (this.removed.size > REMOVED_NODES) {
      // A full table must not block a removal, so drop the revocation that ends first.
      const [first] = [...this.removed].sort(([, a], [, b]) => a.until - b.until);
      this.removed.delete(first?.[0] as NodeId);
    }
    this.issued.delete(node);
    return { type: "security", changed: true };
  }

  #setRole(command: SecurityRole): object | CommandError {
    const { name, rules } = command;
    const objection = this.#objectionToRole(command);
    if (objection !== undefined) return objection;
    if (rules === null) return { type: "security", changed: this.roles.delete(name) };
    this.roles.set(name, rules);
    return { type: "security", changed: true };
  }

  /** Why a role cannot be changed in that way; `undefined` if it can. */
  #objectionToRole({ name, rules }: SecurityRole): CommandError | undefined {
    if (Object.hasOwn(BUILT_IN_ROLES, name)) {
      return new CommandError("BAD_REQUEST", `The role "${name}" is built in`);
    }
    if (rules === null) return undefined;
    if (!this.roles.has(name) && this.roles.size >= ROLES) {
      return new CommandError("TOO_MANY", `There are already ${ROLES} roles`);
    }
    const roles = new Map(this.roles).set(name, rules);
    if (JSON.stringify([...roles]).length > ROLES_BYTES) {
      return new CommandError(
        "NO_SPACE",
        `All roles together must be at most ${ROLES_BYTES} bytes`,
      );
    }
    return undefined;
  }

  /**
   * Why a certificate must not be issued, if there is a reason. The leader has checked the proof;
   * remaining uses are decided here, in log order.
   */
  objectionTo(issue: IssueRecord): CommandError | undefined {
    if (this.removed.has(issue.node)) {
      return new CommandError(
        "REMOVED",
        `${issue.node} was removed; it may come back as a new node`,
      );
    }
    const known = this.issued.get(issue.node);
    if (issue.token === undefined) {
      return known === undefined
        ? new CommandError("NOT_A_MEMBER", `No certificate was issued to ${issue.node}`)
        : undefined;
    }
    if (known !== undefined && known.key !== issue.key) {
      return new CommandError("IDENTITY_TAKEN", `${issue.node} was issued to another key`);
    }
    return isRepeated(known, issue) ? undefined : checkUse(this.tokens.get(issue.token), issue);
  }

  #issue(issue: IssueRecord): object | CommandError {
    const objection = this.objectionTo(issue);
    if (objection !== undefined) return objection;
    const known = this.issued.get(issue.node);
    if (issue.token === undefined) {
      // A renewal cannot change the kind that was set at admission.
      const kind = known?.kind ?? issue.kind;
      this.issued.set(issue.node, { ...known, ...issue, kind });
      return { type: "security", changed: true };
    }
    // Prune expired non-voters, which often have a new id per start. Voters may return after years.
    for (const [node, { kind, notAfter }] of this.issued) {
      if (kind === "node" && notAfter + RENEWAL_GRACE_MS <= issue.at) this.issued.delete(node);
    }
    const isAgain = isRepeated(known, issue);
    const token = this.tokens.get(issue.token);
    if (!isAgain && token !== undefined && token.usesLeft !== null) {
      this.tokens.set(token.id, { ...token, usesLeft: token.usesLeft - 1 });
    }
    this.issued.set(
      issue.node,
      isAgain && known !== undefined ? { ...issue, at: known.at } : issue,
    );
    return { type: "security", changed: true };
  }
}

/** Whether this is a retry after a lost reply, which costs no further use of the token. */
function isRepeated(known: IssueRecord | undefined, { token, at }: IssueRecord): boolean {
  return known !== undefined && known.token === token && at < known.at + ADMIT_AGAIN_MS;
}

/** Why a token cannot admit this machine, if there is a reason. */
function checkUse(token: TokenRecord | undefined, issue: IssueRecord): CommandError | undefined {
  const admits = { voter: "voter", join: "node", admin: undefined, client: undefined } as const;
  const kind = kindOf(issue.token ?? "");
  if (token === undefined || kind === undefined || admits[kind] !== issue.kind) {
    return new CommandError("TOKEN_INVALID", "That token is unknown, or was revoked");
  }
  if (token.expiresAt !== null && token.expiresAt <= issue.at) {
    return new CommandError("TOKEN_EXPIRED", "That token has expired: ask for a new one");
  }
  if (token.usesLeft !== 0) return undefined;
  return new CommandError(
    "TOKEN_USED_UP",
    "That token has no uses left; for another one: muster token create " +
      (issue.kind === "voter" ? "--voter" : "--join"),
  );
}
