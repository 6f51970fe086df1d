import { assertEquals, assertStringIncludes } from "@std/assert";
import { isInstalled } from "../support/is_installed.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";
import { until } from "../support/polling.ts";
import { testLanguage } from "./conformance.ts";
import { PROGRAMS } from "../support/clients/language.ts";

testLanguage({
  name: "JavaScript",
  interpreter: "node",
  worker: ["node", `${PROGRAMS}worker.mjs`],
  client: ["node", `${PROGRAMS}client.mjs`],
  lacks: ["long numbers"],
});

Deno.test({
  name: "muster.mjs sends a reply that JSON would empty, with one warning, but refuses such a body",
  ignore: !isInstalled("node"),
  async fn() {
    const library = new URL("../../scripts/clients/muster.mjs", import.meta.url);
    const source = `import { serve } from "${library}";
      serve({
        emptied: () => ({ id: 7, response: new Response() }),
        nan: () => [new Map(), NaN],
        body: (_, { call }) => call("echo", new Map()).catch(({ message }) => message),
      });`;
    await using cluster = new LocalCluster();
    const lines: string[] = [];
    const node = await cluster.found({
      onEvent: (event) => void (event.event === "line" && lines.push(event.text)),
    });
    const command = ["node", "--input-type=module", "--eval", source];
    await node.serve("emptied", { command, services: ["emptied", "nan", "body"] });
    const call = (service: string) => node.call(service, null, { timeoutMs: 30_000 });
    for (let i = 0; i < 2; i++) assertEquals(await call("emptied"), { id: 7, response: {} });
    assertStringIncludes((await failureOf(call("nan"))).message, "cannot carry NaN");
    assertStringIncludes(await call("body") as string, "cannot carry Map");
    await until(() => lines.some((line) => line.includes("cannot carry NaN")));
    assertEquals(lines.filter((line) => line.includes('the reply of "emptied"')).length, 1);
  },
});
