import { assertEquals, assertStringIncludes } from "@std/assert";
import { fileURLToPath } from "node:url";
import { LocalCluster } from "../../support/local_cluster.ts";
import { needingPython, PYTHON } from "../../support/python_environment.ts";

const PROGRAM = fileURLToPath(new URL("contracts_program.py", import.meta.url));
const env = {
  PYTHONPATH: fileURLToPath(new URL("../../../scripts/clients/python", import.meta.url)),
  PYTHONDONTWRITEBYTECODE: "1",
};

async function python(...args: string[]): Promise<[string, string]> {
  const { stdout, stderr } = await new Deno.Command(PYTHON, { args, env }).output();
  return [new TextDecoder().decode(stdout), new TextDecoder().decode(stderr)];
}

Deno.test(needingPython("pydantic models check calls, jobs and events"), async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  const services = ["price", "aprice", "relay"];
  await node.serve("shop", { command: [PYTHON, PROGRAM], services, env, concurrency: 4 });
  const [printed, log] = await python(PROGRAM, node.address);
  assertEquals(printed, "passed\n", log);
  assertStringIncludes(log, 'muster: Invalid event on "orders.*.placed": /counts/1: ');
});

Deno.test(needingPython("the manual's Python contract runs"), async () => {
  const page = await Deno.readTextFile(new URL("../../../docs/contracts.md", import.meta.url));
  const source = /^# shop\.py\n[^`]*/m.exec(page)?.[0];
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await node.serve("price", { command: [PYTHON, "-c", `${source}muster.serve(app)`], env });
  const address = `import os; os.environ["MUSTER_CLUSTERIP"] = "${node.address}"`;
  assertEquals(await python("-c", `${source}${address}; main()`), ["3\n", ""]);
});

Deno.test(needingPython("without pydantic, a contract needs validate=False"), async () => {
  const declare = "muster.TopicContract('a', int, validate=v)";
  const program = `import muster\nfor v in False, True: ${declare}; print(v)`;
  // -S hides the installed packages.
  const [printed, log] = await python("-S", "-c", program);
  assertEquals(printed, "False\n");
  assertStringIncludes(log, "ImportError: Contracts validate with pydantic 2: install it, or");
});
