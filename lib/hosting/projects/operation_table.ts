/** The replicated table of *operations*: the deploys, rollbacks and restores of whole projects. */
import { isInteger, isJsonObject, utf8Bytes } from "../../base/core/mod.ts";
import {
  bad,
  CommandError,
  malformed,
  type ReplicatedTable,
  type SnapshotContents,
  type SnapshotSection,
  type TableKind,
} from "../../cluster/state/store/mod.ts";
import type { OperationView, Step, StepView } from "./protocol/mod.ts";

/** A step, as it is stored. */
export interface StepRecord extends StepView {
  /** See `Step.after`. */
  readonly after: readonly number[];
  /** Absent once the operation has ended, since it may be large. */
  readonly action?: Step["action"];
}

/** An operation, as it is stored. */
export interface OperationRecord extends Omit<OperationView, "activity"> {
  /** The id of the request that started it. */
  readonly id: string;
  /** Whether that request's token lacked `admin`. Its rollouts are then held to their grants. */
  readonly isRestricted: boolean;
  readonly steps: readonly StepRecord[];
  /** For each application, those that start before it. Its record gets them at the end. */
  readonly needs: Readonly<Record<string, readonly string[]>>;
}

/** A change of the table. */
export type OperationCommand =
  /** Adds an operation, and forgets those with the numbers in `drop`. */
  | {
    readonly type: "operations-start";
    readonly operation: OperationRecord;
    readonly drop: readonly number[];
  }
  /** Changes some fields of an operation that is running, or of one of its steps. */
  | {
    readonly type: "operations-update";
    readonly number: number;
    readonly step?: number;
    readonly fields: Partial<OperationRecord> | Partial<StepRecord>;
  };

/** The operations on projects. The master decides, and the table only stores. */
export const OPERATION_TABLE: TableKind = {
  name: "operations",
  sections: ["operations"],
  commands: {
    "operations-start": {
      isRepeatable: true,
      parse: ({ operation, drop }) =>
        isOperation(operation) && Array.isArray(drop) ? undefined : bad("Malformed operation"),
    },
    "operations-update": {
      isRepeatable: true,
      parse: ({ number, step = 0, fields }) =>
        isInteger(number, 1) && isInteger(step, 0) && isJsonObject(fields)
          ? undefined
          : bad("A change of an operation needs its number, and fields"),
    },
  },
  make: () => new OperationTable(),
};

/** The operations in progress, and the latest of the others. A record is never modified. */
export class OperationTable implements ReplicatedTable {
  /** By number, in ascending order. */
  readonly operations: Map<number, OperationRecord> = new Map();

  /** A project's last operation, which alone can be running. */
  latest(project: string): OperationRecord | undefined {
    return [...this.operations.values()].findLast((each) => each.project === project);
  }

  /** The operations in progress. */
  running(): OperationRecord[] {
    return [...this.operations.values()].filter(({ endedAt }) => endedAt === null);
  }

  /** Applies a command. */
  apply(command: OperationCommand): object | CommandError {
    if (command.type === "operations-start") {
      const { operation, drop } = command;
      if (this.latest(operation.project)?.endedAt === null) {
        return new CommandError("COMPARE_FAILED", `${operation.project} has an operation already`);
      }
      for (const number of drop) this.operations.delete(number);
      this.operations.set(operation.number, operation);
      return { type: "done", changed: true };
    }
    const { number, step, fields } = command;
    const before = this.operations.get(number);
    if (before?.endedAt !== null) return { type: "done", changed: false };
    const steps = before.steps.map((each, at) => at === step ? { ...each, ...fields } : each);
    const after = { ...before, steps, ...step === undefined && fields } as OperationRecord;
    const kept = after.endedAt === null ? after.steps : after.steps.map(withoutAction);
    this.operations.set(number, { ...after, steps: kept, version: before.version + 1 });
    return { type: "done", changed: true };
  }

  /** Called after a restore of the cluster's state, when a step could repeat what is long done. */
  advanced(): void {
    this.operations.clear();
  }

  /** One item for each operation. */
  snapshot(): SnapshotSection[] {
    const items = [...this.operations.values()].map((item) => ({ item, bytes: bytesOf(item) }));
    return [{ type: "operations", count: items.length, items }];
  }

  /** Fills the table from a snapshot. */
  restore(contents: SnapshotContents): void {
    for (const item of contents.of("operations")) {
      if (!isOperation(item)) throw malformed("an operation");
      this.operations.set(item.number, item);
    }
  }
}

/** The size of an operation as JSON. */
export function bytesOf(operation: OperationRecord): number {
  return utf8Bytes(JSON.stringify(operation));
}

/** An operation without what only the master needs. */
export function viewOf(operation: OperationRecord): OperationView {
  const { id: _id, isRestricted: _isRestricted, needs: _needs, steps, ...view } = operation;
  return { ...view, steps: steps.map(withoutAction) };
}

function withoutAction({ action: _action, ...step }: StepRecord): StepRecord {
  return step;
}

function isOperation(value: unknown): value is OperationRecord {
  return isJsonObject(value) && isInteger(value["number"], 1) && Array.isArray(value["steps"]) &&
    typeof value["project"] === "string";
}
