/** What the live releases change in a project's conversion. */
import { assertEquals } from "@std/assert";
import { convertOrRefuse } from "../../../../lib/cli/projects/deploy/plan.ts";
import { convert, type Example, projectOf } from "../convert/examples.ts";

const SEEDED: Example = {
  services: { seeder: { command: ["share"], depends_on: { tracker: {} } }, tracker: {} },
};

/** Whether the seeder runs once, after a deploy with this `once` in `x-muster`. */
function runsOnceAfter(once: boolean): boolean | undefined {
  const apps = convert({ ...SEEDED, options: { seeder: { once } } }).applications.map((app) => (
    { name: app.name, isDeployed: true, volumes: [], live: { release: 1, application: app.file } }
  ));
  const view = { apps, canStoreSecrets: true, freeApps: 1 };
  const { services } = convertOrRefuse(projectOf(SEEDED), view);
  return services.find(({ name }) => name === "seeder")?.runsOnce;
}

Deno.test("a deployed service that keeps running is not taken for a one-time seed", () => {
  assertEquals(runsOnceAfter(false), false);
  assertEquals(runsOnceAfter(true), true);
});
