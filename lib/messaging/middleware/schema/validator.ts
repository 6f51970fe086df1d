import {
  ClusterError,
  type Json,
  type JsonObject,
  messageOf,
  parsePointer,
  valueAt,
  VIOLATION_CHARACTERS,
  VIOLATIONS_LISTED,
} from "../../../base/core/mod.ts";
import { DURATION_FORMAT, explained, isDuration } from "./formats.ts";

/** Times that any request may follow a `$ref`. Each of its characters allows one more. */
const BASE_REFERENCES = 10_000;
/** The cap on `$ref` lookups, which take about a second in total. */
const MAX_REFERENCES = 200_000;
/** Keywords whose errors only say that a part is invalid, which has an error of its own. */
const SUMMARIES =
  /^(?:\$ref|allOf|if|items|prefixItems|properties|patternProperties|(?:additional|unevaluated)\w+)$/;

/** Throws `BAD_REQUEST` for an invalid request, with `details.errors` as `{path, message}`. */
export type Validate = (body: unknown) => void;

/** Loads the validator for a schema that `checkSchema` has returned. */
export async function loadValidator(
  service: string,
  schema: JsonObject | boolean,
): Promise<Validate> {
  const { dereference, format, validate } = await import("npm:@cfworker/json-schema@4.1.8");
  format[DURATION_FORMAT] = isDuration;
  const subschemas = dereference(schema);
  const violationsOf = (body: unknown): { path: string; message: string }[] | undefined => {
    try {
      const { valid, errors } = validate(body, schema, "2020-12", metered(subschemas, body));
      if (valid) return undefined;
      return errors.filter(({ keyword }) => !SUMMARIES.test(keyword)).slice(0, VIOLATIONS_LISTED)
        .map((
          { instanceLocation, keyword, error },
        ) => {
          const pointer = decodeURIComponent(instanceLocation).slice(1);
          const message = keyword === "false"
            ? "Not allowed."
            : error.slice(0, VIOLATION_CHARACTERS);
          const value = valueAt(body as Json, parsePointer(pointer) ?? []);
          return {
            path: pointer.slice(0, VIOLATION_CHARACTERS - 1),
            message: explained(keyword, message, value),
          };
        });
    } catch (error) {
      // It throws for too many references, and for a key that is not well-formed Unicode.
      return [{ path: "", message: messageOf(error) }];
    }
  };
  return (body) => {
    const errors = violationsOf(body);
    if (errors === undefined) return;
    const list = errors.map(({ path, message }) => path === "" ? message : `${path}: ${message}`);
    throw new ClusterError("BAD_REQUEST", `Invalid request for "${service}": ${list.join(" ")}`, {
      details: { errors },
    });
  };
}

/** Counts `$ref` lookups: recursive alternatives take time exponential in a body's depth. */
function metered<Lookup extends object>(subschemas: Lookup, body: unknown): Lookup {
  let count = 0;
  let limit = BASE_REFERENCES;
  return new Proxy(subschemas, {
    get(target, uri): unknown {
      if (++count === BASE_REFERENCES) {
        limit = Math.min(MAX_REFERENCES, limit + JSON.stringify(body).length);
      }
      if (count <= limit) return Reflect.get(target, uri);
      throw new RangeError(`It is too complex to validate: "$ref" was followed ${limit} times.`);
    },
  });
}
