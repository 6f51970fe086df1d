/** An operation gets the same answer by every way that leads to it. */
import { assertEquals, assertRejects } from "@std/assert";
import { Client, portsWithToken } from "../../../lib/messaging/client/mod.ts";
import { type Json, type JsonObject, parseAddress } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import { startSecuredNode } from "../../../lib/node/mod.ts";
import { parseToken } from "../../../lib/cluster/security/mod.ts";
import { startProgram } from "../../support/cli_harness.ts";
import { openSqlPool } from "../../../lib/base/io/databases/mod.ts";
import { DatabaseServer, needing } from "../../support/database_server.ts";
import { inFolder } from "../../support/in_folder.ts";
import { SecuredNode } from "../../support/secured_node.ts";

const CRON = "muster.cron:shop:report";
/** `worker` may use every way, but not what it leads to. */
const ROLES = ["worker", "read-only", "client", "operator,client", "admin"];

/** A delivery that the caller holds. */
type JobRef = { queue: string; token: string };

/** A request that acts on a name. One with `effects` is the commit of a new transaction. */
type Way = (name: string, held: JobRef) => readonly [service: string, request: JsonObject];

const jobsIn = (queue: string) => ({ jobs: [{ queue, body: 1 }] });
const writeOf = (key: string) => ({ type: "put", key, value: 1 });

const ENQUEUE: Record<string, Way> = {
  put: (queue) => ["queue", { op: "put", queue, jobs: [{ body: 1 }] }],
  transaction: (queue) => ["tx", { effects: jobsIn(queue) }],
  completion: (queue, held) => ["queue", { op: "complete", ...held, then: jobsIn(queue) }],
  child: (
    queue,
    held,
  ) => ["queue", { op: "spawn", ...held, version: 1, name: "a", ...jobsIn(queue) }],
};
const FEED: Record<string, Way> = {
  schedule: (queue) => [
    "queue",
    { op: "schedule-set", name: "daily", options: { queue, everyMs: 86_400_000 } },
  ],
  "dead jobs": (to) => ["queue", { op: "move", queue: "own", to, state: "dead" }],
  topic: (queue) => ["queue", { op: "alter", queue, options: { topics: ["orders"] } }],
};
const CONSUME: Record<string, Way> = {
  peek: (queue) => ["queue", { op: "peek", queue }],
  cancel: (queue) => ["queue", { op: "cancel", queue, id: "1" }],
  settle: (queue) => ["queue", { op: "settle", queue, settle: [] }],
  "done in a transaction": (queue, held) => ["tx", { effects: { done: [{ ...held, queue }] } }],
};
const WRITE: Record<string, Way> = {
  write: (key) => ["kv", { op: "apply", command: writeOf(key) }],
  batch: (key) => ["kv", { op: "apply", command: { type: "transaction", then: [writeOf(key)] } }],
  "write in a transaction": (key) => ["tx", { effects: { keys: [writeOf(key)] } }],
  "write with a job": (key, held) => [
    "queue",
    { op: "complete", ...held, then: { keys: [writeOf(key)] } },
  ],
};

/** For each of `ROLES`: `no` without the right, `reserved`, or `yes` if it passes both checks. */
const TABLE: [ways: Record<string, Way>, name: string, verdicts: string][] = [
  [ENQUEUE, "mail", "no no yes yes yes"],
  [ENQUEUE, CRON, "no no no reserved reserved"],
  [FEED, "mail", "no no no yes yes"],
  [FEED, CRON, "no no no reserved reserved"],
  [CONSUME, "mail", "no no yes yes yes"],
  [CONSUME, CRON, "no no no yes yes"],
  [WRITE, "color", "no no yes yes yes"],
  [WRITE, "$lock/group/shop/a", "no no no no reserved"],
  [WRITE, "$route/billing", "no no no no reserved"],
];

function verdictOf(answer: string): string {
  if (answer.includes("FORBIDDEN")) return "no";
  if (answer.includes("reserved")) return "reserved";
  return /BAD_REQUEST|UNKNOWN_|TIMEOUT|UNAVAILABLE/.test(answer) ? answer : "yes";
}

async function send(client: Client, node: string, [name, body]: ReturnType<Way>): Promise<string> {
  const call = (body: JsonObject) =>
    client.call({ service: `muster.${name}`, body: body as Json, node }) as Promise<JsonObject>;
  const reply = name === "tx"
    ? call({ op: "begin" }).then(({ id }) => call({ op: "commit", id, ...body }))
    : call(body);
  return JSON.stringify(await reply.catch((error) => error));
}

/** A table's first use is refused from the addition of a learner until its first reply. */
async function sendWhenReady(...args: Parameters<typeof send>): Promise<string> {
  for (const deadline = Date.now() + 20_000;;) {
    const answer = await send(...args);
    if (!answer.includes("has not confirmed") || Date.now() > deadline) return answer;
  }
}

async function take(client: Client): Promise<JobRef> {
  const queue = "own";
  const call = (body: JsonObject) =>
    client.call({ service: "muster.queue", body: { queue, ...body } as Json }) as Promise<
      JsonObject
    >;
  const { consumer } = await call({ op: "open" });
  const { jobs } = await call({ op: "take", consumer, cursor: 0, max: 1, waitMs: 5_000 });
  return { queue, token: (jobs as JobRef[])[0]!.token };
}

async function checkTable(folder: string, table: typeof TABLE, ...flags: string[]): Promise<void> {
  await using node = await SecuredNode.start(`${folder}/near`, "--name", "near", ...flags);
  await node.out("role worker transact consume:own");
  for (const queue of ["own", "mail"]) await node.out(`queue create ${queue}`);
  await using stack = new AsyncDisposableStack();
  const far = startProgram([
    ...["--clusterip", node.address, "--myport", "0", "--profile", "local", "--name", "far"],
    ...["--data", `${folder}/far`, "--token", await node.out("token create --voter"), ...flags],
  ], { machine: { openSqlPool } });
  stack.defer(async () => {
    far.signal();
    await far.done;
  });
  await far.line(/^ready /);
  const wrong: string[] = [];
  for (const [at, role] of ROLES.entries()) {
    const token = await node.token(role);
    const ports = await portsWithToken(securedPorts(), systemPorts(), parseToken(token)!);
    await using client = await Client.connect(ports, [parseAddress(node.address)]);
    for (const [ways, name, verdicts] of table) {
      await node.out("queue put own 1");
      const held = role === "read-only" ? { queue: "own", token: "1.1" } : await take(client);
      for (const [way, requestFor] of Object.entries(ways)) {
        const request = requestFor(name, held);
        const answers: Record<string, string> = {
          direct: await sendWhenReady(client, "near", request),
          relayed: await sendWhenReady(client, "far", request),
        };
        const { op, queue, ...fields } = request[1];
        if (["put", "complete", "spawn", "move", "settle"].includes(`${op}`)) {
          const line = `POST /api/v1/queues/${queue}/${op} ${JSON.stringify(fields)}`;
          answers["HTTP"] = (await node.http(line, token)).text;
        }
        for (const [route, answer] of Object.entries(answers)) {
          if (verdictOf(answer) === verdicts.split(" ")[at]) continue;
          wrong.push(`${role}, ${way}, ${name}, ${route}: ${answer}`);
        }
      }
    }
  }
  assertEquals(wrong, []);
}

Deno.test("a role has the same rights by every way to a queue or key", () =>
  inFolder((folder) => checkTable(folder, TABLE)));

Deno.test(needing(["postgres"], "the rights are the same with queues in PostgreSQL"), async () => {
  await using server = await DatabaseServer.start("postgres");
  const table = TABLE.filter(([, name]) => name === "mail" || name === CRON);
  await inFolder((folder) => checkTable(folder, table, "--queues", server.url));
  await assertRejects(() => server.query(`select muster.enqueue('${CRON}', '1')`), Error, "reserv");
});

Deno.test("a member's own calls, which have no token, cannot act as an admin", async () => {
  const founded = Promise.withResolvers<void>();
  const start = { secured: securedPorts(), founds: true, founded: () => founded.resolve() };
  const options = { port: 0, profile: "local", join: [], makeMasterOnError: true } as const;
  await using node = await startSecuredNode(start, systemPorts(), options);
  await founded.promise;
  const requests: Record<string, Json> = {
    apps: { op: "undeploy", app: "shop" },
    exec: { app: "shop", command: ["true"] },
    files: { op: "list", app: "shop", files: { id: "0".repeat(64), count: 0, bytes: 0 } },
    secrets: { op: "list", app: "shop" },
    certs: { op: "list" },
  };
  for (const [name, body] of Object.entries(requests)) {
    const call = () => node.call(`muster.${name}`, body, { node: node.id });
    await assertRejects(call, Error, "That requires an admin token", name);
  }
  assertEquals(await node.call("muster.apps", { op: "list" }, { node: node.id }), { apps: [] });
});
