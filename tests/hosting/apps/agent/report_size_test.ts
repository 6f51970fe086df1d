import { assert, assertEquals } from "@std/assert";
import { FRAME_BYTES, utf8Bytes } from "../../../../lib/base/core/mod.ts";
import { withFittingOutputs } from "../../../../lib/hosting/apps/agent/program_reports.ts";
import {
  APPS,
  KEPT_RELEASES,
  OUTPUT_LINE_CHARACTERS,
  OUTPUT_LINES,
} from "../../../../lib/hosting/apps/limits.ts";
import type { AppReport } from "../../../../lib/hosting/apps/rollout/mod.ts";

Deno.test("a report fits a frame when the hooks of all applications fail at once", () => {
  const output = Array(OUTPUT_LINES).fill("é".repeat(OUTPUT_LINE_CHARACTERS));
  const reports = Array.from({ length: APPS }, (_, at): AppReport => ({
    app: `customer${at}-web`,
    release: 100,
    isCurrent: true,
    installed: Array(KEPT_RELEASES + 2).fill("f".repeat(64)),
    problem: "x".repeat(OUTPUT_LINE_CHARACTERS),
    programs: ["web", "worker"].map((name) => ({ name, isReady: true })),
    outcome: { key: `100/${crypto.randomUUID()}/install`, error: "it exited with code 1", output },
  }));
  const sent = withFittingOutputs(reports);
  assert(utf8Bytes(JSON.stringify(sent)) < 0.8 * FRAME_BYTES);
  assertEquals(sent[0], reports[0]);
  const verdictOf = ({ outcome }: AppReport) => [outcome?.key, outcome?.error];
  assertEquals(sent.map(verdictOf), reports.map(verdictOf));
});
