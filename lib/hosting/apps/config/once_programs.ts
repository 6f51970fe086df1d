/** Programs with `once`, which run to completion in a deploy, after its `migrate` hook. */
import {
  type FieldReader,
  PROGRAM_FIELDS,
  type ProgramEntry,
} from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";
import { CRON_FIELDS } from "./cron_rules.ts";
import type { ImageFields } from "./image_source.ts";

/** Rejects the fields that make no sense with `once`. */
export function checkOnceFields(fields: FieldReader<ProgramEntry>, { image }: ImageFields): void {
  if (image === undefined) {
    throw fields.wrong("once", 'it applies only with "image"; use the top-level "migrate"');
  }
  const allowed = [...CRON_FIELDS, "after"].filter((name) => !["cron", "timeZone"].includes(name));
  const field = Object.keys(fields.given).find((name) =>
    Object.hasOwn(PROGRAM_FIELDS, name) && name !== "once" && !allowed.includes(name)
  );
  if (field === undefined) return;
  throw fields.wrong(
    field as keyof ProgramEntry,
    `a program with "once" runs to completion in each deploy, and takes only ${allowed.join(", ")}`,
  );
}

/** Rejects an `after` between a program with `once` and one without. */
export function checkOnceOrder(
  programs: readonly { readonly plan: ProgramPlan; readonly isOnce?: true }[],
): void {
  for (const { plan: { name, after }, isOnce } of programs) {
    const other = programs.find((each) => after.includes(each.plan.name) && each.isOnce !== isOnce);
    if (other === undefined) continue;
    const advice = isOnce ? "deploy that first, as another application" : "leave it out";
    throw new TypeError(
      `programs.${name}.after names ${other.plan.name}, but programs with "once" always end ` +
        `before the others start: ${advice}`,
    );
  }
}
