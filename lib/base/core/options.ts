/** Refuses options that a function would ignore: no compiler checks a JavaScript program's. */
import { nearestOf } from "./text/text.ts";

/** Every key of `Options`, so that the compiler keeps it complete. Errors omit the `false` ones. */
export type OptionNames<Options> = { readonly [Name in keyof Options]-?: boolean };

/** The way to do what an unknown option was meant to. The first matching pattern counts. */
export type OptionAdvice = readonly (readonly [RegExp, string])[];

/**
 * Checks the options of a public function. It allocates nothing for valid ones.
 *
 * @param names omitted if a request's shape checks the keys later.
 * @throws {TypeError} if they are not an object, or an unknown key has a value.
 */
export function checkOptions<Options extends object>(
  method: string,
  options: Options | undefined,
  names?: OptionNames<NoInfer<Options>>,
  advice?: OptionAdvice,
): void {
  if (options === undefined) return;
  if (options?.constructor !== Object) {
    const kind = Object.prototype.toString.call(options).slice("[object ".length, -1);
    if (kind !== "Object") {
      throw new TypeError(`Invalid options of ${method}: expected an object, not ${kind}`);
    }
  }
  if (names === undefined) return;
  for (const name in options) {
    if (typeof names[name] === "boolean" || options[name] === undefined) continue;
    throw new TypeError(`Unknown option "${name}" of ${method}${hintFor(name, names, advice)}`);
  }
}

/** Throws a `TypeError` if a function got options where other libraries' take them. */
export function checkNoOptions(method: string, extra: unknown, advice?: string): void {
  // `names.map(cluster.queue, cluster)` passes an index.
  if (typeof extra !== "object" || extra === null) return;
  if (Object.values(extra).every((value) => value === undefined)) return;
  throw new TypeError(`${method} takes no options${advice === undefined ? "" : `: ${advice}`}`);
}

function hintFor(name: string, names: object, advice: OptionAdvice = []): string {
  const way = advice.find(([pattern]) => pattern.test(name))?.[1];
  if (way !== undefined) return `: ${way}`;
  const known = Object.entries(names).flatMap(([each, isShown]) => isShown ? each : []);
  const nearest = nearestOf(name, known);
  return nearest === undefined ? `; it takes ${known.join(", ")}` : `; did you mean "${nearest}"?`;
}
