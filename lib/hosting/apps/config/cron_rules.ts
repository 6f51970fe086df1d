import { cronName, queueName } from "../../../messaging/queues/protocol/mod.ts";
import {
  type FieldReader,
  PROGRAM_FIELDS,
  type ProgramEntry,
} from "../../workers/configuration/mod.ts";
import type { ProgramPlan } from "../../workers/mod.ts";

/** The fields that apply to a program with `cron`. */
export const CRON_FIELDS: readonly string[] = [
  ...["command", "cron", "timeZone", "timeoutMs", "stopTimeoutMs", "stopSignal"],
  ...[
    "cwd",
    "env",
    "envFile",
    "secrets",
    "allow",
    "on",
    "image",
    "volumes",
    "user",
    "userGroups",
    "directories",
    "hostname",
    "network",
    "mounts",
    "entrypoint",
    "substitute",
    "setPort",
    "processOne",
    "umask",
  ],
];

/** Rejects the fields that make no sense with `cron`, or without it. */
export function checkCronFields(fields: FieldReader<ProgramEntry>): void {
  const given = Object.keys(fields.given)
    .filter((name) =>
      Object.hasOwn(PROGRAM_FIELDS, name) && name !== "once"
    ) as (keyof ProgramEntry)[];
  if (fields.given.cron === undefined) {
    const field = given.find((name) => name === "timeZone" || name === "timeoutMs");
    if (field !== undefined) throw fields.wrong(field, 'it applies only to a program with "cron"');
    return;
  }
  const field = given.find((name) => !CRON_FIELDS.includes(name));
  if (field === undefined) return;
  throw fields.wrong(
    field,
    `a program with "cron" runs to completion on one member, and takes only ${
      CRON_FIELDS.join(", ")
    }`,
  );
}

/** Rejects a program with `cron` that cannot name a schedule, or that another starts after. */
export function checkCronPrograms(
  app: string,
  programs: readonly { readonly plan: ProgramPlan; readonly cron?: object }[],
): void {
  for (const { plan: { name }, cron } of programs) {
    if (cron === undefined) continue;
    try {
      queueName(cronName(app, name), name);
    } catch (cause) {
      const rule = `at most ${128 - cronName(app, "").length} letters, digits and . _ - :`;
      throw new TypeError(`programs.${name}: with "cron", its name must have ${rule}`, { cause });
    }
    const waiting = programs.find(({ plan }) => plan.after.includes(name))?.plan.name;
    if (waiting === undefined) continue;
    throw new TypeError(`programs.${waiting}.after names ${name}, which runs only on its "cron"`);
  }
}
