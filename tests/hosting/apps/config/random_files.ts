/** Generates `services.json` files from the table of fields: mostly valid, with some mistakes. */
import { type Json, type Random, randomBelow } from "../../../../lib/base/core/mod.ts";
import {
  conforms,
  type Field,
  type FieldTable,
} from "../../../../lib/hosting/workers/configuration/mod.ts";

const NAMES = ["a", "b", "a", "b", "a", "b", "mail", "echo", "a b", "", "é", "x".repeat(129)];

const STRINGS = [
  ...["", " ", "a", "b", "a b", "a\0", "\n", "A=1 run", "../up", "/up", "/é", "a.>", "a..b"],
  ...["3", "1..4", "4..1", "0..1", "300M", "1.5gb", "1K", "0.0.0.0", "::1", "*.example.com"],
  ...["10.0.0.0/8", "consume:mail", "admin", "consume", "0 3 * * *", "UTC", "Shop"],
];

const VALUES: readonly Json[] = [
  ...[null, true, false, -1, 0, 1, 2, 1.5, 1_000, 1_048_575.5, 2 ** 20, 2 ** 53],
  ...STRINGS,
  ...STRINGS.map((each) => [each]),
  ...[[], [1], [null], ["a", "a"], ["a", "b"], ["a", ""], [["300M"]], [{}]],
  ...[{}, { a: "1" }, { a: 1 }, { "A=B": "1" }, { "": "" }, { a: "\0" }, { type: "object" }],
];

/** The values to try in a field: some of every type, its choices, and those around its bounds. */
export function candidatesFor({ schema }: Field): Json[] {
  const { minimum, maximum, maxItems, maxLength } = schema;
  const around = (bound?: number) => bound === undefined ? [] : [bound - 1, bound, bound + 1];
  return [
    ...VALUES,
    ...schema.enum ?? [],
    ...around(minimum),
    ...around(maximum),
    ...around(maxLength).map((length) => "x".repeat(length)),
    ...around(maxItems).map((length) => Array.from({ length }, (_, at) => `call:${at}`)),
  ];
}

const VALID = new WeakMap<Field, Json[]>();

/** An object with some of a table's fields. Each is arbitrary with the probability `mistakes`. */
export function randomObject(random: Random, table: FieldTable, mistakes: number): Json {
  const chance = (probability: number) => randomBelow(random, 1e6) < probability * 1e6;
  const pick = <Item>(items: readonly Item[]) => items[randomBelow(random, items.length)] as Item;
  const valueOf = (field: Field): Json => {
    const { fields, each, schema } = field;
    if (chance(mistakes)) return pick(candidatesFor(field));
    if (fields === undefined) {
      const isValid = (value: Json) =>
        conforms(value, schema) && (value === null || field.fault?.(value) === undefined);
      if (!VALID.has(field)) VALID.set(field, candidatesFor(field).filter(isValid));
      return pick(VALID.get(field) as Json[]);
    }
    const inner = () => chance(mistakes) ? pick(VALUES) : randomObject(random, fields, mistakes);
    if (each === undefined) return inner();
    const items = Array.from({ length: chance(0.3) ? 2 : 1 }, inner);
    if (each === "item") return items;
    return Object.fromEntries(
      items.map((item) => [chance(0.8) ? pick(["a", "b"]) : pick(NAMES), item]),
    );
  };
  const density = Math.min(0.5, 2.5 / Object.keys(table).length);
  const entries = Object.entries(table)
    .filter(([, field]) => chance(field.isRequired ? 1 - mistakes : density))
    .map(([name, field]) => [name, valueOf(field)]);
  return Object.fromEntries(chance(mistakes) ? [...entries, ["other", 1]] : entries);
}
