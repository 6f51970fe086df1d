// The short form of the proof of automatic certificates, which makes its own network namespaces.
import { assertMatch } from "@std/assert";
import { testWith } from "../clients/conformance.ts";
import { canUnshare } from "../support/namespace.ts";
import { outputOf } from "../support/output_of.ts";

const PROOF = new URL("../prove/certificates.ts", import.meta.url).pathname;
const TITLE = "a voter and an approved machine share one certificate from Pebble";

if (!canUnshare()) Deno.test.ignore(`${TITLE} (needs root and iproute2)`, () => {});
else {
  testWith(["pebble", "curl", "openssl"], TITLE, async (folder) => {
    const output = await outputOf([Deno.execPath(), "run", "-A", PROOF, "members"], folder);
    assertMatch(output, /challenges come before/);
  });
}
