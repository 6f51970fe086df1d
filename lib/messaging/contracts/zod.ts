type Issues = ReadonlyArray<{ readonly message: string; readonly path?: readonly PropertyKey[] }>;
type Verdict = { readonly value: unknown } | { readonly issues: Issues };

interface Payload {
  readonly value: unknown;
  readonly issues: unknown[];
}

/** What is used of a schema of zod 4 or zod/mini. */
interface ZodSchema {
  readonly "~standard": { readonly vendor: string; validate(value: unknown): Verdict };
  readonly _zod: { run(payload: Payload, context: { async: true }): Payload | Promise<Payload> };
  safeParseAsync(value: unknown): Promise<{ data?: unknown; error?: { issues: Issues } }>;
}

/** Whether {@linkcode validateWithZod} can run the schema. */
export function isZod(schema: object): schema is ZodSchema {
  const { "~standard": standard, _zod: internals, safeParseAsync } = schema as Partial<ZodSchema>;
  return standard?.vendor === "zod" && typeof internals?.run === "function" &&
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
): Verdict | Promise<Verdict> {
  let run: Payload | Promise<Payload>;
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
