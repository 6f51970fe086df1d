import type { TableKind } from "./replicated_table.ts";
import { sectionOf } from "./snapshot_chunk.ts";

/**
 * An empty table that only marks the log. Its command, `NAME-enable`, is proposed once every
 * replica knows the table, and a version without it stops there. Later entries may therefore use a
 * new field of a released command.
 */
export function featureGate(name: string): TableKind {
  return {
    name,
    sections: [name],
    commands: { [`${name}-enable`]: { isRepeatable: true, parse: () => undefined } },
    make: () => ({
      apply: () => ({ type: "done", changed: true }),
      snapshot: () => [sectionOf(name, [])],
      restore: () => {},
    }),
  };
}

/** Guards roles with actions beyond the first eight, which version 0.1.0 refuses as it applies. */
export const ROLE_ACTIONS_GATE: TableKind = /* @__PURE__ */ featureGate("role-actions");

/** Guards a CA rotation that interrupts another, which version 0.1.0 refuses as it applies. */
export const INTERRUPTED_ROTATION_GATE: TableKind = /* @__PURE__ */ featureGate(
  "interrupted-rotation",
);
