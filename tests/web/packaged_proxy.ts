import { assert } from "@std/assert";
import { freePort } from "../support/free_ports.ts";
import { deadAddress } from "../support/local_cluster.ts";
import { ask } from "./http_peers.ts";

const SERVER = `require("http").createServer((_, response) => response.end("ok"))
  .listen(process.env.PORT, "127.0.0.1")`;

/**
 * Runs a web program on a packaged `muster` command, and sends a request through its proxy.
 *
 * @returns `200 ok`, or what the node printed if it exited first.
 */
export async function answerOfPackagedProxy(muster: string, cwd: string): Promise<string> {
  const port = freePort();
  const programs = { web: { command: ["node", "-e", SERVER], http: { port } } };
  await Deno.writeTextFile(`${cwd}/web.json`, JSON.stringify({ programs }));
  const found = ["--myport", "0", "--clusterip", deadAddress(), "--makeMasterOnError"];
  await using node = new Deno.Command(muster, {
    args: [...found, "--services", "web.json"],
    cwd,
    env: { NO_COLOR: "1", XDG_CONFIG_HOME: cwd },
    stdin: "null",
    stdout: "null",
    stderr: "piped",
  }).spawn();
  let errors: string | undefined;
  void new Response(node.stderr).text().then((text) => errors = text);
  for (const deadline = performance.now() + 60_000; errors === undefined;) {
    if (await ask(port) === "200 ok") return "200 ok";
    assert(performance.now() < deadline, "the proxy does not answer");
  }
  return errors;
}
