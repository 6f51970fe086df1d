/**
 * A test application whose replies show whether its secret and its SQLite volume have survived an
 * upgrade or a restore. It runs on Muster's own Deno, so the servers need no extra package.
 *
 * @module
 */
import type { Machine } from "./machine.ts";

/**
 * A worker that stores each request as a row, and answers with its secret and all rows. The rows
 * stay in SQLite's write-ahead log, so a backup that copied only the main file would lose them.
 */
const NOTES = `import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";
const db = new DatabaseSync("data/notes.db");
db.exec("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS notes (text)");
for await (const line of createInterface(process.stdin)) {
  db.prepare("INSERT INTO notes VALUES (?)").run(line);
  const { rows } = db.prepare("SELECT group_concat(text) AS rows FROM notes").get();
  console.log(JSON.stringify(process.env.KEY + ":" + rows));
}`;
/** The path of Muster's Deno. An upgraded server keeps two builds, so `tail` picks one. */
const DENO = "$(ls /usr/lib/muster/*/libexec/deno | tail -n 1)";
const SERVICES = {
  name: "wiki",
  secrets: ["KEY"],
  volumes: { data: { path: "data" } },
  programs: {
    notes: { command: `exec ${DENO} run -A notes.mjs`, protocol: "plain" },
  },
};

/** Writes the application into /srv/wiki of a machine. */
export async function writeWiki(machine: Machine): Promise<void> {
  await machine.run("mkdir /srv/wiki");
  machine.write("/srv/wiki/notes.mjs", NOTES);
  machine.write("/srv/wiki/services.json", JSON.stringify(SERVICES));
}
