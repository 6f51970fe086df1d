import { assertEquals, assertStringIncludes } from "@std/assert";
import { connect } from "../../../lib/mod.ts";
import { inFolder } from "../../support/in_folder.ts";
import { SecuredNode, tokenIdOf } from "../../support/secured_node.ts";

/** For each action of the manual, a command and an HTTP request that need only that action. */
const USES: readonly (readonly [action: string, typed: string | undefined, request?: string])[] = [
  ["see", "members", "GET /members"],
  ["see", "schedule list", "GET /schedules"],
  ["see", "tx list", 'POST /call/muster.tx {"op":"list"}'],
  ["read", "kv get k", "GET /kv/k"],
  ["write", "kv put k 1", "PUT /kv/k 1"],
  ["call", "call greet", "POST /call/greet 1"],
  ["lock", "lock l -- true"],
  ["enqueue", "queue put q 1", "POST /queues/q/jobs 1"],
  ["consume", "queue peek q", "GET /queues/q/jobs"],
  ["publish", "publish t", "POST /publish/t 1"],
  ["subscribe", 'call muster.subscribe {"pattern":"t"}'],
  ["transact", undefined, 'POST /call/muster.tx {"op":"begin"}'],
  ["operate", "queue create q", "PUT /queues/q {}"],
  ["operate", "queue purge q --state dead", 'POST /queues/q/purge {"state":"dead"}'],
  [
    "operate",
    "schedule set s --queue q --every 1h",
    'PUT /schedules/s {"queue":"q","everyMs":9e6}',
  ],
  ["operate", "schedule run s", "POST /schedules/s/run"],
  ["operate", "route del nothing", "GET /errors/echo"],
  ["admin", "token list", 'POST /call/muster.security {"op":"token-list"}'],
  ["admin", "token create --role admin"],
  ["admin", "role mine admin"],
];
const CLIENT = "see read write call lock offer enqueue consume publish subscribe transact";

Deno.test("every role allows its actions and no others, by CLI and HTTP", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder);
    for (const typed of ["queue create q", "kv put k 1", "schedule set s --queue q --every 1h"]) {
      await node.out(typed);
    }
    await using server = await connect({ clusterip: [node.address], token: node.admin });
    await server.offer({ greet: () => "hello" });
    await node.out("role oncall see operate");
    await node.out("role root admin");
    await node.out("role producer enqueue:q publish:t transact");
    const roles = {
      "admin": `${CLIENT} operate admin`,
      "root": `${CLIENT} operate admin`,
      "operator": "see operate",
      "oncall": "see operate",
      "client": CLIENT,
      "read-only": "see read",
      "producer": "enqueue publish transact",
    };
    const wrong: string[] = [];
    for (const [role, actions] of Object.entries(roles)) {
      const token = await node.token(role);
      for (const [action, typed, request] of USES) {
        const isAllowed = actions.split(" ").includes(action);
        const ran = typed === undefined ? undefined : await node.run(typed, token);
        if (ran && (ran.code === 2 || isAllowed === (ran.code === 4))) {
          wrong.push(`${role}: ${typed}: ${ran.code} ${ran.err}`);
        }
        const got = request && await node.http(request.replace(" ", " /api/v1"), token);
        if (got && (got.status === 400 || isAllowed === (got.status === 403))) {
          wrong.push(`${role}: ${request}: ${got.status} ${got.text}`);
        }
      }
      await using client = await connect({ clusterip: [node.address], token });
      const offered = await client.offer({ [role]: () => 1 }).then(() => true, () => false);
      assertEquals(offered, actions.includes("offer"), role);
      // The console shows its controls according to these rules.
      const { rules } = JSON.parse((await node.http("GET /api/v1/session", token)).text);
      assertEquals(rules, JSON.parse(await node.out(`role ${role} --json`))[role]);
    }
    assertEquals(wrong, []);
  });
});

Deno.test("a role that cannot do what it says is refused or explained", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder);
    for (const rule of ["admin:shop/*", "operate:mail", "see:mail", "transact:orders"]) {
      const { code, err } = await node.run(`role shop ${rule}`);
      assertEquals(code, 1);
      assertStringIncludes(err, `"${rule}" cannot be limited to a name`);
    }
    assertStringIncludes((await node.run("role shop read")).err, '"read" matches no name');

    // Such a token may have been sent to a machine that never votes.
    const earlier = await node.token("shop");
    assertStringIncludes((await node.run("role shop see operate")).err, tokenIdOf(earlier));
    assertEquals((await node.run("queue create q", earlier)).code, 4);

    // Neither of these could create another admin token.
    await node.token("operator");
    await node.token("shop");
    const { err } = await node.run(`token revoke ${tokenIdOf(node.admin)}`);
    assertStringIncludes(err, "last admin token");
  });
});

Deno.test("a token may last longer than an hour", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder);
    for (const kind of ["--role client", "--join"]) {
      const token = JSON.parse(await node.out(`token create ${kind} --expires 90d --json`));
      assertEquals(token.expiresAt - token.createdAt, 90 * 86_400_000);
    }
  });
});

Deno.test("a client token whose only role is admin is refused", async () => {
  await inFolder(async (folder) => {
    await using node = await SecuredNode.start(folder);
    const request = JSON.stringify({ op: "token-create", kind: "client", roles: ["admin"] });
    const { status, text } = await node.http(
      `POST /api/v1/call/muster.security ${request}`,
      node.admin,
    );
    assertEquals(status, 400, text);
    assertStringIncludes(text, "would allow nothing");
  });
});
