/**
 * The rules of replicated volumes, as pure functions. A volume with `copies` has a directory, or
 * *copy*, on each of several members. The application's program, such as PostgreSQL with Patroni,
 * replicates the files and elects a primary. The cluster places the copies. So that an empty or
 * outdated copy never becomes the source of the others, it adds them in this order:
 *
 *     one copy, the first ─► it is recorded as the primary ─► the others are added, empty
 *
 * A restore, `muster volume adopt` or a move of the only copy repeats this sequence, as a new
 * *generation* with an empty key-value store for Patroni's elections. Each copy is recorded with an
 * *epoch*, a number that is also in the directory's marker file. A directory with a lower epoch is
 * stale, and is not used.
 *
 * | owns                                       | file                  |
 * |--------------------------------------------|-----------------------|
 * | the record's copies, and changing them     | `copy_set.ts`         |
 * | what the members report, and what is wrong | `states.ts`           |
 *
 * The master's `CopyKeeper` adds and drops copies, and `copiesTurn` decides in which order they
 * switch to a new release.
 *
 * @module
 */
export * from "./copy_set.ts";
export * from "./states.ts";
