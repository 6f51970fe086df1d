/**
 * The queue engine on PostgreSQL. Every member talks to the database itself, and each operation is
 * one call of a stored procedure, so no lock is held while data crosses the network.
 *
 * | owns                                            | file                 |
 * |-------------------------------------------------|----------------------|
 * | the option, checked before the node starts      | `configuration.ts`   |
 * | the URL                                         | `address.ts`         |
 * | failover, admission and errors                  | `database.ts`        |
 * | one server's connections and health             | `session.ts`         |
 * | reaching the database through another member    | `relay.ts`           |
 * | schema versions, built from the SQL files       | `schema.ts`          |
 * | the engine: retries, and requests as SQL calls  | `postgres_queues.ts` |
 * | puts as SQL calls                               | `puts.ts`            |
 * | their order, and their groups                   | `put_line.ts`        |
 * | small jobs that share a row                     | `packing.ts`         |
 * | events for the queues bound to their topics     | `publications.ts`    |
 * | takes and settlements                           | `deliveries.ts`      |
 * | steps, signals and reruns as SQL calls          | `workflows.ts`       |
 * | long polls and notifications                    | `wakeups.ts`         |
 * | rows as replies                                 | `views.ts`           |
 * | the master's background work                    | `housekeeping.ts`    |
 * | moving queues out of the embedded engine        | `migration.ts`       |
 * | the records and signals of their jobs           | `journal_rows.ts`    |
 *
 * @module
 */
export { type PostgresPart, postgresQueuesPart } from "./configuration.ts";
export { schemaScript } from "./schema.ts";
