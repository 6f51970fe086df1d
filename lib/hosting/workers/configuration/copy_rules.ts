/**
 * Validates the configuration of a replicated program, such as a database with a copy on each of
 * several members. `tcp.primary` is the URL at which a copy says whether it is the primary, and
 * `tcp.each` names the port variables by which the copies reach each other.
 */
import type { FieldReader } from "./field_reader.ts";
import type { ProgramEntry } from "./fields.ts";
import { workerRange } from "./values.ts";

/** Throws if another field conflicts with `tcp.primary`, or if `tcp.each` is set without it. */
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
  const maxWorkers = workerRange(fields.value("workers", "daemon"))?.[1];
  if (maxWorkers !== 1) {
    throw fields.wrong("workers", 'a program with "tcp.primary" has one worker for each copy');
  }
  if (fields.given.checkRestartMs !== undefined) {
    throw fields.wrong("checkRestartMs", "a copy is never restarted for being unready");
  }
}
