/**
 * A web server without signal handling. The file `version` in its directory says how it behaves:
 * `broken` exits at once, `dies` after its tenth request, and anything else is what it answers.
 */
import { readFileSync } from "node:fs";
import { createServer } from "node:http";

const version = readFileSync("version", "utf8");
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
