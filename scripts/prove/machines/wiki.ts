/**
 * An application with a secret and a SQLite volume, which needs no system package.
 *
 * @module
 */
import type { Machine } from "./machine.ts";

/** Stores each request, and answers with its secret and all rows. These stay in the WAL. */
const NOTES = `import { createInterface } from "node:readline";
import { DatabaseSync } from "node:sqlite";
const db = new DatabaseSync("data/notes.db");
db.exec("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS notes (text)");
for await (const line of createInterface(process.stdin)) {
  db.prepare("INSERT INTO notes VALUES (?)").run(line);
  const { rows } = db.prepare("SELECT group_concat(text) AS rows FROM notes").get();
  console.log(JSON.stringify(process.env.KEY + ":" + rows));
}`;
/** An upgraded server has two builds. */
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
