import { assert, assertEquals, assertMatch } from "@std/assert";
import { FailoverClient } from "../../../lib/messaging/client/mod.ts";
import { ClusterError, DIAL_MS } from "../../../lib/base/core/mod.ts";
import { PlayedMembers } from "../../support/played_members.ts";
import { type House, STEP_MS } from "../../support/street.ts";

Deno.test("a busy member is waited for as long as connecting may take", async () => {
  const connect = (afterMs: number, withinMs?: number) => {
    const members = new PlayedMembers([{ afterMs }]);
    const bounds = withinMs === undefined ? {} : { withinMs };
    const connected = FailoverClient.connect(members.ports, members.street.addresses, bounds);
    return members.comesTo(connected.then(() => "there", ({ message }) => String(message)));
  };
  assertEquals((await connect(4_000, 10_000))[0], "there");
  assertEquals((await connect(DIAL_MS - 100))[0], "there");
  const [late, at] = await connect(4_000, 3_000);
  assertMatch(late, /no answer within 3000 ms/);
  assertEquals(at, 3_000);
});

Deno.test("a member that was slow to connect to gets as long again", async () => {
  const members = new PlayedMembers([{ afterMs: 1_500 }]);
  const [client] = await members.comesTo(
    FailoverClient.connect(members.ports, members.street.addresses),
  );
  let attempts = 0;
  const failOnce = () =>
    ++attempts === 1 ? Promise.reject(new ClusterError("TIMEOUT", "Late")) : Promise.resolve();
  await members.comesTo(client.askTogether({ timeoutMs: 10_000 }, failOnce).catch(() => {}));
  assertEquals(attempts, 2);
  await members.comesTo(client[Symbol.asyncDispose]());
});

const UP: House = { afterMs: 10 };
const HUNG: House = { afterMs: 10, thinksMs: Infinity };
const DOWN: House = { kind: "refused", message: "refused" };

/** A client whose member has just closed the connection, and whose members are now `later`. */
async function afterLoss(later: House[]) {
  const houses = later.map(() => UP);
  const members = new PlayedMembers(houses);
  const { street } = members;
  const [client] = await members.comesTo(FailoverClient.connect(members.ports, street.addresses));
  Object.assign(houses, later);
  street.links.get(0)?.end({ kind: "reset", message: "reset" });
  await members.pass(STEP_MS);
  const ask = (timeoutMs = 100_000) => client.askTogether({ timeoutMs }, () => Promise.resolve());
  return { houses, members, street, client, ask };
}

Deno.test("a client's requests share one backoff, which is short after a short outage", async () => {
  const rows = [
    { downMs: 1_000, mostDials: 12, backMs: 500 },
    { downMs: 60_000, mostDials: 60, backMs: 2_200 },
  ];
  for (const { downMs, mostDials, backMs } of rows) {
    const { houses, members, street, ask } = await afterLoss([DOWN]);
    const asked = Promise.all(Array.from({ length: 20 }, () => ask()));
    await members.pass(downMs);
    assert(street.dialled.length <= mostDials, `${street.dialled.length} dials`);
    houses[0] = UP;
    const upAt = street.clock.now();
    assert((await members.comesTo(asked))[1] - upAt <= backMs);
  }
});

Deno.test("a slow handshake is waited for, but not beyond a request's timeout", async () => {
  const { members, street, ask } = await afterLoss([{ afterMs: 10, thinksMs: 4_000 }]);
  const since = street.clock.now();
  const [code, at] = await members.comesTo(ask(300).catch(({ code }) => code));
  assertEquals([code, at - since], ["TIMEOUT", 300]);
  await members.comesTo(ask());
  assertEquals(street.dialled.length, 2);
});

Deno.test("waiting for a hung member delays neither a restarted member nor closing", async () => {
  const { houses, members, street, ask } = await afterLoss([DOWN, HUNG]);
  const asked = ask();
  await members.pass(1_500);
  houses[0] = UP;
  const upAt = street.clock.now();
  assert((await members.comesTo(asked))[1] - upAt <= 500);

  const stuck = await afterLoss([HUNG]);
  const failed = stuck.ask().catch(({ code }) => code);
  await stuck.members.comesTo(stuck.client[Symbol.asyncDispose]());
  assertEquals((await stuck.members.comesTo(failed))[0], "SHUTTING_DOWN");
  assert(stuck.street.clock.now() < 200);
});

Deno.test("an attempt's timeout is an integer from 1 up to the time left", async () => {
  const members = new PlayedMembers([{ afterMs: 10 }]);
  const [client] = await members.comesTo(
    FailoverClient.connect(members.ports, members.street.addresses),
  );
  /** What a member is given of the patience that is left when it is asked: a step later. */
  const given = async (leftMs: number, tryMs?: number) => {
    const patience = { timeoutMs: leftMs + STEP_MS, ...tryMs === undefined ? {} : { tryMs } };
    const asked = client.askTogether(patience, (_, memberMs) => Promise.resolve(memberMs));
    return (await members.comesTo(asked))[0];
  };
  assertEquals(await given(900), 900);
  assertEquals(await given(900.2), 901);
  assertEquals(await given(900, 300), 300);
  assertEquals(await given(0.2), 1);
  await members.comesTo(client[Symbol.asyncDispose]());
  assertEquals(members.street.clock.due, []);
});
