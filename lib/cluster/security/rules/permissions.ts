import { type Action, isNonEmptyString, type Need, type Rights } from "../../../base/core/mod.ts";
import { ROLE_NAME_CHARACTERS, ROLE_RULES, RULE_CHARACTERS } from "./limits.ts";

/** The actions on queues, topics and transactions. */
const MESSAGING_ACTIONS: readonly Action[] = [
  "enqueue",
  "consume",
  "publish",
  "subscribe",
  "transact",
];
const ACTIONS: readonly Action[] = [
  "see",
  "read",
  "write",
  "lock",
  "call",
  "offer",
  "operate",
  "admin",
  ...MESSAGING_ACTIONS,
  "deploy",
];

/** The actions that apply to the whole cluster. All others apply to names. */
const UNNAMED_ACTIONS: ReadonlySet<string> = new Set<Action>([
  "see",
  "transact",
  "operate",
  "admin",
]);

/** The actions that a rule may have. One that this version does not know allows nothing. */
export type ActionScope = readonly string[] | "any";

/** The built-in roles. A rule is `ACTION`, `ACTION:NAME` or `ACTION:PREFIX*`. */
export const BUILT_IN_ROLES: Readonly<Record<string, readonly string[]>> = {
  admin: ["admin"],
  operator: ["see", "operate"],
  client: [
    "see",
    "read:*",
    "write:*",
    "lock:*",
    "call:*",
    "offer:*",
    ...MESSAGING_ACTIONS.map((action) => `${action}:*`),
  ],
  "read-only": ["see", "read:*"],
};

/** Whether a role may have that name. */
export function isRoleName(name: unknown): name is string {
  return isNonEmptyString(name, ROLE_NAME_CHARACTERS) && /^[a-z][a-z0-9-]*$/.test(name);
}

/** Why a role's rules are invalid; `undefined` if they are valid. */
export function ruleFault(rules: unknown, scope: ActionScope = ACTIONS): string | undefined {
  if (!Array.isArray(rules) || rules.length > ROLE_RULES) {
    return `a role must have an array of at most ${ROLE_RULES} rules`;
  }
  for (const rule of rules) {
    if (!isNonEmptyString(rule, RULE_CHARACTERS)) {
      return `a rule must be a string of at most ${RULE_CHARACTERS} characters`;
    }
    const [action = "", pattern] = partsOf(rule);
    if (scope !== "any" && !scope.includes(action)) {
      return `"${rule}" must start with one of ${scope.join(", ")}`;
    }
    if (pattern?.slice(0, -1).includes("*") === true) {
      return `"${rule}" can have * only at the end`;
    }
  }
  return undefined;
}

/** Whether a rule counts only for a token of the kind `admin`, which is sent to voters alone. */
export function isPrivileged(rule: string): boolean {
  return /^(admin|operate|deploy)/.test(rule);
}

/**
 * Refuses a rule such as `admin:shop/*`, which allows more than it says. Stored logs have such
 * rules, which replicas must accept, so this is checked only before a command is proposed.
 */
export function scopeFault(rules: readonly string[]): string | undefined {
  for (const rule of rules) {
    const [action, pattern = "*"] = partsOf(rule);
    if (!UNNAMED_ACTIONS.has(action) || pattern === "*") continue;
    return `"${rule}" cannot be limited to a name: ${action} applies to the whole cluster`;
  }
  return undefined;
}

/** Whether a rule lacks the name or prefix that its action applies to. */
export function lacksName(rule: string): boolean {
  const [action, pattern = ""] = partsOf(rule);
  return pattern === "" && !UNNAMED_ACTIONS.has(action);
}

/** A role that is not built in: its name, and its rules. */
export type RoleRecord = readonly [name: string, rules: readonly string[]];

/** Why a custom role is invalid; `undefined` if it is valid. */
export function roleFault(role: unknown, scope: ActionScope = ACTIONS): string | undefined {
  const [name, rules] = Array.isArray(role) ? role : [];
  if (!isRoleName(name)) return "a role name must consist of letters, digits and dashes";
  return Object.hasOwn(BUILT_IN_ROLES, name)
    ? `the role "${name}" is built in`
    : ruleFault(rules, scope);
}

/** The union of some rules. There are no deny rules, so their order does not matter. */
export class RuleRights implements Pick<Rights, "allows"> {
  readonly #rules: readonly (readonly [action: string, pattern: string | undefined])[];

  /** Allows what one of these rules allows. */
  constructor(rules: readonly string[]) {
    this.#rules = rules.map(partsOf);
  }

  /** Whether one of the rules allows that. */
  allows({ action, name, isPrefix = false, or }: Need): boolean {
    const isAllowed = this.#rules.some(([allowed, pattern]) => {
      if (allowed === "admin") return true;
      // The commands for an application find its members and programs first.
      if (allowed === "deploy" && action === "see") return Boolean(pattern);
      if (allowed !== action) return false;
      if (name === undefined) return true;
      if (pattern === undefined) return false;
      const isTopic = action === "publish" || action === "subscribe";
      return isTopic ? coversTopics(pattern, name) : covers(pattern, name, isPrefix);
    });
    return isAllowed || (or !== undefined && this.allows(or));
  }
}

/**
 * Whether a pattern covers a name or a whole prefix. Names that begin with `$` are reserved, and
 * only patterns that begin with `$` cover them.
 */
function covers(pattern: string, name: string, isPrefix: boolean): boolean {
  if (name.startsWith("$") && !pattern.startsWith("$")) return false;
  if (!pattern.endsWith("*")) return !isPrefix && pattern === name;
  return name.startsWith(pattern.slice(0, -1));
}

/**
 * Whether a rule covers a topic, or every topic that a subscription's pattern matches. As in such a
 * pattern, a final `.*` is one token, and a final `>` one or more.
 */
function coversTopics(granted: string, wanted: string): boolean {
  if (granted.endsWith(".*") && /[.>]/.test(wanted.slice(granted.length - 1))) return false;
  return covers(granted.replace(/(^|\.)>$/, "$1*"), wanted, false);
}

function partsOf(rule: string): readonly [string, string | undefined] {
  const colon = rule.indexOf(":");
  return colon === -1 ? [rule, undefined] : [rule.slice(0, colon), rule.slice(colon + 1)];
}
