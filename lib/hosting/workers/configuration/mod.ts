/**
 * The table of the fields of `services.json`, and the readers that it drives.
 *
 *     services.json ─ readServices ─► ProgramPlan[], in dependency order
 *     ProgramOptions ─ readProgram ─► ProgramPlan
 *
 * An entry gives a field's checks, its default, its row in the reference and its JSON Schema.
 * `APPLICATION_FIELDS` in `apps/config` adds the top-level fields of applications, and so has all.
 *
 * | owns                                      | file                 |
 * |-------------------------------------------|----------------------|
 * | the table                                 | `fields.ts`          |
 * | the form of an entry; types and bounds    | `field.ts`           |
 * | the syntax of ranges, sizes and addresses | `values.ts`          |
 * | checking an object against a table        | `field_reader.ts`    |
 * | the rules between a program's fields      | `read_program.ts`    |
 * | the rules between programs                | `read_services.ts`   |
 * | the rules for `http.tls`                  | `tls_rules.ts`       |
 * | those for `static`, paths and redirects   | `site_rules.ts`      |
 * | those that decide who may visit a site    | `admission_rules.ts` |
 * | the headers that a site may set           | `header_rules.ts`    |
 * | the rules of `tcp` and `ports`            | `port_rules.ts`      |
 * | the rules of `tcp.primary`                | `copy_rules.ts`      |
 * | what contradicts `singleton`              | `singleton_rules.ts` |
 * | the rules and defaults of `healthcheck`   | `healthcheck.ts`     |
 * | references to variables in `env`          | `variable_rules.ts`  |
 * | a table as a JSON Schema                  | `json_schema.ts`     |
 *
 * @module
 */
export { disagreeOnProxyProtocol, withoutAdmission } from "./admission_rules.ts";
export * from "./field.ts";
export { checkFields, FieldReader, inFile, type PlaceOf, within } from "./field_reader.ts";
export {
  COMMAND,
  HEALTHCHECK_FIELDS,
  type HealthcheckEntry,
  type HttpEntry,
  type MountSource,
  PROGRAM_FIELDS,
  type ProgramEntry,
  type SecretMount,
  SERVICES_FIELDS,
  type ServicesFile,
  WORKERS_RULE,
} from "./fields.ts";
export { describeDefault, objectSchema, patchSchema } from "./json_schema.ts";
export { readProgram } from "./read_program.ts";
export { haveSameFeatures, readServices } from "./read_services.ts";
export { isCertifiable } from "./tls_rules.ts";
export { commandWords, workerRange } from "./values.ts";
export * from "./variable_rules.ts";
export { portsPlanOf } from "./port_rules.ts";
