/**
 * A web server without signal handling. `VERSION`, or else the file `version` in its directory,
 * says how it behaves: `broken` exits at once, `dies` after its tenth request, and anything else is
 * what it answers. With `LOCK`, it must be able to lock that file, and listens `START_MS` later.
 */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const version = Deno.env.get("VERSION") ?? readFileSync("version", "utf8");
const lock = Deno.env.get("LOCK");
if (lock !== undefined) {
  const file = Deno.openSync(lock, { create: true, write: true });
  if (!file.tryLockSync(true)) {
    console.error("The data directory is locked");
    Deno.exit(3);
  }
  addEventListener("unload", () => file.close());
  await new Promise((resolve) => setTimeout(resolve, Number(Deno.env.get("START_MS") ?? 0)));
}
if (version === "broken") {
  console.error("Cannot find module express");
  Deno.exit(1);
}
let served = 0;
createServer((request, response) => {
  if (request.url === "/up") {
    return void response.end();
  }
  if (version === "dies" && ++served === 10) {
    console.error("out of luck");
    Deno.exit(2);
  }
  // It takes a moment, so that every switch happens with requests in flight.
  request.resume().on("end", () => setTimeout(() => response.end(version), 20));
}).listen(Number(Deno.args[0] ?? Deno.env.get("PORT")), "127.0.0.1");
