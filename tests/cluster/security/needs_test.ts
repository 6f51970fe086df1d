import { assertEquals, assertRejects } from "@std/assert";
import { type ClusterError, type Json, parseAddress } from "../../../lib/base/core/mod.ts";
import { Client, portsWithToken } from "../../../lib/messaging/client/mod.ts";
import { systemPorts } from "../../../lib/base/io/mod.ts";
import { securedPorts } from "../../../lib/base/io/tls/mod.ts";
import { startNode, startSecuredNode } from "../../../lib/node/mod.ts";
import type { Part } from "../../../lib/base/part/mod.ts";
import { SECURITY_SERVICE } from "../../../lib/cluster/security/mod.ts";
import { registeredParts } from "../../support/registered_parts.ts";
import { newToken } from "./tokens.ts";

/** What a program may say whose token allows nothing; what it calls is judged for itself. */
const FOR_ALL = new Set([
  "bye",
  "call",
  "cancel",
  "error",
  "offer",
  "ping",
  "pong",
  "reply",
  "withdraw",
  // These belong to a stream that the connection was already allowed to open or serve.
  ...["chunk", "credit", "end", "input", "input-credit"],
]);
/** Bodies of every operation that a service has, where what it takes depends on that. */
const OPERATIONS: Readonly<Record<string, Json[]>> = {
  "muster.serving": ["ps", "logs", "start", "scale", "restart"].map((op) => ({ op })),
  "muster.direct": ["ticket", "collect"]
    .map((op) => ({ op, service: "a", socket: `muster-${"0".repeat(32)}` })),
  "muster.security": ["token-list", "ca-status"].map((op) => ({ op })),
  "muster.backup": [{ op: "begin" }, { op: "chunk", backup: 1, part: 0 }],
  "muster.errors": [{ service: "greet" }],
  "muster.exec": [{ app: "a", command: ["true"] }],
  "muster.health": [{}, { isAlarm: true }],
  "muster.history": [{ range: "3h" }],
  "muster.node": ["status", "leave", "reload-config"].map((type) => ({ type })),
  "muster.policy": ["set", "del"].map((op) => ({ op, service: "greet" })),
  "muster.projects": [{ op: "follow", project: "a" }],
  "muster.route": ["set", "del"].map((op) => ({ op, service: "greet" })),
  "muster.rtt": [{ to: "a" }],
  "muster.query": [{ service: "greet" }],
  "muster.publish": [{ events: [{ topic: "a", body: 1 }] }],
  "muster.subscribe": [{ pattern: "a" }],
  "muster.events-done": [{ receipt: "a" }],
  "muster.queue": [
    { op: "list" },
    { op: "put", queue: "a", jobs: [{ body: 1 }] },
    ...["create", "show", "pause", "delete"].map((op) => ({ op, queue: "a" })),
  ],
  "muster.apps": [
    { op: "list" },
    { op: "plan", application: {} },
    { op: "follow", app: "a", rollout: 1 },
    { op: "approve", app: "a", nodes: [] },
    { op: "volumes" },
    { op: "resume" },
    ...["move", "adopt", "delete"]
      .map((verb) => ({ op: `${verb}-volume`, app: "a", volume: "v", node: "n" })),
    ...["drain", "drain-status"].map((op) => ({ op, node: "a" })),
    ...["show", "variables", "rollback", "maintenance", "undeploy"].map((op) => ({ op, app: "a" })),
    { op: "leftovers", app: "a" },
    { op: "link-users", app: "a", port: 1, password: "0".repeat(64), databases: [] },
    { op: "purge", app: "a", after: 0, volumes: [], secrets: [], hosts: [] },
    { op: "prune", app: "a" },
  ],
  "muster.images": ["pull", "resolve", "architecture"]
    .map((op) => ({ op, member: "n", plan: { application: {} } })),
  "muster.files": ["upload", "list", "read"]
    .map((op) => ({ op, app: "a", files: { id: "0".repeat(64), count: 0, bytes: 0 } })),
  "muster.volume-compare": [{ app: "a", name: "a", member: "a", paths: [], fetches: false }],
  "muster.database-software": [{}],
  "muster.database-usage": [{ app: "a" }, { app: "a", text: true }],
  "muster.disk": [
    { op: "usage" },
    ...["logs", "home"].map((what) => ({ op: `delete-${what}`, app: "a" })),
  ],
  "muster.logs": [{ app: "a", after: 0 }],
  "muster.tx": [{ op: "begin" }, { op: "list" }],
  "muster.kv": [
    { op: "get", key: "a" },
    { op: "list", prefix: "" },
    { op: "watch", key: "a" },
    ...[
      { type: "put", key: "a", value: 1 },
      { type: "delete", key: "a" },
      { type: "cas", key: "a", value: 1, expect: { version: 0 } },
      { type: "transaction", then: [{ type: "get", key: "a" }] },
      { type: "compact", revision: 1 },
      { type: "lease-grant", ttlMs: 1_000 },
      { type: "lease-revoke", lease: 1 },
      { type: "keep-alive", leases: [1] },
      { type: "session-open", ttlMs: 1_000 },
      { type: "session-close", session: 1 },
      { type: "lock-acquire", name: "a", lease: 1 },
      { type: "lock-release", name: "a", lease: 1 },
      { type: "tally-add", name: "votes", by: 1 },
    ].map((command) => ({ op: "apply", command })),
  ],
};

Deno.test("a part that does not say what programs need for it does not start", async () => {
  const careless: Part[] = [
    { name: "careless", messages: { "careless-ask": { from: "client", receive: () => {} } } },
    { name: "careless", services: { "muster.careless": { from: "anyone", serve: () => 1 } } },
  ];
  for (const part of careless) {
    const options = { port: 0, join: [], makeMasterOnError: true };
    const start = () => startNode(systemPorts(), options, undefined, undefined, { more: [part] });
    await assertRejects(
      start,
      TypeError,
      "careless is open to clients, but does not declare its required permission",
    );
  }
});

Deno.test("a token without rights is forbidden everything", async () => {
  const founded = Promise.withResolvers<void>();
  const secured = securedPorts();
  const start = { secured, founds: true, founded: () => founded.resolve() };
  const options = { port: 0, profile: "local", join: [], makeMasterOnError: true } as const;
  await using founder = await startSecuredNode(start, systemPorts(), options);
  await founded.promise;
  const role = { op: "role-put", name: "nothing", rules: [] };
  await founder.call(SECURITY_SERVICE, role, { node: founder.id });
  const ports = await portsWithToken(
    secured,
    systemPorts(),
    await newToken(founder, "client", ["nothing"]),
  );
  await using client = await Client.connect(ports, [parseAddress(founder.address)]);
  const codeOf = async (asking: Promise<unknown>) =>
    await asking.then(() => "done", (error) => (error as ClusterError).code);

  const { messages, services } = await registeredParts();
  const allowed: string[] = [];
  const said = messages.filter(({ from, type }) =>
    (from === "anyone" || from === "client") && !FOR_ALL.has(type)
  );
  for (const { type } of said) {
    const code = await codeOf(client.request({ type }, 10_000));
    if (code !== "FORBIDDEN") allowed.push(`${type}: ${code}`);
  }
  // These two reveal and change nothing.
  const open = ["echo", "muster.barrier"];
  const called = services.filter(({ from, service }) =>
    from === "anyone" && !open.includes(service)
  )
    .map(({ service }) => service);
  for (const service of [...called, SECURITY_SERVICE, "greet"]) {
    for (const body of OPERATIONS[service] ?? [null]) {
      const code = await codeOf(client.call({ service, body }));
      if (code !== "FORBIDDEN") allowed.push(`${service} ${JSON.stringify(body)}: ${code}`);
    }
  }
  assertEquals(allowed, []);
  assertEquals(await client.call({ service: "echo", body: 1 }), 1);
});

Deno.test("not even an admin gets the keys that encrypt the secrets", async () => {
  const founded = Promise.withResolvers<void>();
  const start = { secured: securedPorts(), founds: true, founded: () => founded.resolve() };
  const options = { port: 0, profile: "local", join: [], makeMasterOnError: true } as const;
  await using founder = await startSecuredNode(start, systemPorts(), options);
  await founded.promise;
  const token = await newToken(founder, "admin", ["admin"]);
  const ports = await portsWithToken(start.secured, systemPorts(), token);
  await using admin = await Client.connect(ports, [parseAddress(founder.address)]);
  await admin.call({ service: SECURITY_SERVICE, body: { op: "token-list" } });
  const asking = () => admin.call({ service: SECURITY_SERVICE, body: { op: "seal" } });
  await assertRejects(asking, Error, '"op" must be one of');
});
