import { assertEquals, assertMatch } from "@std/assert";
import { FailoverClient } from "../../../lib/messaging/client/mod.ts";
import { ClusterError, DIAL_MS } from "../../../lib/base/core/mod.ts";
import { PlayedMembers } from "../../support/played_members.ts";
import { STEP_MS } from "../../support/street.ts";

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
