import { assert, assertEquals, assertRejects } from "@std/assert";
import {
  ClusterError,
  type Json,
  type JsonObject,
  parseAddress,
} from "../../../lib/base/core/mod.ts";
import { openDataFolder } from "../../../lib/base/io/disk/mod.ts";
import { systemPorts, TcpNetwork } from "../../../lib/base/io/mod.ts";
import { SystemCryptography, TlsSecuring } from "../../../lib/base/io/tls/mod.ts";
import { Client, portsWithToken } from "../../../lib/messaging/client/mod.ts";
import { type Node, type NodeOptions, startNode, startSecuredNode } from "../../../lib/node/mod.ts";
import {
  type SecuredPorts,
  SECURITY_SERVICE,
  type Token,
} from "../../../lib/cluster/security/mod.ts";
import { afterTest } from "../../support/after_test.ts";
import { eventually } from "../../support/eventually.ts";
import { freePort } from "../../support/free_ports.ts";
import { inFolder } from "../../support/in_folder.ts";
import { newToken } from "./tokens.ts";

const SECURED: SecuredPorts = {
  cryptography: new SystemCryptography(),
  network: (security, token) => new TcpNetwork({}, { securing: new TlsSecuring(security), token }),
};
const LOCAL: NodeOptions = { port: 0, profile: "local" };

/** Has a node leave with the test at the latest, whatever that costs the others. */
function leavingAfter(node: Node): Node {
  afterTest(() => node.leave("the test is over", { isForced: true }));
  return node;
}

/** Founds a secured cluster; resolves when it knows its first tokens. */
async function found(
  folder?: string,
  certificateLifeMs?: number,
): Promise<{ node: Node; admin: Token; voter: Token }> {
  const founded = Promise.withResolvers<{ admin: Token; voter: Token }>();
  const start = { secured: SECURED, founds: true, founded: founded.resolve, certificateLifeMs };
  const options = { ...LOCAL, port: freePort(), join: [], makeMasterOnError: true };
  const ports = systemPorts();
  const store = folder === undefined ? {} : { store: await openDataFolder(folder) };
  const node = leavingAfter(await startSecuredNode(start, { ...ports, ...store }, options));
  return { node, ...await founded.promise };
}

async function join(token: Token, member: Node, folder?: string): Promise<Node> {
  const start = { secured: SECURED, founds: false, token };
  const store = folder === undefined ? {} : { store: await openDataFolder(folder) };
  const options = { ...LOCAL, port: freePort(), join: [parseAddress(member.address)] };
  return leavingAfter(await startSecuredNode(start, { ...systemPorts(), ...store }, options));
}

/** Starts a node again from its folder, where it was. */
async function again(folder: string, port = 0): Promise<Node> {
  const store = await openDataFolder(folder);
  const start = { secured: SECURED, founds: false };
  return leavingAfter(
    await startSecuredNode(start, { ...systemPorts(), store }, { ...LOCAL, port }),
  );
}

Deno.test("a machine with a token joins a secured cluster, and one without is told how", async () => {
  const { node, voter } = await found();
  await using founder = node;
  await using second = await join(voter, founder);
  await eventually("both know each other", () => founder.members.length === 2);
  await second.kv.put("colour", "blue");
  assertEquals((await founder.kv.get("colour"))?.value, "blue");
  // The token was for one machine.
  const error = await assertRejects(() => join(voter, second), ClusterError);
  assertEquals(error.code, "TOKEN_USED_UP", error.message);
  assert(!error.message.includes(voter.secret));
});

Deno.test("members let machines in for the master, and another leads when it is gone", async () => {
  const { node, voter } = await found();
  const founder = node;
  await using second = await join(voter, founder);
  const more = await newToken(founder, "voter");
  await using third = await join(more, second);
  await eventually("three vote", () => votersOf(third).length === 3, [third]);
  await founder.leave("gone", { isForced: true });
  await eventually("another leads", () => third.master !== undefined, [third, second]);
  await third.kv.put("colour", "red");
  // Whoever leads now was given the authority's key, and signs.
  await eventually("it can sign", () => [second, third].every(canSign));
  await using fourth = await join(more, third);
  assertEquals((await fourth.kv.get("colour"))?.value, "red");
});

Deno.test("a machine that was let in without a vote never gets one", async () => {
  const { node, voter } = await found();
  await using founder = node;
  await using guest = await join(await newToken(founder, "join"), founder);
  await using _second = await join(voter, guest);
  await guest.kv.put("colour", "blue");
  // With it there are three, of whom each would get a vote in a plain cluster.
  await using _third = await join(await newToken(founder, "voter"), guest);
  const roles = () => rolesOf(founder).sort().join();
  const wanted = "master,observer,voter,voter";
  await eventually("the others vote", () => roles() === wanted, [founder]);
});

Deno.test("a program that speaks plain, or has another cluster's token, is told so", async () => {
  const { node } = await found();
  await using founder = node;
  const other = await found();
  await using _ = other.node;
  const address = parseAddress(founder.address);
  const plain = await assertRejects(
    () => startNode(systemPorts(), { ...LOCAL, join: [address] }),
    ClusterError,
  );
  assertEquals(plain.code, "SECURED", plain.message);
  const foreign = await assertRejects(() => join(other.voter, founder), ClusterError);
  assertEquals(foreign.code, "WRONG_AUTHORITY", foreign.message);
  await using open = await startNode(systemPorts(), {
    ...LOCAL,
    join: [],
    makeMasterOnError: true,
  });
  const secured = await assertRejects(() => join(other.voter, open), ClusterError);
  assertEquals(secured.code, "NOT_SECURED", secured.message);
});

Deno.test("a secured node that starts again with its folder needs no token", async () => {
  await inFolder(async (folder) => {
    const before = await found(folder);
    const { address, id } = before.node;
    await before.node.kv.put("colour", "blue");
    await before.node.leave("restart", { isForced: true });
    await using back = await again(folder, parseAddress(address).port);
    assertEquals(back.id, id);
    assertEquals((await back.kv.get("colour"))?.value, "blue");
    await using second = await join(before.voter, back);
    assertEquals(second.members.length, 2);
  });
});

/** A program that uses the cluster through that member. */
async function use(member: Node, token: Token): Promise<Client> {
  const ports = await portsWithToken(SECURED, systemPorts(), token);
  return await Client.connect(ports, [parseAddress(member.address)]);
}

function rolesOf({ members }: Node): string[] {
  return members.map(({ role }) => role);
}

function votersOf(node: Node): unknown[] {
  return node.statusView()["voters"] as unknown[];
}

function canSign(node: Node): boolean {
  return (node.statusView()["security"] as JsonObject)["canSign"] === true;
}

Deno.test("a program may do what its token's roles allow, until that is revoked", async () => {
  const { node, admin } = await found();
  await using founder = node;
  const token = await newToken(founder, "client", ["read-only"]);
  await using reader = await use(founder, token);
  await founder.kv.put("colour", "blue");
  const get = { service: "muster.kv", body: { op: "get", key: "colour" } };
  assertEquals(((await reader.call(get)) as JsonObject)["ok"], true);
  const command = { type: "put", key: "colour", value: "red" };
  const put = { service: "muster.kv", body: { op: "apply", command } };
  const forbidden = await assertRejects(() => reader.call(put), ClusterError);
  assertEquals([forbidden.code, forbidden.details], ["FORBIDDEN", {
    action: "write",
    name: "colour",
  }]);
  assertEquals((await reader.request({ type: "members" }, 1_000)).type, "members");
  const leave = await assertRejects(() => reader.request({ type: "leave" }, 1_000), ClusterError);
  assertEquals(leave.code, "FORBIDDEN");

  const revoked = { op: "token-revoke", id: token.id };
  await using operator = await use(founder, admin);
  await operator.call({ service: SECURITY_SERVICE, body: revoked });
  await reader.closed;
  const gone = await assertRejects(() => use(founder, token), ClusterError);
  assertEquals(gone.code, "TOKEN_INVALID");
  const last = { op: "token-revoke", id: admin.id };
  const kept = await assertRejects(
    () => operator.call({ service: SECURITY_SERVICE, body: last }),
    ClusterError,
  );
  assertEquals(kept.code, "BAD_REQUEST");
});

Deno.test("a lease is for programs with the token that it was granted to", async () => {
  const { node, voter } = await found();
  await using founder = node;
  await using second = await join(voter, founder);
  const [ada, eve] = [
    await newToken(founder, "client", ["client"]),
    await newToken(founder, "client", ["client"]),
  ];
  const ask = async (client: Client, command: JsonObject) => {
    // What a program says of itself there is not believed.
    const said = { ...command, principal: "client:c0000000000" };
    return await client.call({ service: "muster.kv", body: { op: "apply", command: said } });
  };
  await using first = await use(founder, ada);
  const granted = await ask(first, { type: "lease-grant", ttlMs: 60_000 }) as JsonObject;
  const { lease } = granted["result"] as JsonObject;
  await using other = await use(founder, eve);
  const refused = await ask(other, { type: "lease-revoke", lease }) as JsonObject;
  assertEquals((refused["error"] as JsonObject)["code"], "LEASE_NOT_FOUND");
  // Through another member too: the principal travels with what is passed on.
  await using elsewhere = await use(second, ada);
  assertEquals((await ask(elsewhere, { type: "lease-revoke", lease }) as JsonObject)["ok"], true);

  founder.handle("whoami", (_body, { principal }) => principal ?? "a member");
  assertEquals(await elsewhere.call({ service: "whoami", body: null }), `client:${ada.id}`);
  assertEquals(await second.call("whoami"), "a member");
});

Deno.test("an admin's token is shown to members that may vote alone", async () => {
  const { node, admin } = await found();
  await using founder = node;
  await using guest = await join(await newToken(founder, "join"), founder);
  const error = await assertRejects(() => use(guest, admin), ClusterError);
  assertEquals(error.code, "FORBIDDEN");
  const token = await newToken(founder, "client", ["client"]);
  // A member that keeps no copy of the tokens asks who has one.
  await using client = await use(guest, token);
  assertEquals(await client.call({ service: "echo", body: "hello" }), "hello");
});

Deno.test("a machine that shows no token to a secured cluster is told to, whatever it asks", async () => {
  const { node } = await found();
  await using founder = node;
  const plain = await assertRejects(
    () => Client.connect(systemPorts(), [parseAddress(founder.address)]),
    ClusterError,
  );
  assertEquals(plain.code, "SECURED");
});

Deno.test("a member that was removed is out, and nobody lets its certificate in again", async () => {
  const { node } = await found();
  await using founder = node;
  const token = await newToken(founder, "join");
  await using witness = await join(token, founder);
  const gone = await join(token, witness);
  await founder.removeMember(gone.id);
  const { error } = await gone.stopped;
  assertEquals(error?.code, "REMOVED");
  const { removed, policy } = founder.statusView()["security"] as JsonObject;
  assertEquals(removed, 1);
  const known = () => (witness.statusView()["security"] as JsonObject)["policy"];
  await eventually("all know", () => (known() as number) >= (policy as number), [witness]);
});

Deno.test("certificates are renewed long before they end, and calls go on", async () => {
  const { node, voter } = await found(undefined, 3_000);
  await using founder = node;
  await using second = await join(voter, founder);
  const endOf = (each: Node) =>
    String((each.statusView()["security"] as JsonObject)["certificateEndsAt"]);
  const [first, other] = [endOf(founder), endOf(second)];
  let calls = 0;
  const until = performance.now() + 10_000;
  while (endOf(founder) === first || endOf(second) === other) {
    assert(performance.now() < until, "both have another certificate");
    assertEquals(await second.call("echo", ++calls, { node: founder.id }), calls);
  }
  await using third = await join(await newToken(founder, "join"), second);
  assertEquals(third.members.length, 3);
});

Deno.test("machines whose certificates ended while they were off come back, the voter first", async () => {
  await inFolder(async (first) =>
    await inFolder(async (second) => {
      const before = await found(first, 4_000);
      const voter = before.node;
      const token = await newToken(voter, "join");
      const other = await join(token, voter, second);
      const places = [voter, other].map(({ address }) => parseAddress(address).port);
      const ends = [voter, other].map((each) =>
        Date.parse(String((each.statusView()["security"] as JsonObject)["certificateEndsAt"]))
      );
      await other.leave("off", { isForced: true });
      await voter.leave("off", { isForced: true });
      await eventually("they have ended", () => Date.now() > Math.max(...ends));

      await using back = await again(first, places[0]);
      await using guest = await again(second, places[1]);
      assertEquals([back.id, guest.id], [voter.id, other.id]);
      await eventually("they are together", () => guest.master === back.id, [guest, back]);
      await guest.kv.put("colour", "green");
      // With the next certificate that the master gives, it is as if nothing had been.
      await using third = await join(token, back);
      assertEquals((await third.kv.get("colour"))?.value, "green");
    })
  );
});

Deno.test("another authority takes the place of the first while calls go on", async () => {
  const { node, voter, admin } = await found();
  await using founder = node;
  await using second = await join(voter, founder);
  const token = await newToken(founder, "join");
  await using third = await join(token, second);
  const ask = (op: string) => founder.call(SECURITY_SERVICE, { op }, { node: founder.id });
  const before = await ask("ca-status") as JsonObject;
  await ask("ca-rotate");
  let calls = 0;
  let view: JsonObject = {};
  const until = performance.now() + 15_000;
  do {
    assert(performance.now() < until, JSON.stringify(view));
    assertEquals(await third.call("echo", ++calls, { node: second.id }), calls);
    view = await ask("ca-status") as JsonObject;
  } while (view["step"] !== null);
  const pinOf = ({ authorities }: JsonObject) => (authorities as JsonObject[])[0]?.["pin"];
  assert(pinOf(view) !== pinOf(before));
  // Tokens that name the first authority go on: the new one shows how that leads to it.
  await using fourth = await join(token, third);
  assertEquals(fourth.members.length, 4);
  await using operator = await use(founder, admin);
  assertEquals(await operator.call({ service: "echo", body: 1 }), 1);
});

Deno.test("machines join and links are made while members have certificates of two authorities", async () => {
  const { node } = await found();
  await using founder = node;
  const ask = (body: Json) => founder.call(SECURITY_SERVICE, body, { node: founder.id });
  const visit = async (token: Token, word: number) => {
    const joined = await join(token, founder);
    assertEquals(await joined.call("echo", word, { node: founder.id }), word);
    await joined.leave();
  };
  // The second time, the first of the two leads to one from before.
  for (const count of [1, 2]) {
    const token = await newToken(founder, "join");
    let steps = 0;
    // There is to be time for several joins, however busy the machine is.
    for (let overMs = 3_000; steps < 3; overMs *= 2) {
      await ask({ op: "ca-rotate", overMs });
      steps = 0;
      for (let step: unknown = "begun"; step !== null; steps++) {
        await visit(token, count);
        step = (await ask({ op: "ca-status" }) as JsonObject)["step"];
      }
    }
  }
});
