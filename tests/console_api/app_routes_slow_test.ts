import { assert, assertEquals, assertMatch } from "@std/assert";
import type { AppView } from "../../lib/hosting/apps/protocol/mod.ts";
import { MARKUP, withReleases } from "./deployed_app.ts";

Deno.test("viewers see applications over HTTP, and only an admin rolls one back", () =>
  withReleases(async ({ url, admin, reader }) => {
    async function send(status: number, token: string, path: string, body?: unknown, more = {}) {
      const response = await fetch(`${url}api/v1/${path}`, {
        method: body === undefined ? "GET" : "POST",
        headers: { authorization: `Bearer ${token}`, "content-type": "application/json", ...more },
        body: JSON.stringify(body),
      });
      const text = await response.text();
      assertEquals(response.status, status, `${path}: ${text}`);
      return JSON.parse(text);
    }
    const show = (token = admin): Promise<AppView> => send(200, token, "apps/shop");

    const { releases, rollout } = await show();
    assertEquals(releases.map(({ state, message, by }) => [state, message, by.user]), [
      ["failed", "Third", "grace"],
      ["live", MARKUP, "grace"],
      ["previous", "First", "grace"],
    ]);
    assertEquals(rollout?.failure?.output, [MARKUP]);
    assertEquals((await show(reader)).rollout?.failure?.output, []);
    const { apps: [listed] } = await send(200, reader, "apps");
    assertEquals([listed.name, listed.live, listed.rollout.failure.output], ["shop", 2, []]);
    const seen = JSON.stringify(await send(200, reader, "events"));
    assert(seen.includes("exited with status 7") && !seen.includes(MARKUP), seen);
    assertMatch((await send(404, reader, "apps/shoq")).message, /shop/);
    await send(401, "", "apps");

    const rollback = "apps/shop/rollback";
    await send(403, reader, rollback, {});
    await send(403, admin, rollback, {}, { origin: "http://other.example" });
    await send(400, admin, rollback, {}, { "content-type": "text/plain" });
    await send(405, admin, rollback);
    await send(400, admin, `${rollback}?release=1`, {});
    await send(404, admin, rollback, { release: 9 });
    for (const body of [[], { release: "1" }, { release: 3 }, { op: "undeploy" }, { app: "b" }]) {
      await send(400, admin, rollback, body);
    }
    assertEquals((await show()).rollout?.number, 3, "no refused request started a rollout");

    const request = { release: 1, requestId: "once" };
    const { kind, number, by } = await send(200, admin, rollback, request);
    assertEquals([kind, number, by.principal], ["rollback", 4, `client:${admin.split("-")[3]}`]);
    const { events } = await send(200, reader, "events");
    assertEquals(
      events.flatMap(({ request }: { request?: string }) => request ?? []),
      [`POST /api/v1/${rollback} {"release":1}`],
    );
    assertEquals((await send(200, admin, rollback, request)).number, 4);
    const deadline = performance.now() + 60_000;
    while ((await show()).live !== 1) assert(performance.now() < deadline, "release 1 is not live");
  }));
