// The application of the standby benchmark. A POST rewrites random rows of a SQLite database, and
// stores its body as the latest write. A GET returns that. The argument is the number of rows.
// The paths in `ACTIONS` do something else.
import { DatabaseSync } from "node:sqlite";

const ROWS = Number(Deno.args[0]);
const ROWS_PER_WRITE = 5;
/** SQLite's write-ahead log grows to about this size, and is then reused. */
const LOG_BYTES = 4_000_000;
const ACTIONS = {
  "/nothing": (request) => request.arrayBuffer(),
  "/uploads": async (request) =>
    Deno.writeFile(`storage/uploads/${crypto.randomUUID()}`, await request.bytes()),
  "/fill-log": () => {
    do write(0); while (Deno.statSync("storage/bench.db-wal").size < LOG_BYTES);
  },
};

Deno.mkdirSync("storage/uploads", { recursive: true });
const db = new DatabaseSync("storage/bench.db");
db.exec(`PRAGMA busy_timeout = 10000;
  CREATE TABLE IF NOT EXISTS latest AS SELECT 0 AS stamp;
  CREATE TABLE IF NOT EXISTS blobs AS
    WITH RECURSIVE ids (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < ${ROWS})
    SELECT randomblob(1000) AS data FROM ids;
  PRAGMA journal_mode = WAL`);
const rewrite = db.prepare("UPDATE blobs SET data = randomblob(1000) WHERE rowid = ?");
const store = db.prepare("UPDATE latest SET stamp = ?");
const read = db.prepare("SELECT stamp FROM latest");

Deno.serve({ hostname: "127.0.0.1", port: Number(Deno.env.get("PORT")) }, async (request) => {
  const action = ACTIONS[new URL(request.url).pathname];
  if (action !== undefined) await action(request);
  else if (request.method === "POST") write(Number(await request.text()));
  return Response.json(read.get().stamp);
});

function write(stamp) {
  db.exec("BEGIN IMMEDIATE");
  for (let row = 0; row < ROWS_PER_WRITE; row++) rewrite.run(Math.ceil(Math.random() * ROWS));
  store.run(stamp);
  db.exec("COMMIT");
}
