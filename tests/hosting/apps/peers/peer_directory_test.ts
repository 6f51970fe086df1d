import { assertEquals, assertInstanceOf, assertStringIncludes } from "@std/assert";
import type { AppRecord } from "../../../../lib/hosting/apps/mod.ts";
import { Contacts } from "../../../../lib/hosting/apps/peers/contacts.ts";
import { CONTACT_CONFIRM_MS, MEMBER_RETURN_MS } from "../../../../lib/hosting/apps/peers/limits.ts";
import { directoryOf } from "../../../../lib/hosting/apps/peers/mod.ts";
import { withOutages } from "../../../../lib/hosting/apps/peers/outages.ts";
import {
  type Clock,
  ClusterError,
  defaultProxyPort,
  type Json,
} from "../../../../lib/base/core/mod.ts";
import { SystemCryptography } from "../../../../lib/base/io/tls/mod.ts";
import { judge, SecuredIdentity } from "../../../../lib/cluster/security/mod.ts";
import { startProgram } from "../../../support/cli_harness.ts";

function recordOf(name: string, approved: string, main: object, uses?: string[]): AppRecord {
  const releases = [{ number: 1, application: { name, programs: { main }, uses } }];
  const live = { release: 1 };
  return { name, live, releases, rollouts: [], approved: [{ id: approved }] } as never;
}

Deno.test("rights follow approvals, and only voters forward HTTP", () => {
  const hosts = ["voter", "db", "user", "web", "other"]
    .map((id) => ({ id, name: id, mayVote: id === "voter" }));
  const records = [
    recordOf("db", "db", { tcp: { port: 15_432 } }),
    recordOf("jobs", "user", {}, ["db/main"]),
    recordOf("site", "web", { http: { forward: true } }),
    recordOf("blog", "other", { http: {} }),
  ];
  const db = {
    program: "db/main",
    kind: "tcp",
    servers: ["db"],
    users: ["db", "user"],
    hosts: ["voter", "db"],
  } as const;
  const site = {
    program: "site/main",
    kind: "http",
    servers: ["web"],
    users: [],
    hosts: ["voter", "web"],
  } as const;
  assertEquals(hosts.map(({ id }) => directoryOf(id, records, () => hosts)), [
    { members: hosts.slice(1, 4), programs: [db, site] },
    { members: [hosts[0]!, hosts[2]!], programs: [db] },
    { members: hosts.slice(0, 2), programs: [db] },
    { members: hosts.slice(0, 1), programs: [site] },
    undefined,
  ]);
  assertEquals(directoryOf("voter", records.slice(3), () => hosts), undefined);
  assertEquals(directoryOf("voter", records, () => hosts.slice(0, 1)), undefined);
});

Deno.test("clients wait for a member that may take over a replica", () => {
  const hosts = ["ada", "bob"].map((id) => ({ id, name: id, mayVote: true }));
  const record = {
    ...recordOf("cache", "bob", { tcp: { port: 16_379 }, replicas: 1 }),
    placements: { 1: { main: { members: hosts.slice(1) } } },
  };
  assertEquals(directoryOf("ada", [record], () => hosts)?.programs[0]?.hosts, ["ada", "bob"]);
});

Deno.test("a program is down once none of its hosts can be expected", () => {
  const cases = [
    { hosts: ["dead"], forMs: 0, isDown: true },
    { hosts: ["dead", "suspect"], forMs: MEMBER_RETURN_MS },
    { hosts: ["left"], forMs: 0 },
    { hosts: ["left"], forMs: MEMBER_RETURN_MS, isDown: true },
    { hosts: [], forMs: 0 },
  ];
  for (const { hosts, forMs, isDown } of cases) {
    // Each host's ID is also its membership state, which it has had for `forMs`.
    const db = { program: "db/main", kind: "tcp", servers: [], users: [], hosts } as const;
    assertEquals(withOutages([db], (state) => ({ state, forMs }))[0]?.isDown, isDown, `${hosts}`);
  }
});

Deno.test("after a CA rotation, a pin lasts only if its member confirms it", async () => {
  const contact = { address: "10.0.0.2:9001", pin: "a".repeat(64) };
  const replies: Record<string, Json> = {
    honest: contact,
    impostor: contact,
    plain: { ...contact, pin: null },
    garbled: { ...contact, address: "10.0.0.2" },
  };
  const ids = Object.keys(replies);
  let [now, trust] = [0, "stolen"];
  const calls = { call: (id: string) => Promise.resolve(replies[id] ?? null) };
  const contacts = new Contacts({ now: () => now } as Clock, calls, () => trust);
  const knownLater = async () => {
    now += CONTACT_CONFIRM_MS;
    contacts.keepOnly(ids);
    const known = ids.filter((id) => contacts.of(id));
    await Promise.all(ids.map((id) => contacts.refresh(id, true, new AbortController().signal)));
    return known;
  };
  await knownLater();
  delete replies["impostor"];
  assertEquals(await knownLater(), ["honest", "impostor"]);
  trust = "new";
  assertEquals(await knownLater(), ["honest", "impostor"]);
  assertEquals(await knownLater(), ["honest"]);
});

Deno.test("a node's port refuses a proxy's certificate", async () => {
  const cryptography = new SystemCryptography();
  const [cluster, id] = [crypto.randomUUID(), crypto.randomUUID()];
  const { cert } = await SecuredIdentity.prototype.newProxyCertificate
    .call({ cryptography, cluster, id });
  const ca = await cryptography.newAuthority("CA", { notBefore: 0, notAfter: 2e12 });
  const chain = cryptography.factsOf([cert, ca.certificate]);
  const beliefs = {
    pins: new Set([chain[1]!.key]),
    hasTrust: false,
    cluster,
    isRemoved: () => false,
  };
  const verdict = judge({ chain, bytes: 0, isAuthorized: true }, beliefs, 1e12);
  assertInstanceOf(verdict, ClusterError);
  assertEquals(verdict.code, "WRONG_AUTHORITY");
});

Deno.test("the proxy port follows from the node's, and its flags are checked", async () => {
  assertEquals([8001, 8002, 64_535, 65_535].map(defaultProxyPort), [9001, 9002, 65_535, 64_535]);
  for (
    const [flags, message] of [
      ["--proxy-listen 9001", "needs --deploys"],
      ["--deploys --proxy-listen 70000", "from 0 (any free port) to 65535"],
      ["--deploys --proxy-advertise 0.0.0.0", "cannot dial a wildcard"],
    ] as const
  ) assertStringIncludes((await startProgram(flags.split(" ")).done).err, message);
});
