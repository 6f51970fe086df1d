/**
 * Validates program configuration, and fills in the defaults.
 *
 *     services.json ─ readServices ─► ProgramPlan[], in dependency order
 *     ProgramOptions ─ readProgram ─► ProgramPlan
 *
 * @module
 */
export { FieldReader, type PlaceOf, within } from "./field_reader.ts";
export { readEnvironment, readProgram, workerRange, WORKERS_RULE } from "./read_program.ts";
export { readServices } from "./read_services.ts";
