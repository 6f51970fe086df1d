import { assertEquals, assertStringIncludes } from "@std/assert";
import { isoTime } from "../../../../lib/base/core/mod.ts";
import type { Message } from "../../../../lib/monitoring/alerts/ledger/mod.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, inject } from "../deploy_world.ts";
import { StandbyWorld } from "./standby_world.ts";
// Loading takes real time, in which simulated minutes would pass.
import "../../../../lib/monitoring/alerts/sending/mod.ts";

Deno.test("a failover sends one alert, which says since when writes may be missing", async () => {
  // node1 is the holder.
  for (const master of [1, 3]) {
    const items: Message["items"][number][] = [];
    using _webhook = inject(globalThis, "fetch", () => (_url: unknown, request?: RequestInit) => {
      items.push(...JSON.parse(String(request?.body)).items);
      return Promise.resolve(new Response());
    });
    using world = await StandbyWorld.deployed();
    const { machines } = world;
    const adding = world.start(["alerts", "add", "team"], DESK, "http://127.0.0.1/team");
    assertRun(await machines.until(adding.done), 0);
    if (master !== 1) await world.succeed("transfer", `node${master}`);
    await machines.pass(5_000);
    assertEquals(await world.master(), master);

    world.process(1).kill();
    await world.protects(2, 3);
    await machines.pass(90_000);

    const sent = items.filter(({ code }) => code.startsWith("STANDBY_"));
    assertEquals(sent.map(({ code }) => code), ["STANDBY_PROMOTED"]);
    const { lostSince } = (await world.standbyView()).failover!;
    assertStringIncludes(sent[0]!.message, `writes since ${isoTime(lostSince)} may be missing`);
  }
});
