import { ClusterError, type Json, messageOf } from "../../../base/core/mod.ts";
import { ID_CHARACTERS, JOB_ERROR_CHARACTERS, type StepError } from "../protocol/mod.ts";
import { CAUSES, errorText, fieldOf } from "./job_errors.ts";

/** Characters of a field, and of the message of a cause or backoff: many steps may fail at once. */
const FIELD_CHARACTERS = 256;
/** Characters of an error's fields and causes, as JSON: half of a record's `stack`. */
const DETAILS_CHARACTERS = JOB_ERROR_CHARACTERS / 2;
/** Begins the last line of a record's `stack`, for what the record has no field for. */
const DETAILS = "\nmuster.details: ";
/** These are often getters, and are kept when the others do not fit. */
const MAIN_FIELDS = ["code", "status", "statusCode", "errno"];
/** The classes that a copy always keeps. */
const BUILT_IN = [ClusterError, TypeError, RangeError, SyntaxError];
/** Of the errors that this process has saved, by their classes: a name cannot be looked up. */
const PROTOTYPES = new Map<string, WeakRef<object>>();
/** The most entries in `PROTOTYPES`. */
const MAX_CLASSES = 1_000;

/** An error as JSON; see "Saved errors" in scripts/spec/workflows.md. */
export interface SavedError extends Omit<StepError, "stack"> {
  fields?: Record<string, Json>;
  cause?: SavedError;
  /** The names of its class and superclasses. */
  classes?: string[];
  /** What was thrown, if that was no object. */
  thrown?: Json;
}

/** Whether `error` is `cause`, or has it among its causes. */
export function isCausedBy(error: unknown, cause: unknown): boolean {
  for (let left = CAUSES; left >= 0 && error !== undefined; left--) {
    if (error === cause) return true;
    error = fieldOf(error, "cause");
  }
  return false;
}

/** An error as a backoff holds it. */
export function briefErrorOf(thrown: unknown, characters: number = FIELD_CHARACTERS): StepError {
  const error: StepError = { message: messageOf(thrown).slice(0, characters) };
  for (const name of ["name", "code"] as const) {
    const value = fieldOf(thrown, name);
    if (typeof value === "string" && value !== "") error[name] = value.slice(0, ID_CHARACTERS);
  }
  return error;
}

/** An error as a step's record holds it. */
export function stepErrorOf(thrown: unknown): StepError {
  const { fields, cause, ...error } = saveError(thrown, false);
  const details = fields || cause ? DETAILS + JSON.stringify({ fields, cause }) : "";
  const text = errorText(thrown).slice(0, JOB_ERROR_CHARACTERS - details.length);
  return { ...error, stack: text + details };
}

/** What a step with a recorded error throws, the same in every run. */
export function errorOfStep({ stack, ...saved }: StepError): unknown {
  const at = stack?.lastIndexOf(DETAILS) ?? -1;
  if (stack !== undefined && at >= 0) {
    try {
      const error = restoreError({ ...JSON.parse(stack.slice(at + DETAILS.length)), ...saved });
      return Object.assign(error as Error, { stack: stack.slice(0, at) });
    } catch {
      // The line is part of the error's own text.
    }
  }
  return Object.assign(restoreError(saved) as Error, stack !== undefined && { stack });
}

/** Saves as many of an error's fields and causes as fit. `isExact` adds its type. */
export function saveError(thrown: unknown, isExact: boolean): SavedError {
  for (const hasAllFields of [true, false]) {
    for (let causes = CAUSES; causes >= (hasAllFields ? 1 : 0); causes--) {
      const details = detailsOf(thrown, causes, hasAllFields, isExact);
      if (JSON.stringify(details).length > DETAILS_CHARACTERS) continue;
      return { ...briefErrorOf(thrown, JOB_ERROR_CHARACTERS), ...details };
    }
  }
  return briefErrorOf(thrown, JOB_ERROR_CHARACTERS);
}

/** The reverse of `saveError`. */
export function restoreError(saved: SavedError): unknown {
  const { message, fields, cause, classes = [], thrown, ...names } = saved;
  if (thrown !== undefined) return typeof thrown === "string" ? message : thrown;
  const error = new Error(message, cause && { cause: restoreError(cause) });
  Object.assign(error, names, fields);
  const builtIn = BUILT_IN.find(({ name }) => name === classes[0])?.prototype;
  const prototype = builtIn ?? PROTOTYPES.get(String(classes))?.deref();
  if (prototype !== undefined) return Object.setPrototypeOf(error, prototype);
  if (classes.length > 0 && remember(classes, Error.prototype)) {
    console.error(
      `muster: A replay gets a copy of a step's ${classes[0]}, which fails "instanceof". ` +
        "Test its name or code instead; this is reported once",
    );
  }
  return error;
}

/** Whether a copy of this error may lack its class. */
export function hasOwnClass({ classes = [] }: SavedError): boolean {
  return classes.length > 0 && !BUILT_IN.some(({ name }) => name === classes[0]);
}

function remember(classes: string[], prototype: object): boolean {
  const key = String(classes);
  if (PROTOTYPES.size >= MAX_CLASSES && !PROTOTYPES.has(key)) return false;
  PROTOTYPES.set(key, new WeakRef(prototype));
  return true;
}

function detailsOf(
  thrown: unknown,
  causes: number,
  hasAllFields: boolean,
  isExact: boolean,
): Partial<SavedError> {
  if (isScalar(thrown)) return isExact ? { thrown: typeof thrown === "string" ? "" : thrown } : {};
  try {
    // Objects such as a request may hold credentials, so only these two are looked into.
    const fields = scalarsOf(thrown, hasAllFields);
    if (typeof fields["code"] === "string") delete fields["code"];
    for (const name of ["response", "details"]) {
      const inner = scalarsOf(fieldOf(thrown, name), hasAllFields && name === "details");
      if (Object.keys(inner).length > 0) fields[name] = inner;
    }
    const cause = causes > 0 ? fieldOf(thrown, "cause") : undefined;
    const classes = isExact ? classesOf(thrown) : [];
    if (classes.length > 0 && thrown instanceof Error && !(thrown instanceof DOMException)) {
      remember(classes, Object.getPrototypeOf(thrown));
    }
    return {
      ...Object.keys(fields).length > 0 && { fields },
      ...classes.length > 0 && { classes },
      ...cause !== undefined && {
        cause: { ...briefErrorOf(cause), ...detailsOf(cause, causes - 1, hasAllFields, true) },
      },
    };
  } catch {
    return {}; // It is a proxy that throws.
  }
}

function scalarsOf(object: unknown, hasAllFields: boolean): Record<string, Json> {
  const fields: Record<string, Json> = {};
  for (const name of [...MAIN_FIELDS, ...hasAllFields ? Object.keys(object ?? {}) : []]) {
    const value = fieldOf(object, name);
    if (!isScalar(value) || ["message", "name", "stack", "cause", "__proto__"].includes(name)) {
      continue;
    }
    fields[name] = typeof value === "string" ? value.slice(0, FIELD_CHARACTERS) : value;
  }
  return fields;
}

function classesOf(thrown: unknown): string[] {
  const names: string[] = [];
  for (let at = Object.getPrototypeOf(thrown); at !== null; at = Object.getPrototypeOf(at)) {
    const name = at.constructor?.name;
    if (typeof name === "string" && name !== "Error" && name !== "Object") names.push(name);
  }
  return names;
}

function isScalar(value: unknown): value is string | number | boolean | null {
  return value === null || typeof value === "string" || typeof value === "boolean" ||
    Number.isFinite(value);
}
