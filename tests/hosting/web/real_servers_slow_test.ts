import { assertEquals } from "@std/assert";
import { testWith } from "../../clients/conformance.ts";
import { outputOf } from "../../support/output_of.ts";

const SCRIPT = new URL("real_servers.ts", import.meta.url).pathname;
const CONFIG = new URL("../../../deno.json", import.meta.url).pathname;
/** The process namespace ends the server's processes with the script. */
const ISOLATED = ["unshare", "-rnpf", "--kill-child", "--mount-proc"]
  .concat("sh", "-c", 'ip link set lo up && "$@"', "sh");

const SERVERS = {
  "uWSGI, which closes every connection without notice": [
    ...["uwsgi_python3", "--http-socket", "127.0.0.1:$PORT", "--module", "app", "--master"],
    ...["--processes", "2", "--die-on-term", "--disable-logging"],
  ],
  "gunicorn, which recycles its processes": [
    ...["/usr/bin/gunicorn", "--bind", "127.0.0.1:$PORT", "--workers", "2", "--threads", "4"],
    ...["--max-requests", "20", "--preload", "app"],
  ],
};

for (const [name, command] of Object.entries(SERVERS)) {
  const needs = ["unshare", "ip", "python3-django", command[0] as string];
  testWith(needs, `Django on ${name}, executes each POST once`, async (folder) => {
    const deno = [Deno.execPath(), "run", "-A", "--no-check", "--config", CONFIG, SCRIPT];
    assertEquals(
      JSON.parse(await outputOf([...ISOLATED, ...deno, ...command], folder)),
      { answers: { "200 echoed": 302 }, executed: 302, distinct: 302 },
    );
  });
}
