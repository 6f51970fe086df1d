import { assert, assertEquals } from "@std/assert";
import { EncodedJson, type Json } from "../../../lib/base/core/mod.ts";
import { connect, type Stream } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { codeOf, LocalCluster } from "../../support/local_cluster.ts";
import { poll } from "../../support/polling.ts";
import { relayingHandlers } from "./relaying_handlers.ts";

const WORKER = new URL("relaying_handlers.ts", import.meta.url).pathname;
const BODY = { region: "eu", rows: Array.from({ length: 200 }, (_, id) => ({ id, name: "Zoë" })) };
const RELAYS = ["client", "worker"];

/** Counts how often carried values are written and parsed while `run` runs. */
async function usesOf(run: () => Promise<void>): Promise<{ written: number; parsed: number }> {
  const { parse, toJSON } = EncodedJson.prototype;
  const uses = { written: 0, parsed: 0 };
  Object.assign(EncodedJson.prototype, {
    parse() {
      uses.parsed++;
      return parse.call(this);
    },
    toJSON() {
      uses.written++;
      return toJSON.call(this);
    },
  });
  await run().finally(() => Object.assign(EncodedJson.prototype, { parse, toJSON }));
  return uses;
}

async function assertEchoes(stream: Stream): Promise<void> {
  await stream.send(BODY);
  stream.end();
  assertEquals([await Array.fromAsync(stream), await stream.result], [[BODY], BODY]);
}

Deno.test("large bodies", async (test) => {
  await using cluster = new LocalCluster();
  const near = await cluster.found({ name: "near" });
  const far = await cluster.join(near, { name: "far" });
  await using client = await connect({ clusterip: [near.address] });
  await using distant = await connect({ clusterip: [far.address] });
  await client.offer(relayingHandlers("client"));
  await near.serve("worker", {
    command: [Deno.execPath(), "run", "--allow-all", "--quiet", "--no-check", WORKER],
    services: Object.keys(relayingHandlers("worker")),
  });
  const seen: unknown[] = [];
  const see = <T>(value: T): T => (seen.push(value), value);
  const assertSeen = (count: number) => assertEquals(seen.splice(0), Array(count).fill(BODY));
  near.handle("local", see);
  near.handle("narrow", see, { concurrency: 1 });
  near.handle("checked", see, { schema: { required: ["region"] }, cache: { ttlMs: 1 } });
  const isKnown = () => far.members.some(({ services }) => services.includes("checked"));
  await eventually("the services are known", isKnown, [far]);

  await test.step("pass through nodes unparsed", async () => {
    for (const caller of [client, distant]) {
      for (const first of RELAYS) {
        for (const trace of RELAYS.map((second) => `${second}.same`)) {
          const { written, parsed } = await usesOf(async () => {
            for (const how of ["same", "call", "forward"]) {
              if (how === "call" && first === "worker" && trace === "worker.same") continue;
              assertEquals(await caller.call(`${first}.${how}`, BODY, { trace }), BODY);
            }
            await assertEchoes(caller.stream(`${first}.stream`, BODY));
          });
          assertEquals([written > 0, parsed], [true, 0], `${first} to ${trace}`);
        }
      }
    }
  });

  await test.step("are parsed for a node's own calls and handlers", async () => {
    for (const first of RELAYS) {
      for (const caller of [near, far]) {
        assertEquals(await caller.call(`${first}.same`, BODY), BODY);
        assertEquals(await caller.call(`${first}.forward`, BODY, { trace: "client.same" }), BODY);
        await assertEchoes(caller.stream(`${first}.stream`, BODY));
      }
      for (const trace of ["local", "narrow", "checked"]) {
        for (const how of ["call", "forward"]) {
          assertEquals(await distant.call(`${first}.${how}`, BODY, { trace }), BODY);
        }
      }
    }
    assert(seen.length >= 9);
    assertSeen(seen.length);
  });

  await test.step("are parsed for middleware", async () => {
    using _ = {
      [Symbol.dispose]: near.use({
        call: async ({ body }, next) => (see(body), see(await next())),
        handle: async (body, _context, next) => (see(body), see(await next())),
      }),
    };
    assertEquals(await distant.call("worker.call", BODY, { trace: "client.same" }), BODY);
    assertSeen(6);
  });

  await test.step("are parsed for a route that looks inside", async () => {
    const rules = [{ equals: "eu", to: "eu" }];
    await client.offer({ "shop@eu": (body: Json) => body });
    await near.call("muster.route", {
      op: "set",
      service: "shop",
      route: { by: "/region", rules },
    });
    await poll("the route applies", () => client.call("shop", BODY).then(() => true, () => false));
    for (const first of RELAYS) {
      assertEquals(await client.call(`${first}.forward`, BODY, { trace: "shop" }), BODY);
    }
    assertEquals(await client.call("shop", BODY), BODY);
    assertEquals(await codeOf(client.call("shop", { ...BODY, region: "us" })), "NO_ROUTE");
  });

  await test.step("reach every kind of subscriber as events", async () => {
    for (const subscribers of [[distant], [far], [client, near, distant, far]]) {
      const all = await Promise.all(subscribers.map((each) => each.subscribe("rows")));
      const { parsed } = await usesOf(async () => {
        await client.publishAndWait("rows", BODY);
        for (const events of all) {
          for await (const { body } of events) if (see(body)) break;
        }
      });
      assertSeen(all.length);
      assertEquals(parsed, subscribers[0] === far ? 1 : 0);
    }
  });
});
