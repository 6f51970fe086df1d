import type { FieldReader } from "./field_reader.ts";
import type { ProgramEntry } from "./fields.ts";
import { workerRange } from "./values.ts";

/** Rejects what contradicts `tcp.primary`, and `tcp.each` without it. */
export function checkCopyProgram(fields: FieldReader<ProgramEntry>): void {
  const { each, primary } = fields.given.tcp ?? {};
  if (primary === undefined) {
    if (each !== undefined) throw fields.wrong("tcp", '"each" needs "primary"');
    return;
  }
  const variable = /\$\{?(\w+)/.exec(primary)?.[1] ?? "";
  if (variable !== "PORT" && !Object.hasOwn(each ?? {}, variable)) {
    throw fields.wrong("tcp", `"primary" uses $${variable}, which "each" does not name`);
  }
  if (workerRange(fields.value("workers", "daemon"))?.[1] !== 1) {
    throw fields.wrong("workers", 'a program with "tcp.primary" has one worker for each copy');
  }
  if (fields.given.checkRestartMs !== undefined) {
    throw fields.wrong("checkRestartMs", "a copy is never restarted for being unready");
  }
}
