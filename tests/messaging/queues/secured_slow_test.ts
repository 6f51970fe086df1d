import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { connect } from "../../../lib/mod.ts";
import { run } from "../../support/cli_harness.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { inFolder } from "../../support/in_folder.ts";
import { SecuredNode, tokenIdOf } from "../../support/secured_node.ts";
import { until } from "./postgres/checks.ts";

const DEFINITIONS = ["queue create mail --to send", "schedule set digest --queue mail --every 1d"];

async function checkSuggestions(node: SecuredNode): Promise<void> {
  await node.out("role blind enqueue:* consume:* operate");
  const blind = await node.token("blind");
  assertStringIncludes((await node.run("queue show mai")).err, 'did you mean "mail"?');
  assertStringIncludes((await node.run("schedule show dig")).err, 'did you mean "digest"?');
  // Whether there is a hint must not reveal that a name begins that way, either.
  for (const name of ["mai", "zzz"]) {
    for (const typed of [`queue show ${name}`, `queue put ${name} 1`, `queue peek ${name}`]) {
      assertEquals((await node.run(typed, blind)).err, `muster: There is no queue "${name}"`);
    }
  }
  const { text } = await node.http("GET /api/v1/schedules/dig", blind);
  assertEquals(JSON.parse(text).message, 'There is no schedule "dig"');
}

/** An operator sees why a job is dead, and nothing that its producer or its handler has stored. */
async function checkDeadJobs(node: SecuredNode): Promise<void> {
  await using client = await connect({ clusterip: [node.address], token: node.admin });
  const cards = client.queue("cards");
  await cards.create({ attempts: 1 });
  await using _worker = cards.work(async (job) => {
    await job.save("private checkpoint");
    throw new Error("declined");
  });
  await cards.put("private body", { id: "private-id", key: "private-key" });
  await until(async () => (await cards.show()).counts.dead === 1);
  const operator = await node.token("operator");
  assertStringIncludes(await node.out("queue peek cards --dead", operator), "declined");
  const path = "GET /api/v1/queues/cards/jobs?state=dead";
  const { text } = await node.http(path, operator);
  assertEquals([text.includes("declined"), /private|client:/.test(text)], [true, false], text);
  assertStringIncludes((await node.http(path, node.admin)).text, "private body");
  for (const typed of ["queue peek cards", "queue job cards private-id"]) {
    assertEquals((await node.run(typed, operator)).code, 4, typed);
  }
  assertEquals((await node.http(path, await node.token("read-only"))).status, 403);
}

async function assertBlocked(node: SecuredNode): Promise<void> {
  const metrics = async () => (await node.http("GET /metrics", node.admin)).text;
  await until(async () => /^muster_schedule_blocked\{.*\} 1$/m.test(await metrics()));
  await until(async () => /^muster_queue_blocked\{.*\} 1$/m.test(await metrics()));
  for (const [noun, name] of [["queue", "mail"], ["schedule", "digest"]]) {
    await until(async () => /blocked.*\n\w+: It was/.test(await node.out(`${noun} list`)));
    assertMatch(await node.out(`${noun} show ${name}`), /problem +It was defined by client:/);
    assertMatch((await node.http(`GET /api/v1/${noun}s`, node.admin)).text, /"problem":"It was/);
    const resumed = await node.run(`${noun} resume ${name}`);
    assertMatch(resumed.out + resumed.err, /blocked/);
  }
}

async function assertRuns(node: SecuredNode): Promise<void> {
  await using client = await connect({ clusterip: [node.address], token: node.admin });
  await client.offer({ send: () => "sent" });
  assertEquals((await client.schedules())[0]?.problem, undefined);
  const { id } = await client.schedule("digest").run();
  assertEquals(await client.queue("mail").result(id, { timeoutMs: 30_000 }), "sent");
}

async function checkEngine(node: SecuredNode): Promise<void> {
  const first = await node.token("operator,client");
  for (const typed of DEFINITIONS) await node.out(typed, first);
  await checkSuggestions(node);
  await node.out(`token revoke ${tokenIdOf(first)}`);
  await assertBlocked(node);
  // Nobody lends their rights to a service that they have not named.
  const refused = await node.run("queue create mail");
  assertEquals(refused.code, 4);
  assertStringIncludes(refused.err, "queue create mail --to send");

  await node.out("role deploy operate call:send consume:mail");
  const second = await node.token("deploy");
  assertEquals(await node.out(DEFINITIONS[0]!, second), "queue mail is active");
  await node.out(DEFINITIONS[1]!, second);
  await assertRuns(node);
  await node.out("role deploy see");
  await assertBlocked(node);

  // Defining them again hands them over, so a token can be replaced without a pause.
  const third = await node.token("admin");
  for (const token of [third, node.admin]) {
    for (const typed of DEFINITIONS) await node.out(typed, token);
  }
  await node.out(`token revoke ${tokenIdOf(third)}`);
  await assertRuns(node);
  await checkDeadJobs(node);
}

Deno.test("definitions are blocked without their token, and after a restore", async () => {
  await inFolder(async (folder) => {
    {
      await using node = await SecuredNode.start(`${folder}/first`);
      await checkEngine(node);
      await node.out(`backup ${folder}/backup`);
    }
    assert((await run(["restore", `${folder}/backup`, "--data", `${folder}/second`])).code === 0);
    await using node = await SecuredNode.start(`${folder}/second`);
    await assertBlocked(node);
    for (const typed of DEFINITIONS) await node.out(typed);
    await assertRuns(node);
  });
});

Deno.test(needing(["postgres"], "definitions in PostgreSQL are blocked likewise"), async () => {
  await using server = await DatabaseServer.start("postgres");
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder, "--queues", server.url);
    await checkEngine(node);
    const refused = await node.run("queue alter mail --replies success");
    assertStringIncludes(refused.err, 'do not support the option "replies"');
    assertStringIncludes(await node.out(`backup ${folder}/backup`), "schedules in PostgreSQL");
    const { out } = await run(["restore", `${folder}/backup`, "--data", `${folder}/second`]);
    assertStringIncludes(out, "neither restored nor paused");
  });
});
