import { assertEquals } from "@std/assert";
import { MemberStandbys } from "../../../../lib/hosting/apps/standby/member/mod.ts";
import type { AwaitedStandby } from "../../../../lib/hosting/web/mod.ts";
import { WebHost } from "../../../../lib/hosting/workers/programs/web_host.ts";
import { FakeWeb } from "../../workers/programs/fake_web.ts";
import { assertRun, inject } from "../deploy_world.ts";
import { STANDBY_FILE, StandbyWorld } from "./standby_world.ts";

Deno.test("the proxy holds an application's responses while its release has wait", async () => {
  let awaited: readonly AwaitedStandby[] = [];
  using _proxy = inject(WebHost.prototype, "describe", () => ({ awaitedStandbys }) => {
    awaited = awaitedStandbys ?? awaited;
    return Promise.resolve(0);
  });
  const web = new FakeWeb([]);
  using _ports = inject(WebHost.prototype, "ports", () => () => Promise.resolve(web));
  const asked: string[] = [];
  using _standbys = inject(MemberStandbys.prototype, "awaitStandby", () => (app) => {
    asked.push(app);
    return Promise.resolve();
  });
  using world = await StandbyWorld.start(1, []);
  const programs = { app: { command: ["app"], http: { port: 8080 } } };
  for (const standby of [{ wait: false }, true, { wait: false }]) {
    assertRun(await world.deploy({ version: "v1" }, { ...STANDBY_FILE, programs, standby }), 0);
    for (const each of awaited) await each.confirm();
    assertEquals(asked.splice(0), standby === true ? ["shop"] : []);
  }
});
