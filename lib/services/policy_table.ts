import {
  isJsonObject,
  isNonEmptyString,
  type Json,
  nestingFault,
  SERVICE_NAME_CHARACTERS,
  utf8Bytes,
} from "../core/mod.ts";
import {
  CommandError,
  type CommandExecutor,
  type KeySpace,
  type ReplicatedTable,
  type SnapshotSection,
  type TableKind,
} from "../state/store/mod.ts";
import { POLICIES, POLICY_BYTES } from "./limits.ts";

/** Levels of a policy: a value of the state may have more, and those of all versions need fewer. */
const LEVELS = 8;

/** Where policies show as keys. */
export const POLICY_PREFIX = "$policy/";

/** Sets the policy of a service. */
export interface PolicySet {
  /** Which command it is. */
  readonly type: "policies-set";
  /** Which service. */
  readonly service: string;
  /** The policy: what its fields mean is for those who read it, whose versions may differ. */
  readonly policy: Json;
}

/** Takes the policy of a service away. */
export interface PolicyDelete {
  /** Which command it is. */
  readonly type: "policies-delete";
  /** Which service. */
  readonly service: string;
}

/** What changes policies: the leader alone proposes it, for those that ask its service. */
export type PolicyCommand = PolicySet | PolicyDelete;

/**
 * Policies of services: in the state they are the keys `$policy/NAME` and nothing else, so that
 * they show in lists, watches and backups. Keys that begin with `$` nobody writes but commands of
 * their own, and a command that older nodes do not know has to be of a further table.
 */
export const POLICY_TABLE: TableKind = {
  name: "policies",
  sections: ["policies"],
  livesUnder: POLICY_PREFIX,
  commands: {
    "policies-set": {
      parse: ({ service, policy }) => checkName(service) ?? checkValue(policy),
    },
    "policies-delete": { parse: ({ service }) => checkName(service) },
  },
  make: ({ keys }) => new PolicyTable(keys),
};

class PolicyTable implements ReplicatedTable {
  readonly #keys: KeySpace;

  constructor(keys: KeySpace) {
    this.#keys = keys;
  }

  apply(command: PolicyCommand, executor: CommandExecutor): object | CommandError {
    const { batch } = executor;
    const key = POLICY_PREFIX + command.service;
    const isThere = batch.read(key) !== undefined;
    if (command.type === "policies-delete") {
      batch.delete(key);
      return executor.commit({ type: "policy", changed: isThere });
    }
    if (!isThere && [...this.#keys.scan(POLICY_PREFIX)].length >= POLICIES) {
      return new CommandError("TOO_MANY", `There are already ${POLICIES} policies: delete some`);
    }
    batch.put(key, command.policy, undefined);
    return executor.checkSpace() ?? executor.commit({ type: "policy", changed: true });
  }

  /** The keys are all of it: that there is a section tells that the table is known. */
  snapshot(): SnapshotSection[] {
    return [{ type: "policies", count: 0, items: [] }];
  }

  restore(): void {}
}

function checkName(service: unknown): CommandError | undefined {
  return isNonEmptyString(service, SERVICE_NAME_CHARACTERS) && service.isWellFormed()
    ? undefined
    : new CommandError("BAD_REQUEST", "A policy needs a service name");
}

function checkValue(policy: unknown): CommandError | undefined {
  if (!isJsonObject(policy) || nestingFault(policy, LEVELS) !== undefined) {
    return new CommandError(
      "BAD_REQUEST",
      `A policy must be an object of at most ${LEVELS} levels`,
    );
  }
  return utf8Bytes(JSON.stringify(policy)) <= POLICY_BYTES
    ? undefined
    : new CommandError("TOO_LARGE", `A policy must be at most ${POLICY_BYTES} bytes`);
}
