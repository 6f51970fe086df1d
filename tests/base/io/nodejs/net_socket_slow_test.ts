import { assertMatch } from "@std/assert";
import { lowerSyntax } from "../../../../scripts/package/modules.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";

Deno.test("the network passes its compliance suite on Node.js, plain and with TLS", () =>
  inFolder(async (folder) => {
    const bundle = [
      "bundle",
      "--quiet",
      "--output",
      `${folder}/suite.mjs`,
      "compliance_program.ts",
    ];
    await outputOf([Deno.execPath(), ...bundle], new URL("./", import.meta.url));
    await lowerSyntax(folder);
    const report = await outputOf(["node", "--test-reporter=tap", "suite.mjs"], folder);
    assertMatch(report, /^ok \d+ - node:net.*^ok \d+ - node:tls.*^# fail 0$/ms);
  }));
