/** Tests the column of aborted HTTP requests in `muster ps` and `muster top`. */
import { assertMatch } from "@std/assert";
import { trafficLines } from "../../../lib/cli/output/traffic_table.ts";
import { paletteFor } from "../../../lib/cli/terminal/mod.ts";
import { webLines } from "../../../lib/cli/commands/top/web_lines.ts";

const PLAIN = paletteFor(false);
const NUMBERS = { requestsPerSecond: 0, p50Ms: null, p99Ms: null, inFlight: 2 };

function psTable(statuses: object): string {
  const traffic = { ...NUMBERS, proxy: { state: "running" }, statuses };
  const http = { host: "127.0.0.1", port: 80, traffic };
  return trafficLines([{ program: "web", member: { name: "ada" }, http } as never], PLAIN).join(
    "\n",
  );
}

Deno.test("ps shows aborted requests in its last column", () => {
  assertMatch(psTable({ aborted: 7 }), /IN FLIGHT +ABORTED\n.* 2 +7$/);
});

Deno.test("top shows the rate of aborted requests in its last column", () => {
  const web = [{ ...NUMBERS, program: "web", ports: [80], statusesPerSecond: { aborted: 700 } }];
  assertMatch(webLines({ web } as never, PLAIN).join("\n"), /IN FLIGHT +ABORTED\/S\n.* 2 +700$/);
});
