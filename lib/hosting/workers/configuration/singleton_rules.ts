import type { ProgramPlan } from "../program_options.ts";
import type { FieldReader } from "./field_reader.ts";
import type { ProgramEntry } from "./fields.ts";
import { workerRange } from "./values.ts";

/** Rejects the fields that contradict `singleton`. */
export function checkSingleton(fields: FieldReader<ProgramEntry>): void {
  const { group, fenced } = fields.given;
  if (group !== undefined) {
    throw fields.wrong("group", 'a singleton is a group of its own: use "singleton" or "group"');
  }
  if (fenced === true) throw fields.wrong("fenced", "a singleton needs no fencing: remove it");
  if (workerRange(fields.value("workers"))?.[1] !== 1) {
    throw fields.wrong("workers", "a singleton has exactly one worker");
  }
}

/** Rejects a program that would share a singleton's lock, or needs it on the same member. */
export function checkSingletons(programs: readonly ProgramPlan[]): void {
  for (const { name } of programs.filter(({ isSingleton }) => isSingleton)) {
    for (const other of programs.filter((each) => each.name !== name)) {
      const place = `programs.${other.name}`;
      if (other.group === name) {
        const rule = "the singleton of that name is a group of its own, so rename this group";
        throw new TypeError(`${place}.group is "${name}": ${rule}`);
      }
      if (!other.after.includes(name)) continue;
      throw new TypeError(`${place}.after has "${name}": a singleton may run on another member`);
    }
  }
}
