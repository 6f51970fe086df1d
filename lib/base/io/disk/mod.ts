/**
 * Data directories, and atomic file replacement. A node without a data directory never loads this.
 *
 * A directory is opened in steps, so that one that is refused stays unchanged:
 *
 *     openDataFolder ──► inspectFolder ──► openDatabase ──► SqliteStore
 *      permissions        read-only         exclusive        reads, writes, and updates
 *                         checks            lock             the record after each sync
 *
 * | fault                                          | result                                       |
 * |------------------------------------------------|----------------------------------------------|
 * | the process was killed                         | starts; nothing is lost                      |
 * | power loss tore the last write                 | starts without that unacknowledged write     |
 * | a file is missing, empty, truncated or foreign | refused, based on the record                 |
 * | a byte changed in the database or WAL          | refused by checksum; in the last write, by the record, unless power failed before that was durable |
 * | the record is missing                          | starts, as after an operator removed a corrupt one; refused if the WAL is also missing or the database is empty; a truncated WAL goes undetected |
 * | the record is corrupt                          | refused                                      |
 * | the whole directory is an older copy           | starts: only the cluster can detect it       |
 *
 * | owns                                  | file                                                 |
 * |---------------------------------------|------------------------------------------------------|
 * | opening and creating a data directory | `data_folder.ts`                                     |
 * | the place of default data directories | `state_directory.ts`                                 |
 * | file names, errors and row types      | `folder_files.ts`, `rows.ts`                         |
 * | detecting lost data; format versions  | `folder_record.ts`, `inspect_folder.ts`, `format.ts` |
 * | the database and its WAL              | `open_database.ts`, `wal_file.ts`, `checkpoints.ts`  |
 * | the order of changes and syncs        | `group_commit.ts`                                    |
 * | syncing on other threads              | `synced_file.ts`, `database_file.ts`                 |
 * | reading ahead on other threads        | `prefetcher.ts`                                      |
 * | free space; working on a full disk    | `disk_space.ts`, `space_reserve.ts`, `ballast.ts`    |
 * | the bounds of both                    | `limits.ts`                                          |
 * | diagnosing vague SQLite errors        | `disk_reason.ts`                                     |
 * | the `Store` implementation            | `sqlite_store.ts`, `sqlite_blobs.ts`, `sql.ts`       |
 * | reading and replacing files           | `file_access.ts`, `replaced_file.ts`                 |
 * | trees of files, for releases          | `file_system.ts`, `flush.ts`, `remove_tree.ts`       |
 * | many small files at once              | `file_thread.ts`                                     |
 * | trees that isolated programs write    | `confined_files.ts`, `tree_snapshot.ts`              |
 * | detecting lost data                   | `held.ts`                                            |
 *
 * @module
 */
export * from "./data_folder.ts";
export { readFile } from "../read_file.ts";
export { streamFile } from "./file_access.ts";
export * from "./file_system.ts";
export * from "./replaced_file.ts";
export * from "./state_directory.ts";
