// The small web server behind every proxy of the benchmark. `/port` says where it listens.
import { createServer } from "node:http";
import process from "node:process";

const port = Number(process.env["PORT"]);
createServer((request, response) => {
  response.setHeader("Content-Type", "application/json");
  response.end(request.url === "/port" ? String(port) : '{"hello":"world"}');
}).listen(port, "127.0.0.1");
