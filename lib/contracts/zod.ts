import type { Eventual, Schema, SchemaIssue, SchemaResult } from "./schema.ts";

interface Payload {
  readonly value: unknown;
  readonly issues: unknown[];
}

/** What is used of a schema of zod 4 or zod/mini. */
interface ZodSchema extends Schema {
  readonly _zod: { run(payload: Payload, context: { async: true }): Eventual<Payload> };
  safeParseAsync(value: unknown): Promise<{ data?: unknown; error?: { issues: SchemaIssue[] } }>;
}

/** Whether {@linkcode validateWithZod} can run the schema. */
export function isZod(schema: Schema): schema is ZodSchema {
  const { _zod: internals, safeParseAsync } = schema as Partial<ZodSchema>;
  return schema["~standard"].vendor === "zod" && typeof internals?.run === "function" &&
    typeof safeParseAsync === "function";
}

/**
 * Validates like zod's own Standard Schema method, which first tries a synchronous run and abandons
 * the promise of an async refinement there. If that is rejected, the process ends.
 *
 * zod's core, told to allow promises, returns one only if it needs to. Its issues have no messages
 * yet, so an invalid value is validated again.
 */
export function validateWithZod(
  schema: ZodSchema,
  value: unknown,
): Eventual<SchemaResult<unknown>> {
  let run: Eventual<Payload>;
  try {
    run = schema._zod.run({ value, issues: [] }, { async: true });
  } catch (error) {
    return Promise.reject(error);
  }
  if (!(run instanceof Promise)) {
    return run.issues.length === 0 ? { value: run.value } : schema["~standard"].validate(value);
  }
  return run.then(async (payload) => {
    if (payload.issues.length === 0) return { value: payload.value };
    const { data, error } = await schema.safeParseAsync(value);
    return error === undefined ? { value: data } : { issues: error.issues };
  });
}
