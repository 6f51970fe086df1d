/**
 * Volumes with `copies`, as pure functions. The program replicates the files and elects a primary.
 * The cluster places the copies, and keeps an empty or outdated one from beginning a history:
 *
 *     one copy, the first ─► it is recorded as the primary ─► the others are added, empty
 *
 * A restore, an adoption or a move of the only copy begins that again, as a new *generation* with
 * an empty store. Each copy has an epoch of its own, which its marker must have reached.
 *
 * | owns                                       | file                  |
 * |--------------------------------------------|-----------------------|
 * | the record's copies, and changing them     | `copy_set.ts`         |
 * | what the members report, and what is wrong | `states.ts`           |
 * | which copy has got furthest                | `positions.ts`        |
 * | whether a database needs newer scripts     | `postgres_release.ts` |
 *
 * The master's `CopyKeeper` adds and drops copies, and `copiesTurn` orders their switches.
 *
 * @module
 */
export * from "./copy_set.ts";
export * from "./positions.ts";
export * from "./postgres_release.ts";
export * from "./states.ts";
