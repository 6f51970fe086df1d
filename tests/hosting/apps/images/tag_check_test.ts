/** The HEAD request for a tag, against servers on loopback. */
import { assertEquals, assertMatch } from "@std/assert";
import type { Clock } from "../../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../../lib/base/io/clock_and_entropy.ts";
import { parseReference } from "../../../../lib/hosting/apps/config/mod.ts";
import { digestOfTag, mayHaveRule } from "../../../../lib/hosting/apps/images/tag_check.ts";
import { HubRegistry } from "../../../support/hub_registry.ts";
import { layer } from "../../../support/images.ts";
import { LOGIN } from "../../../support/registry.ts";

const CREDENTIALS = `${LOGIN.user}:${LOGIN.password}`;
const DIGEST_HEADER = { "docker-content-digest": "sha256:1" };

function check(address: string, credentials?: string, clock: Clock = new SystemClock()) {
  const { signal } = new AbortController();
  return digestOfTag(parseReference(`${address}/shop:1`), credentials, { clock, signal });
}

function serve(handler: (request: Request) => Response | Promise<Response>) {
  const server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen() {} }, handler);
  return Object.assign(server, { address: `127.0.0.1:${server.addr.port}` });
}

function challenge(value: string): Response {
  return new Response(null, { status: 401, headers: { "www-authenticate": value } });
}

Deno.test("a tag's digest takes a token, and no GET of a manifest", async () => {
  await using hub = new HubRegistry();
  hub.push("shop:1", { layers: [layer([])] });
  const gets = await hub.manifestGetsOf(async () => {
    assertMatch(String(await check(hub.address)), /^sha256:/);
    assertMatch(String(await check(hub.address, CREDENTIALS)), /^sha256:/);
  });
  assertEquals(gets, 0);
});

Deno.test("a registry without tokens gets the login itself", async () => {
  await using server = serve(({ headers }) =>
    headers.get("authorization") === `Basic ${btoa(CREDENTIALS)}`
      ? new Response(null, { headers: DIGEST_HEADER })
      : challenge('Basic realm="shop"')
  );
  assertEquals(await check(server.address, CREDENTIALS), "sha256:1");
});

Deno.test("a missing tag, a wrong login, a refusal or a closed port gives no digest", async () => {
  await using hub = new HubRegistry();
  assertEquals(await check(hub.address), undefined);
  hub.push("shop:1", { layers: [layer([])] });
  assertEquals(await check(hub.address, "ada:wrong"), undefined);
  hub.refusesHead = true;
  assertEquals(await check(hub.address), undefined);
  await hub[Symbol.asyncDispose]();
  assertEquals(await check(hub.address), undefined);
});

Deno.test("no redirect is followed, so the login reaches no other server", async () => {
  let requests = 0;
  await using other = serve(() => new Response(`${requests++}`, { headers: DIGEST_HEADER }));
  for (const scheme of ["Basic", "Bearer"]) {
    await using server = serve(({ url, headers }) =>
      headers.has("authorization")
        ? Response.redirect(`http://${other.address}/`, 307)
        : challenge(`${scheme} realm="${url}"`)
    );
    assertEquals(await check(server.address, CREDENTIALS), undefined);
  }
  assertEquals(requests, 0);
});

Deno.test("a silent registry is given up at the deadline", async () => {
  const deadline = Promise.withResolvers<() => void>();
  const reply = Promise.withResolvers<Response>();
  const setTimer: Clock["setTimer"] = (_ms, fire) => {
    deadline.resolve(fire);
    return { cancel() {} };
  };
  await using server = serve(async () => {
    (await deadline.promise)();
    return await reply.promise;
  });
  assertEquals(await check(server.address, undefined, { setTimer } as Clock), undefined);
  reply.resolve(new Response());
});

Deno.test("a registry with a rule in registries.conf is left to skopeo", () => {
  const stock = `# [[registry]]
    # prefix = "*.docker.io"
    unqualified-search-registries = ["quay.io", "docker.io"]
    [aliases]
    "node" = "docker.io/library/node"
  `;
  const cases: [reference: string, rule: string, expected: boolean][] = [
    ["node:24", "", false],
    ["node:24", '[[registry]]\nlocation = "quay.io"\nblocked = true', false],
    ["node:24", '[[registry]]\nlocation = "docker.io"\nblocked = true', true],
    ["node:24", '[[registry]]\nprefix = "docker.io/library"\nlocation = "a.test"', true],
    [
      "node:24",
      'registry = [{ location = "docker.io", mirror = [{ location = "a.test" }] }]',
      true,
    ],
    ["node:24", "[registries.block]\nregistries = [\n  'docker.io',\n]", true],
    ["eu.a.test/shop:1", '[[registry]]\nprefix = "*.a.test"\nblocked = true', true],
    ["a.test:5000/shop:1", '[[registry]]\nprefix = "a.test"\nlocation = "b.test"', true],
  ];
  for (const [reference, rule, expected] of cases) {
    assertEquals(mayHaveRule(stock + rule, parseReference(reference)), expected, rule);
  }
});
