/** A careless worker: it prints its secrets in every way. It exits if `PASSWORD` says "wrong". */
import { env, exit, stderr, stdin, stdout } from "node:process";
import { createInterface } from "node:readline";

const { PASSWORD = "", TLS_KEY = "" } = env;
const say = (message: object): boolean => stdout.write(`${JSON.stringify(message)}\n`);

stderr.write(`password ${PASSWORD}\nkey ${TLS_KEY}\n${JSON.stringify({ TLS_KEY })}\n`);
// The value spans the point at which a long line is cut, and two reads.
await new Promise((resolve) => stderr.write("x".repeat(8_185) + PASSWORD.slice(0, 9), resolve));
stdout.write(`stray ${PASSWORD}\n`);
say({ type: "log", message: `logged ${PASSWORD}`, fields: { TLS_KEY } });
await new Promise((resolve) => stderr.write(`${PASSWORD.slice(9)} end\n`, resolve));
if (PASSWORD.includes("wrong")) {
  stderr.write(`cannot log in with ${PASSWORD}\n`, () => exit(1));
} else say({ type: "ready", description: `uses ${PASSWORD}` });

for await (const line of createInterface({ input: stdin })) {
  const { type, id, body } = JSON.parse(line);
  if (type !== "call") continue;
  // Reversed, so that a search for the value does not find this deliberate reply.
  if (body === "tell") say({ type: "reply", id, body: [...PASSWORD].reverse().join("") });
  else say({ type: "error", id, message: `denied: ${PASSWORD}`, details: { TLS_KEY } });
}
