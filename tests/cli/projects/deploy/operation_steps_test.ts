/** The steps that a project's plan gives the master. */
import { assertEquals } from "@std/assert";
import { stepsOf } from "../../../../lib/cli/projects/deploy/operation_steps.ts";
import type { ProjectPlan } from "../../../../lib/cli/projects/deploy/plan.ts";

interface Example {
  /** The change of each server, by its service. */
  readonly servers?: Record<string, string>;
  /** What each application needs. A name that ends in `*` changes. */
  readonly apps: Record<string, string[]>;
  readonly orphans?: string[];
}

/** Each step as `TYPE APP < POSITIONS`. */
function stepsIn({ servers = {}, apps, orphans = [] }: Example): string[] {
  const release = { request: {}, packed: { files: {} } };
  const plan = {
    servers: Object.entries(servers).map(([name, change]) => (
      {
        name,
        change,
        service: { server: `pg-${name}`, scripts: [] },
        server: { movableExtensions: [] },
      }
    )),
    apps: Object.entries(apps).map(([name, needs]) => ({
      name: name.replace("*", ""),
      needs,
      release,
    })),
    orphans: orphans.map((name) => ({ name })),
  } as unknown as ProjectPlan;
  const changed = Object.keys(apps).filter((name) => name.endsWith("*"));
  const releases = new Map(changed.map((name) => [name.replace("*", ""), {} as never]));
  return stepsOf(plan, { releases, servers: new Map() }, true)
    .map(({ action, app, after }) => `${action.type} ${app} < ${[...new Set(after)]}`);
}

Deno.test("an unchanged service links the two around it, and pruning comes last", () => {
  const apps = { "db*": [], cache: ["db"], "web*": ["cache"], "mail*": [] };
  assertEquals(stepsIn({ apps, orphans: ["old"] }), [
    "deploy db < ",
    "deploy web < 0",
    "deploy mail < ",
    "undeploy old < 0,1,2",
  ]);
});

Deno.test("all servers are tried before a move, after which each client has one step", () => {
  const example = { servers: { a: "moves", b: "new" }, apps: { cache: [], "web*": ["cache"] } };
  assertEquals(stepsIn(example), [
    "await-server pg-a < ",
    "set-up pg-a < 0",
    "try-move pg-a < 1",
    "await-server pg-b < 2",
    "set-up pg-b < 3",
    "redirect pg-b < 4",
    "record pg-b < 5",
    "move pg-a < 6",
    "set-up pg-a < 7",
    "record pg-a < 8",
    "resume cache < 7",
    "deploy web < 9,10",
  ]);
});
