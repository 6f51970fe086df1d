// Appends each line that it gets to a file in its volume, and then acknowledges it. Its argument
// says whether the lines come over HTTP or TCP.
import { appendFileSync, readFileSync } from "node:fs";
import * as http from "node:http";
import * as net from "node:net";
import process from "node:process";
import { text } from "node:stream/consumers";

const JOURNAL = "files/journal";

function append(line) {
  appendFileSync(JOURNAL, `${line}\n`);
  return line;
}

async function serveRequest(request, response) {
  response.end(request.method === "POST" ? append(await text(request)) : readFileSync(JOURNAL));
}

function serveConnection(socket) {
  socket.on("error", () => {}).once("data", (line) => socket.end(append(line)));
}

const isWeb = process.argv[2] === "http";
const server = isWeb ? http.createServer(serveRequest) : net.createServer(serveConnection);
process.on("SIGTERM", () => server.close(() => process.exit()));
appendFileSync(JOURNAL, "");
// Such a line makes the TCP server slow to start.
const [, delayMs = 0] = /^delay (\d+)$/m.exec(readFileSync(JOURNAL, "utf8")) ?? [];
setTimeout(() => server.listen(Number(process.env.PORT), "127.0.0.1"), isWeb ? 0 : Number(delayMs));
