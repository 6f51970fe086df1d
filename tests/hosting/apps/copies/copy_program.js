// A fake database for `deployed_slow_test.ts`, of which Muster runs one process for each copy of a
// volume. It replicates nothing. The test controls it through files in the directory $CONTROL:
//
//   primary   the numbers of the copies that claim to be the primary
//   unready   the numbers of the copies that report that they are not ready
//   held      the numbers of the copies that pause in their start, until the test removes them
//   outdated  the numbers of the copies that report that they need a restart
//   starts    each start appends its copy's number, with "!" if MUSTER_FIRST_COPY is set
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import net from "node:net";
import process from "node:process";
import { setTimeout as delay } from "node:timers/promises";

const { CONTROL, MUSTER_COPY, MUSTER_COPY_ID, MUSTER_FIRST_COPY, PORT, API_PORT } = process.env;
const read = (name) => readFileSync(`${CONTROL}/${name}`, "utf8");

appendFileSync(`${CONTROL}/starts`, `${MUSTER_COPY}${MUSTER_FIRST_COPY ? "!" : ""} `);
while (read("held").includes(MUSTER_COPY)) await delay(20);
// The copy with the highest number appears to have the latest writes.
writeFileSync("data/.muster-position", `byte ${MUSTER_COPY}`);
// Muster polls this endpoint for the copy's role. Status 200 means primary.
http.createServer((_request, response) => {
  response.writeHead(read("primary").includes(MUSTER_COPY) ? 200 : 503);
  const ready = !read("unready").includes(MUSTER_COPY);
  const needsRestart = read("outdated").includes(MUSTER_COPY);
  response.end(JSON.stringify({ ready, needsRestart, lagBytes: 7 }));
}).listen(API_PORT, "127.0.0.1");
// The greeting tells a client which copy it has reached.
net.createServer((socket) => socket.on("error", () => {}).write(MUSTER_COPY_ID))
  .listen(PORT, "127.0.0.1");
