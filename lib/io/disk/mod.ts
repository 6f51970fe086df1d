/**
 * The disk: data folders, and files that are replaced as a whole. A node that keeps nothing never
 * loads it.
 *
 * A data folder is opened in three steps, so that one that is refused stays as it was found:
 *
 *     openDataFolder ──► inspectFolder ──► openDatabase ──► SqliteStore
 *      permissions        reads only:       excludes all     reads and writes,
 *                         record, pages,    others           notes in the record
 *                         log, losses                        behind each sync
 *
 * | what happened to the folder                          | what is done                                 |
 * |------------------------------------------------------|----------------------------------------------|
 * | the process was killed, at any moment                 | it starts; nothing is lost                   |
 * | the machine lost its power; its last write is torn     | it starts without that write, which nobody was told of |
 * | a file is missing, empty, cut off or of another folder | refused: the record says what was there      |
 * | a byte changed in the database or in the log           | refused: checksums; in the log's last write, by the record, unless power was lost before that was on disk |
 * | the record is missing                                 | taken over as a folder of an earlier version; refused when the log is missing too, or nothing is in the database; of a log that is cut off then, the end is lost without a word |
 * | the record is damaged                                 | refused                                      |
 * | the whole folder is an older copy                      | it starts: only the cluster can tell         |
 *
 * | owns                                                | file                                    |
 * |-----------------------------------------------------|-----------------------------------------|
 * | a data folder, opened or made                       | `data_folder.ts`                        |
 * | its files, and the rows of its database             | `folder_files.ts`, `rows.ts`            |
 * | what it is known to hold, and what it has lost      | `folder_record.ts`, `inspect_folder.ts`, `format.ts` |
 * | the database, and the log beside it                 | `open_database.ts`, `wal_file.ts`       |
 * | why it cannot be used, where SQLite does not say    | `disk_reason.ts`                        |
 * | the store of a node                                 | `sqlite_store.ts`, `sqlite_blobs.ts`, `sql.ts` |
 * | files that are read, and replaced whole or not at all | `file_access.ts`, `replaced_file.ts`  |
 *
 * @module
 */
export * from "./data_folder.ts";
export { readFile, streamFile } from "./file_access.ts";
export * from "./replaced_file.ts";
