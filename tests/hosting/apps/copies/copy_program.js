// A copy that replicates nothing. It is the primary while the file $CONTROL/primary has its number.
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import net from "node:net";
import process from "node:process";

const { CONTROL, MUSTER_COPY, MUSTER_COPY_ID, MUSTER_FIRST_COPY, PORT, API_PORT } = process.env;
const read = (name) => readFileSync(`${CONTROL}/${name}`, "utf8");

appendFileSync(`${CONTROL}/starts`, `${MUSTER_COPY}${MUSTER_FIRST_COPY ? "!" : ""} `);
if (existsSync(`${CONTROL}/slow`)) {
  await new Promise((resolve) => setTimeout(resolve, 1_000));
  appendFileSync(`${CONTROL}/starts`, "up ");
}
writeFileSync("data/.muster-position", `byte ${MUSTER_COPY}`);
http.createServer((_request, response) => {
  response.writeHead(read("primary").includes(MUSTER_COPY) ? 200 : 503);
  response.end(JSON.stringify({ ready: !read("unready").includes(MUSTER_COPY), lagBytes: 7 }));
}).listen(API_PORT, "127.0.0.1");
net.createServer((socket) => socket.on("error", () => {}).write(MUSTER_COPY_ID))
  .listen(PORT, "127.0.0.1");
