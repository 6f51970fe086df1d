// The short form of the proof with real web servers. It makes its own network namespaces.
import { assertMatch } from "@std/assert";
import { testWith } from "../clients/conformance.ts";
import { canUnshare } from "../support/namespace.ts";
import { outputOf } from "../support/output_of.ts";

const SCRIPT = new URL("../prove/web.ts", import.meta.url).pathname;
const TITLE = "Express, gunicorn, uvicorn and Go behind HAProxy lose no request to reloads, " +
  "scaling or a rolling restart";

if (!canUnshare()) Deno.test.ignore(`${TITLE} (needs root and iproute2)`, () => {});
else {
  testWith(["npm", "go", "gunicorn", "uvicorn", "haproxy"], TITLE, async (folder) => {
    const flags = ["--short", "--only", "reload,scale,restart"];
    const output = await outputOf([Deno.execPath(), "run", "-A", SCRIPT, ...flags], folder);
    assertMatch(output, /^reload$[^]*^scale$[^]*^restart$[^]*^Passed$/m);
  });
}
