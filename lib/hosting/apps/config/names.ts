/** The field `names`: host names that lead from an image's network to programs of its project. */
import { type Field, type FieldTable, string } from "../../workers/configuration/mod.ts";
import type { Application } from "./application.ts";
import { NAMED_PORTS, NAMES } from "./limits.ts";

/** Where a host name leads. */
export interface NameOptions {
  /** The program, as `APP/PROGRAM`. */
  readonly program: string;
  /** The ports that the program listens on, and that the name leads to. */
  readonly ports?: readonly number[];
}

/** An application's `names`, by host name. */
export type Names = Readonly<Record<string, NameOptions>>;

const NAME_FIELDS: FieldTable<NameOptions> = {
  program: {
    ...string('a program with its application, like "shop-db/db"', {
      pattern: "^[a-z0-9][a-z0-9_-]{0,62}/[^\\s\\u0000-\\u001f]{1,128}$",
    }),
    description: "The program that it leads to, in an application of the same `project`.",
    isRequired: true,
  },
  ports: {
    schema: {
      type: "array",
      items: { type: "integer", minimum: 1, maximum: 65_535 },
      maxItems: NAMED_PORTS,
    },
    expected: `at most ${NAMED_PORTS} ports, like [5432]`,
    description: "Which of that program's ports it leads to. Others are refused.",
    default: [],
  },
};

/** The entry of `names` in the table of fields. */
export const NAMES_FIELD: Field<Names | undefined> = {
  schema: { type: "object", maxProperties: NAMES },
  expected: `an object with a field for each host name, at most ${NAMES}`,
  description: "With `image`: host names that lead to programs of its `project`.",
  default: {},
  isApplicationOnly: true,
  each: "value",
  names: {
    ...string('letters, digits, "_", "-" and ".", like "db", but no IP address or "localhost"', {
      pattern: "^(?![0-9.]+$|localhost$)[A-Za-z0-9_][A-Za-z0-9_.-]{0,252}$",
    }),
    noun: "host name",
  },
  since: "0.7.0",
  fields: NAME_FIELDS,
};

/** Validates what the table of fields cannot. */
export function checkNames({ names, image }: Application): void {
  if (names !== undefined && !image) throw new TypeError('"names" applies only with "image"');
}
