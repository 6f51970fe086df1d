import { assertEquals } from "@std/assert";
import { buildWithSanitizers } from "../../support/clients/c_build.ts";
import { testWith } from "../../clients/conformance.ts";
import { CLIENTS, LIBRARY } from "../../support/clients/language.ts";
import { eventually } from "../../support/eventually.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { installedPackage } from "../../support/npm_package.ts";
import { outputOf } from "../../support/output_of.ts";
import { INPUT_CASES, outcomeOf, OUTPUT_CASES, streamServices } from "./stream_cases.ts";
import { checkEventClient, checkEventWorker } from "../../messaging/pubsub/language_cases.ts";

async function check(test: Deno.TestContext, command: string[], env = {}, hasClient = true) {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const program = await node.serve("streams", {
    command: [...command, node.address],
    services: [...Object.keys(streamServices()), "converse", "announce", "overhear"],
    perService: { announce: { subscribe: ["in.>"] } },
    concurrency: 4,
    drainTimeoutMs: 10,
    env,
  });
  for (const [name, run] of Object.entries({ ...OUTPUT_CASES, ...INPUT_CASES })) {
    await test.step(name, () => run(node));
  }
  await test.step("it gets and publishes events", () => checkEventWorker(node));
  if (hasClient) {
    await test.step("its client subscribes across a failover", () =>
      checkEventClient(cluster, node));
    await test.step("its client holds a conversation", async () => {
      assertEquals(await node.call("converse", 20, { timeoutMs: 30_000 }), 600_000);
    });
  }
  await test.step("stopping the program fails its streams", async () => {
    const stream = node.stream("endless");
    await stream[Symbol.asyncIterator]().next();
    await program.stop();
    assertEquals(typeof (await outcomeOf(stream)).at(-1), "string");
  });
}

async function checkOffered(test: Deno.TestContext, [program, ...args]: string[], env = {}) {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const options = { args: [...args, node.address], env: { ...env, OFFER: "1" } };
  await using client = new Deno.Command(program!, options).spawn();
  await eventually("it offers", () => node.members[0]!.services.includes("nested"));
  for (const [name, run] of Object.entries({ ...OUTPUT_CASES, ...INPUT_CASES })) {
    await test.step(`offered: ${name}`, () => run(node));
  }
  const stream = node.stream("endless");
  await stream[Symbol.asyncIterator]().next();
  client.kill("SIGKILL");
  assertEquals((await outcomeOf(stream)).at(-1), "WORKER_LOST");
}

testWith(["python3"], "streams in Python", async (_, test) => {
  for (const each of [check, checkOffered]) {
    await each(test, ["python3", "-B", `${LIBRARY}streams.py`], { PYTHONPATH: `${CLIENTS}python` });
  }
});

testWith(["node"], "streams in Node.js", async (folder, test) => {
  await Deno.symlink(`${await installedPackage()}/node_modules`, `${folder}/node_modules`);
  await Deno.copyFile(`${LIBRARY}streams.mjs`, `${folder}/main.mjs`);
  await check(test, ["node", `${folder}/main.mjs`]);
});

testWith(["go"], "streams in Go", async (folder, test) => {
  await outputOf(["go", "build", "-buildvcs=false", "-o", folder, "./streams"], `${LIBRARY}go`);
  await check(test, [`${folder}/streams`]);
  await checkOffered(test, [`${folder}/streams`]);
});

testWith(["cc", "cJSON"], "streams in C, under ASan", async (folder, test) => {
  await buildWithSanitizers("streams.c", `${folder}/worker`);
  await check(test, [`${folder}/worker`], { ASAN_OPTIONS: `log_path=${folder}/report` }, false);
  assertEquals([...Deno.readDirSync(folder)].map(({ name }) => name), ["worker"]);
});
