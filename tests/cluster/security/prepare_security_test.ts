import { assertEquals } from "@std/assert";
import { ClusterError, type Json, type Network, type Ports } from "../../../lib/base/core/mod.ts";
import { prepareSecurity, type Token } from "../../../lib/cluster/security/mod.ts";
import { ADA, AgreedSecurity, BOB, CLUSTER, FOUNDED_AT } from "./agreed_security.ts";

/** A machine with a folder, at which nobody answers. */
async function machine(kept?: Json) {
  const { certificates, clock, token } = await AgreedSecurity.founded().then((agreed) => ({
    ...{ certificates: agreed.certificates, clock: agreed.clock },
    token: agreed.token("join"),
  }));
  const folder = { identity: kept };
  const store = {
    identity: () => folder.identity,
    saveIdentity: (identity: Json) => void (folder.identity = identity),
  };
  const dialled: string[] = [];
  const network = {
    dial: ({ host }, _timeout, handler) => {
      dialled.push(host);
      const error = new ClusterError("TOKEN_INVALID", "no");
      queueMicrotask(() => handler.failed({ kind: "rejected", message: "no", error }));
      return { cancel: () => {} };
    },
  } as Partial<Network> as Network;
  const ids = [CLUSTER, BOB];
  const ports = { clock, store, ids: { next: () => ids.pop() } } as unknown as Ports;
  const secured = { cryptography: certificates, network: () => network };
  const start = async (wish: { founds?: boolean; token?: Token; certificateLifeMs?: number }) => {
    const join = [{ host: "a", port: 1 }];
    return await prepareSecurity(secured, ports, { founds: false, join, ...wish });
  };
  return { folder, token, dialled, clock, network, start };
}

Deno.test("a node founds a secured cluster when it is to, or is told what it needs", async () => {
  const error = await (await machine()).start({}).catch((error) => error);
  assertEquals([error.code, error.message], [
    "BAD_REQUEST",
    "A secured node must create a cluster or have a join token",
  ]);
  const { start, network } = await machine();
  const { identity, ports } = await start({ founds: true, certificateLifeMs: 5_000 });
  assertEquals([identity.id, identity.cluster, identity.kind], [BOB, CLUSTER, "voter"]);
  const { lifeMs, founder, roles } = identity.founding!.command;
  assertEquals([lifeMs, founder.notAfter, roles], [5_000, FOUNDED_AT + 5_000, []]);
  assertEquals(ports.network, network);
});

Deno.test("a node that was made from a backup founds as who it was, with its roles", async () => {
  const restored = { roles: { ops: ["see"], admin: ["see"] } };
  const { start } = await machine({ id: ADA, cluster: BOB, restored });
  const { identity } = await start({ founds: true });
  assertEquals([identity.id, identity.cluster], [ADA, BOB]);
  assertEquals(identity.founding?.command.roles, [["ops", ["see"]]]);
  const plain = await machine({ id: ADA, cluster: BOB });
  const error = await plain.start({ founds: true }).catch((error) => error);
  assertEquals(error.code, "NOT_SECURED");
});

Deno.test("a machine that was not let in asks on as the same, after a restart too", async () => {
  const { start, folder, token, dialled } = await machine({ note: 1 });
  for (let life = 1; life <= 2; life++) {
    const error = await start({ token }).catch((error) => error);
    assertEquals([error.code, dialled.length], ["TOKEN_INVALID", life]);
  }
  const { admitting, note } = folder.identity as { admitting: { id: string }; note: number };
  assertEquals([admitting.id, note], [BOB, 1]);
});

Deno.test("a node with a folder comes back by that, whatever token it is started with", async () => {
  const first = await machine();
  const { identity } = await first.start({ founds: true });
  const [, comingKey] = [await identity.keyPairToCome(), "private 5"];
  identity.guard.removed = new Set([ADA]);
  const members = [{ address: "10.0.0.9:1" }];
  const certified = { ...identity.keep() as Record<string, Json>, comingKey };
  const { start, token, dialled } = await machine({ certified, members });
  const back = await start({});
  assertEquals([back.identity.current, dialled], [identity.current, []]);
  assertEquals([...back.identity.guard.removed], [ADA]);
  assertEquals((await back.identity.keyPairToCome()).privateKey, comingKey);
  assertEquals([back.identity.keys.all, back.identity.founding], [
    identity.keys.all,
    identity.founding,
  ]);
  // A token of another authority may be a new one: whoever is still known is asked.
  assertEquals((await start({ token })).identity.id, identity.id);
  assertEquals(dialled, ["a", "10.0.0.9"]);
});
