import { HttpEtcdClient } from "../../../../lib/base/io/etcd/mod.ts";
import { checkEtcdClient } from "../../../messaging/etcd/engine/client_compliance.ts";
import { EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { until } from "../until.ts";
import { assertEquals, assertRejects } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { Credentials } from "../../../../lib/base/io/etcd/http_client.ts";

for (const members of [1, 3]) {
  Deno.test({
    name: `the real client and an etcd of ${members} answer as the port says${WHY_NO_ETCD}`,
    ignore: WHY_NO_ETCD !== "",
  }, async (t) => {
    await using server = await EtcdServer.start({ members });
    const client = new HttpEtcdClient({ endpoints: server.addresses });
    try {
      await checkEtcdClient(t, { client, until });
    } finally {
      client.close();
    }
  });
}

/** Credentials whose tokens count up; a code instead of one is an error of etcd. */
function counting(...codes: (number | undefined)[]) {
  let fetched = 0;
  const credentials = new Credentials(() => {
    const code = codes[fetched++];
    return code === undefined
      ? Promise.resolve(`token ${fetched}`)
      : Promise.reject(new EtcdError(code, "no"));
  });
  return { credentials, fetched: () => fetched };
}

Deno.test("a token is fetched once for all that need it, until it is not valid any more", async () => {
  const { credentials, fetched } = counting();
  const first = credentials.headers();
  assertEquals(await Promise.all([first, credentials.headers()]), [
    { token: "token 1" },
    { token: "token 1" },
  ]);
  credentials.forget(first);
  assertEquals(await credentials.headers(), { token: "token 2" });
  // Whoever was refused with the first one says nothing of the second.
  credentials.forget(first);
  assertEquals([await credentials.headers(), fetched()], [{ token: "token 2" }, 2]);
  assertEquals([await credentials.renewed(), fetched()], [{ token: "token 3" }, 3]);
});

Deno.test("with authentication disabled no token is sent, and a failed fetch is not cached", async () => {
  const { FAILED_PRECONDITION, UNAVAILABLE } = ETCD_CODES;
  const { credentials, fetched } = counting(UNAVAILABLE, FAILED_PRECONDITION);
  await assertRejects(() => credentials.headers(), EtcdError, "no");
  assertEquals([await credentials.headers(), await credentials.headers(), fetched()], [{}, {}, 2]);
});
