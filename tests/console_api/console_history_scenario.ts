import { assertEquals } from "@std/assert";
import type { Page } from "playwright-core";
import { type Clock, parseAddress } from "../../lib/base/core/mod.ts";
import { openDataFolder } from "../../lib/base/io/disk/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import type { StoredPoints } from "../../lib/monitoring/history/reading/mod.ts";
import { memberMark } from "../../lib/monitoring/history/recording/mark_watch.ts";
import { MARK_SERVICE } from "../../lib/monitoring/history/services.ts";
import { type FurtherParts, type Node, startNode } from "../../lib/node/mod.ts";
import { picture } from "../support/browser.ts";
import { eventually } from "../support/eventually.ts";
import { httpOfNode } from "../support/http_node.ts";
import { KillablePorts } from "../support/killable_ports.ts";

/** A member died an hour ago, and the one that saw it has been restarted since. */
export async function showsPastOutage(
  folder: string,
  open: (url: string, errors: string[]) => Promise<Page>,
): Promise<void> {
  await loseMemberAnHourAgo(folder);
  const http = httpOfNode();
  await using ada = await startAda(folder, systemPorts().clock, http);
  const join = [parseAddress(ada.address)];
  await using _bob = await startNode(systemPorts(), { port: 0, join, name: "bob" });
  const errors: string[] = [];
  const page = await open(http.url, errors);
  await page.getByText(/^Last incident, 1h.* ago: bob went down; it lasted \d+s$/).waitFor();
  await page.getByLabel("Outages").locator("canvas").waitFor();
  await page.getByLabel("Timeline").getByText("ada was stopped").waitFor();
  await page.getByText("No history on bob").waitFor();
  await picture(page, "history");

  const reply = page.waitForResponse(async (response) =>
    response.url().endsWith("history?range=7d") && (await response.json()).recorded.length > 0
  );
  await page.getByRole("button", { name: "Week" }).click();
  const { points }: StoredPoints = await (await reply).json();
  assertEquals(Math.max(...points.map(({ membersDown }) => membersDown ?? 0)), 1);
  await page.reload();
  await page.getByRole("button", { name: "Week", pressed: true }).waitFor();
  assertEquals(errors, []);
  await page.context().close();
}

async function loseMemberAnHourAgo(folder: string): Promise<void> {
  const { clock } = systemPorts();
  clock.wallTime = () => Date.now() - 3_660_000;
  await using ada = await startAda(folder, clock);
  // The reply comes once the recorder has loaded.
  await ada.call("muster.history", { range: "3h" }, { node: ada.id });
  const mortal = new KillablePorts(clock);
  await startNode(mortal, { port: 0, join: [parseAddress(ada.address)], name: "bob" });
  const seesBob = (wanted: string) => () =>
    ada.members.some(({ name, state }) => name === "bob" && state === wanted);
  await eventually("bob has joined", seesBob("alive"), [ada]);
  await mortal.die();
  await eventually("bob is dead", seesBob("dead"), [ada]);
  // This bob has no data directory, so it cannot really return.
  const back = memberMark("bob", "back", Math.floor(clock.wallTime()) + 20_000);
  await ada.call(MARK_SERVICE.name, { ...back }, { node: ada.id });
}

async function startAda(folder: string, clock: Clock, further: FurtherParts = {}): Promise<Node> {
  const ports = { ...systemPorts(), clock, store: await openDataFolder(folder) };
  const options = { port: 0, makeMasterOnError: true, name: "ada", profile: "local" } as const;
  return await startNode(ports, options, undefined, undefined, further);
}
