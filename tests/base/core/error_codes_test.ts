import { assert, assertEquals } from "@std/assert";
import { CODES } from "../../../lib/base/core/mod.ts";
import { PROBLEM_CODES } from "../../../lib/monitoring/health/codes.ts";

const TOP = new URL("../../../", import.meta.url);
const read = (path: string) => Deno.readTextFileSync(new URL(path, TOP));

/** The places where the compiler does not check a code: plain data, and casts. */
const UNCHECKED = /\bcode(?::| =) [^;,{}]*|\b(?:warnOf|warn|refuse)\([^;{}]*|"\w+" as ErrorCode/g;

function sourcesIn(directory: string): string[] {
  return [...Deno.readDirSync(new URL(directory, TOP))].flatMap(({ name, isDirectory }) =>
    isDirectory ? sourcesIn(`${directory}${name}/`) : name.endsWith(".ts") ? directory + name : []
  );
}

Deno.test("every code of an error, a warning or an aborted transaction is listed", () => {
  const found = sourcesIn("lib/").flatMap((path) =>
    (read(path).match(UNCHECKED) ?? [])
      .flatMap((text) => text.match(/(?<!=== )(?<=")[A-Z][A-Z_]{3,}(?=")/g) ?? [])
      .map((code) => ({ path, code }))
  );
  assert(found.length > 50, "the pattern no longer matches");
  const warnings = read("docs/reference/log-events.md");
  const reasons = read("docs/transactions.md");
  const problems = read("docs/reference/problems.md") + read("docs/reference/alerts.md");
  const advice = read("docs/reference/protocol.md");
  const isListed = ({ path, code }: { path: string; code: string }) =>
    code in CODES || warnings.includes(`\`${code}\``) ||
    (path.startsWith("lib/messaging/transactions/") && reasons.includes(`\`${code}\``)) ||
    (path.startsWith("lib/monitoring/health/") && code in PROBLEM_CODES) ||
    (path.startsWith("lib/monitoring/alerts/") && problems.includes(`\`${code}\``)) ||
    (/^lib\/(cli|hosting\/apps)\//.test(path) && advice.includes(`| \`${code}\``)) ||
    // These imitate the runtime's errors, and are translated before they reach a user.
    (/^lib\/(base\/(io|simulation)|hosting\/web\/(peers|transport)|cli\/ssh)\//.test(path) &&
      /^(E[A-Z]+$|CERT_|ERR_)/.test(code));
  assertEquals(found.filter((each) => !isListed(each)), []);
});
