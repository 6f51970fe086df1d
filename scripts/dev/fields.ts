/**
 * Writes what derives from the table of the fields of `services.json`: the tables of its reference
 * page, and its JSON Schema.
 *
 *     deno run -A scripts/dev/fields.ts
 *
 * @module
 */
import { APPLICATION_FIELDS, servicesSchemaText } from "../../lib/hosting/apps/config/mod.ts";
import {
  describeDefault,
  type ListedField,
  listFields,
} from "../../lib/hosting/workers/configuration/mod.ts";
import { markdownTable, withGenerated } from "./markdown_table.ts";

const PAGE = new URL("../../docs/reference/services-json.md", import.meta.url);
const SCHEMA = new URL("../../docs/reference/services.schema.json", import.meta.url);

/** Each table of the page, with the paths that it has. The first match counts. */
const SECTIONS: Readonly<Record<string, RegExp>> = {
  http: /^programs\.\*\.http\./,
  features: /^programs\.\*\.(?=schema|cache|subscribe|perService)/,
  programs: /^programs\.\*\./,
  groups: /^groups\.\*\./,
  queues: /^queues\.\*\./,
  schedules: /^schedules\.\*\./,
  top: /^/,
};

/** Each generated file, with the text that it should have. */
export function generatedFiles(): [URL, string][] {
  // `perService` repeats the fields before it.
  const all = listFields(APPLICATION_FIELDS).filter(({ path }) => !path.includes("perService.*"));
  const tables = Object.entries(SECTIONS).map(([name, prefix]) => {
    const own = all.filter(({ path }) =>
      Object.values(SECTIONS).find((each) => each.test(path)) === prefix
    );
    return [name, tableOf(own, prefix)];
  });
  const page = withGenerated(Deno.readTextFileSync(PAGE), Object.fromEntries(tables));
  return [[PAGE, page], [SCHEMA, servicesSchemaText()]];
}

function tableOf(fields: readonly ListedField[], prefix: RegExp): string {
  const hasFlags = fields.some(({ field }) => field.flag !== undefined);
  const rows = fields.map(({ path, field }) => [
    `\`${path.replace(prefix, "")}\``,
    [
      field.isApplicationOnly && "**Applications.**",
      field.isInPlace && "**In place.**",
      field.description,
    ].filter(Boolean).join(" "),
    field.expected.replace(/\[".*"\]|\{.*\}|"[^"]*"|(?<= )_(?=,)/g, "`$&`"),
    field.alternative
      ? `required without \`${field.alternative}\``
      : field.isRequired
      ? "required"
      : describeDefault(field) ?? "",
    ...hasFlags ? [field.flag === undefined ? "" : `\`${field.flag}\``] : [],
  ]);
  return markdownTable(["Field", "Meaning", "Type", "Default", ...hasFlags ? ["Flag"] : []], rows);
}

if (import.meta.main) {
  for (const [url, text] of generatedFiles()) Deno.writeTextFileSync(url, text);
}
