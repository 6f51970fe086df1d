import tls from "node:tls";
import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ClusterError, connect, join, type Node } from "../../../lib/mod.ts";
import { type JsonObject, parseAddress, type Ports } from "../../../lib/base/core/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import { startSecuredNode } from "../../../lib/node/mod.ts";
import { parseToken, SECURITY_SERVICE, type Token } from "../../../lib/cluster/security/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { founded } from "./found_secured.ts";
import { Impostor } from "./impostor.ts";

const DAY_MS = 86_400_000;

async function operate(node: Node, body: JsonObject): Promise<JsonObject> {
  return await node.call(SECURITY_SERVICE, body as never, { node: node.id }) as JsonObject;
}

/** The ports of a machine whose clock is wrong by that much. */
function wrongBy(ms: number): Ports {
  const ports = systemPorts();
  const clock = ports.clock;
  return {
    ...ports,
    clock: {
      now: () => clock.now(),
      wallTime: () => clock.wallTime() + ms,
      setTimer: (delay, callback) => clock.setTimer(delay, callback),
    },
  };
}

Deno.test("a refused machine gets the code and the reason", async () => {
  const { node, voter } = await founded();
  await using founder = node;
  const clusterip = [founder.address];
  const refusalOf = async (token: string, ports?: Ports) => {
    const members = [parseAddress(founder.address)];
    const start = { secured: securedPorts(), founds: false, token: parseToken(token) as Token };
    const options = { port: 0, profile: "local", join: members } as const;
    const joining = startSecuredNode(start, ports ?? systemPorts(), options);
    const { code, message } = await assertRejects(() => joining, ClusterError);
    assert(!message.includes(token.split("-").at(-1) as string), "no secret is in a message");
    return [code, message] as const;
  };
  const short = await operate(founder, { op: "token-create", kind: "join", lifeMs: 1 });
  const revoked = await operate(founder, { op: "token-create", kind: "join" });
  await operate(founder, { op: "token-revoke", id: revoked["id"] });
  const wrong = voter.slice(0, -1) + (voter.endsWith("0") ? "1" : "0");

  assertEquals((await refusalOf(String(short["token"])))[0], "TOKEN_EXPIRED");
  assertEquals((await refusalOf(String(revoked["token"])))[0], "TOKEN_INVALID");
  assertEquals((await refusalOf(wrong))[0], "TOKEN_INVALID");
  const [early, earlyText] = await refusalOf(voter, wrongBy(-2 * DAY_MS));
  assertEquals(early, "CERTIFICATE_NOT_YET_VALID");
  assertStringIncludes(earlyText, "clock");
  assertEquals((await refusalOf(voter, wrongBy(40 * DAY_MS)))[0], "CERTIFICATE_EXPIRED");
  // None of that has used the token up.
  await using second = await join({ port: 0, profile: "local", clusterip, token: voter });
  assertEquals(second.members.length, 2);
});

Deno.test("a man in the middle receives nothing from a machine or a client", async () => {
  const { node, admin, voter } = await founded();
  await using founder = node;
  await using impostor = await Impostor.listening(
    `muster://${founder.cluster}/voter/${founder.id}`,
  );
  const clusterip = [impostor.address];
  const attempts = [
    () => join({ port: 0, profile: "local", clusterip, token: voter }),
    () => connect({ clusterip, token: admin }),
  ];
  for (const attempt of attempts) {
    const { code } = await assertRejects(attempt, ClusterError);
    assertEquals(code, "WRONG_AUTHORITY");
  }
  assertEquals([impostor.connections, impostor.heard.length], [2, 0]);
  // It would have heard them: whoever does not look whom it has reached is heard.
  const { port } = parseAddress(impostor.address);
  const naive = tls.connect({ port, host: "127.0.0.1", rejectUnauthorized: false });
  naive.write("secret");
  await eventually("it hears", () => impostor.heard.length === 1);
  naive.destroy();
});

Deno.test("voters that a forced cluster went on without do not come back with what they know", async () => {
  await inFolder(async (first) =>
    await inFolder(async (second) => {
      const { node, voter } = await founded({ data: first });
      const member = { port: 0, profile: "local", clusterip: [node.address] } as const;
      const other = await join({ ...member, data: second, token: voter });
      const token = await operate(node, { op: "token-create", kind: "voter" });
      const third = await join({ ...member, token: String(token["token"]) });
      const votersOf = (each: Node) => each.statusView()["voters"] as unknown[];
      await eventually("three vote", () => votersOf(node).length === 3, [node]);
      const port = parseAddress(node.address).port;
      for (const each of [other, third, node]) await each.leave("off", { isForced: true });

      await using alone = await join({
        ...{ port, profile: "local", clusterip: [], data: first },
        forceNewCluster: true,
      });
      const removed = () => (alone.statusView()["security"] as JsonObject)["removed"];
      await eventually("both are out", () => removed() === 2, [alone]);
      await alone.kv.put("colour", "blue");
      const back = join({ ...member, clusterip: [alone.address], data: second });
      const gone = await back.then(
        async (late) => (await late.stopped).error,
        (error: ClusterError) => error,
      );
      assertEquals(gone?.code, "REMOVED", gone?.message);
    })
  );
});
