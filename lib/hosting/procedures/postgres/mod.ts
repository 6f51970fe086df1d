/**
 * Runs the scripts of a `muster postgres` server, which are in `lib/hosting/postgres`.
 *
 * | owns                                     | file          |
 * |------------------------------------------|---------------|
 * | running a command, and `admin.py`        | `scripts.ts`  |
 * | loading a database                       | `loads.ts`    |
 * | the report of a change of settings       | `settings.ts` |
 *
 * @module
 */
export * from "./loads.ts";
export * from "./scripts.ts";
export { reportChange } from "./settings.ts";
