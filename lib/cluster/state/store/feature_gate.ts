import { SECRET_GATE } from "../../../base/migrations/mod.ts";
import type { TableKind } from "./replicated_table.ts";
import { sectionOf } from "./snapshot_chunk.ts";

/** An empty table that only marks the log, with its command `NAME-enable`. */
export function featureGate(name: string): TableKind {
  return {
    name,
    ...name === SECRET_GATE && { isSecret: true },
    sections: [name],
    commands: { [`${name}-enable`]: { isRepeatable: true, parse: () => undefined } },
    make: () => ({
      apply: () => ({ type: "done", changed: true }),
      snapshot: () => [sectionOf(name, [])],
      restore: () => {},
    }),
  };
}
