import {
  ClusterError,
  copyToSend,
  type ErrorCode,
  isClusterError,
  VIOLATION_CHARACTERS,
  VIOLATIONS_LISTED,
} from "../../base/core/mod.ts";
import { isZod, validateWithZod } from "./zod.ts";

/** One reason why a validator refused a value. */
export interface SchemaIssue {
  /** What is wrong. */
  readonly message: string;
  /** The keys that lead to the field. */
  readonly path?: ReadonlyArray<PropertyKey | { readonly key: PropertyKey }> | undefined;
}

/** A validator's verdict. */
export type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: ReadonlyArray<SchemaIssue> };

/**
 * A validator that follows Standard Schema 1, as those of zod, Valibot and ArkType do. Senders pass
 * an `Input`, which travels as JSON; receivers get the `Output`.
 */
export interface Schema<Input = unknown, Output = Input> {
  /** The standard's properties. */
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** What a sender passes for a schema. */
export type InputOf<Of> = Of extends Schema ? NonNullable<Of["~standard"]["types"]>["input"]
  : never;

/** What a receiver gets for a schema. */
export type OutputOf<Of> = Of extends Schema ? NonNullable<Of["~standard"]["types"]>["output"]
  : never;

const UNCHECKED: Schema = {
  "~standard": { version: 1, vendor: "muster", validate: (value) => ({ value }) },
};

/** A schema that gives a type to the compiler, and checks nothing at run time. */
export function typeOnly<Value>(): Schema<Value> {
  return UNCHECKED as Schema<Value>;
}

/** A value, or its promise if a validator is asynchronous. */
export type Eventual<Value> = Value | Promise<Value>;

/** Continues at once if it can, so that synchronous validators keep the order of what is sent. */
export function andThen<Value, Next>(
  value: Eventual<Value>,
  next: (value: Value) => Eventual<Next>,
): Eventual<Next> {
  return value instanceof Promise ? value.then(next) : next(value);
}

/** How an invalid value is reported. */
export interface Subject {
  /** The error's code. */
  readonly code: ErrorCode;
  /** The value, as in `request for "greet"`. */
  readonly what: string;
  /** Further details of the error. */
  readonly details?: Record<string, unknown>;
}

/**
 * Validates a value that has arrived, and returns the validator's output.
 *
 * @throws {ClusterError} with `details.errors` as `{path, message}`, like request validation.
 */
export function parse(
  schema: Schema | undefined,
  value: unknown,
  subject: Subject,
): Eventual<unknown> {
  if (schema === undefined || schema === UNCHECKED) return value;
  return andThen(validate(schema, value), (result) => {
    if (result.issues === undefined) return result.value;
    if (value !== null) throw invalid(subject, result.issues);
    // An absent value travels as null, which an optional schema refuses.
    return andThen(validate(schema, undefined), (absent) => {
      if (absent.issues === undefined) return absent.value;
      throw invalid(subject, result.issues);
    });
  });
}

function validate(schema: Schema, value: unknown): Eventual<SchemaResult<unknown>> {
  return isZod(schema) ? validateWithZod(schema, value) : schema["~standard"].validate(value);
}

/** Validates a value as its receiver will see it, and returns the copy to send. */
export function check(
  schema: Schema | undefined,
  value: unknown,
  subject: Subject,
): Eventual<unknown> {
  if (schema === undefined || schema === UNCHECKED) return value;
  const copy = copyOf(value, subject);
  // A validator may transform its input in place, which only the receiver's may do to this copy.
  return andThen(parse(schema, copyOf(copy, subject), subject), () => copy);
}

/** {@linkcode check} for a sender that cannot wait: it leaves a late verdict to the receiver. */
export function checkNow(schema: Schema | undefined, value: unknown, subject: Subject): void {
  const verdict = check(schema, value, subject);
  if (verdict instanceof Promise) verdict.catch(() => {});
}

function copyOf(value: unknown, subject: Subject): unknown {
  try {
    return copyToSend(value ?? null);
  } catch (error) {
    throw isClusterError(error) ? invalid(subject, [error]) : error;
  }
}

/** The error for a value with these issues. */
export function invalid(
  { code, what, details }: Subject,
  issues: ReadonlyArray<SchemaIssue>,
): ClusterError {
  // ArkType's issues and paths are subclasses of Array, which `map` and `slice` would construct.
  const errors = [...issues].slice(0, VIOLATIONS_LISTED).map(({ path = [], message }) => ({
    path: [...path].map(pointerToken).join("").slice(0, VIOLATION_CHARACTERS),
    message: message.slice(0, VIOLATION_CHARACTERS),
  }));
  const list = errors.map(({ path, message }) => path === "" ? message : `${path}: ${message}`);
  return new ClusterError(code, `Invalid ${what}: ${list.join("; ")}`, {
    details: { ...details, errors },
  });
}

function pointerToken(segment: PropertyKey | { readonly key: PropertyKey }): string {
  const key = typeof segment === "object" && segment !== null ? segment.key : segment;
  return `/${String(key).replaceAll("~", "~0").replaceAll("/", "~1")}`;
}
