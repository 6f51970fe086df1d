// An Express server without signal handling. sites.ts describes what it does.
const fs = require("node:fs");
const process = require("node:process");
const express = require("express");

const version = fs.readFileSync("version", "utf8");
fs.appendFileSync("starts", `${version} ${fs.readlinkSync("/proc/self/ns/net")}\n`);
if (version === "broken") throw new Error("cannot start");

function die() {
  console.error("out of luck");
  process.exit(1);
}

const app = express();
app.get("/up", (_request, response) => response.send("ok"));
app.get("/", (_request, response) => {
  if (version === "dies") setTimeout(die, 200);
  setTimeout(() => response.send(version), 20);
});
app.post("/", express.text(), (request, response) => {
  fs.appendFileSync("ledger", `${request.body}\n`);
  setTimeout(() => response.send(version), 20);
});
app.listen(Number(process.env.PORT), "127.0.0.1");
