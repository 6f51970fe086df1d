/** What the live releases change in a project's conversion. */
import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import type { Deployment } from "../../../../lib/cli/projects/deploy/deployment.ts";
import { convertOrRefuse, planProject } from "../../../../lib/cli/projects/deploy/plan.ts";
import { projectView } from "../../../../lib/hosting/apps/master/requests/projects.ts";
import { newRecord } from "../../../../lib/hosting/apps/master/starts.ts";
import type { ProjectView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { bind, convert, type Example, projectOf, volume } from "../convert/examples.ts";

const SEEDED: Example = {
  services: { seeder: { command: ["share"], depends_on: { tracker: {} } }, tracker: {} },
};

/** Whether the seeder runs once, after a deploy with this `once` in `x-muster`. */
function runsOnceAfter(once: boolean): boolean | undefined {
  const apps = convert({ ...SEEDED, options: { seeder: { once } } }).applications.map((app) => (
    { name: app.name, isDeployed: true, volumes: [], live: { release: 1, application: app.file } }
  ));
  const view = { apps, hosts: [], canStoreSecrets: true, freeApps: 1 };
  const { services } = convertOrRefuse(projectOf(SEEDED), { view, approve: [] });
  return services.find(({ name }) => name === "seeder")?.runsOnce;
}

Deno.test("a deployed service that keeps running is not taken for a one-time seed", () => {
  assertEquals(runsOnceAfter(false), false);
  assertEquals(runsOnceAfter(true), true);
});

const ADA = { name: "ada", tags: {}, isTrusted: true, hasUserPool: true };
const EMPTY: ProjectView = { apps: [], hosts: [ADA], canStoreSecrets: true, freeApps: 9 };

/** The `users` of an example's only application, and the services with their image's check. */
function defaultsOf(example: Example, view: ProjectView, approve: string[] = []): unknown[] {
  const { file } = convertOrRefuse(projectOf(example), { view, approve }).applications[0]!;
  const checked = Object.entries(file["programs"]!).filter(([, { healthcheck }]) => healthcheck);
  return [file["users"], ...checked.map(([name]) => name)];
}

Deno.test("a new service gets no default that an approved member could not run", () => {
  const example = { services: { web: {} } };
  const edge = { name: "edge", tags: {}, isTrusted: false, hasUserPool: false };
  const view = { ...EMPTY, hosts: [ADA, edge] };
  assertEquals(defaultsOf(example, view), ["image", "web"]);
  assertEquals(defaultsOf(example, view, ["edge"]), [undefined, "web"]);
});

Deno.test("a running service keeps its choices in another application", () => {
  const choices = { hasImageUsers: false, imageChecks: { web: false } };
  const web = { name: "shop-web", isDeployed: true, volumes: [], live: { release: 1 }, choices };
  const volumes = [volume("site", "/site")];
  const example = {
    services: { php: { volumes }, web: { volumes, image: "nginx" } },
    options: { php: { application: "shop-site" } },
  };
  assertEquals(defaultsOf(example, { ...EMPTY, apps: [web] }), [undefined, "php"]);
});

Deno.test("the report says when a running service gets the other users by joining", () => {
  const volumes = [volume("site", "/site")];
  const example = { services: { php: { volumes }, web: { volumes, image: "nginx" } } };
  const appOf = (name: string, hasImageUsers: boolean) => {
    const choices = { hasImageUsers, imageChecks: { [name]: false } };
    return { name: `shop-${name}`, isDeployed: true, volumes: [], live: { release: 1 }, choices };
  };
  const cases = [
    { php: true, web: false, notes: ["web: image"] },
    { php: false, web: true, notes: ["web: one"] },
    { php: true, web: true, notes: [] },
  ];
  for (const { php, web, notes } of cases) {
    const view = { ...EMPTY, apps: [appOf("php", php), appOf("web", web)] };
    const { findings } = convertOrRefuse(projectOf(example), { view, approve: [] });
    const found = findings.flatMap(({ service, text }) => {
      const [, users] = /joins shop-php.*users: (\w+)/.exec(text) ?? [];
      return users ? `${service}: ${users}` : [];
    });
    assertEquals(found, notes);
  }
});

Deno.test("the plan refuses --prune to a token that could not undeploy", async () => {
  const deployment = {
    args: { texts: () => [], isOn: (flag: string) => flag === "prune" },
    session: { ask: () => Promise.reject(new ClusterError("FORBIDDEN", "It needs admin")) },
    project: projectOf({ services: { web: {} } }),
  } as unknown as Deployment;
  const view = { ...EMPTY, apps: [{ name: "pg-shop-db", isDeployed: true, volumes: [] }] };
  const plan = () => planProject(deployment, view, undefined as never);
  await assertRejects(plan, ClusterError, "Only an admin can undeploy pg-shop-db");
});

Deno.test("after a purge and a restore, a database with a shell script gets its server's data", async () => {
  const db = {
    image: "postgres:17",
    environment: { POSTGRES_PASSWORD: "x" },
    volumes: [
      volume("rows", "/var/lib/postgresql/data"),
      bind("init.sh", "/docker-entrypoint-initdb.d/init.sh"),
    ],
  };
  const paths = { "init.sh": { kind: "file", text: "createuser editor" } } as const;
  // A restored volume has no path until the server's deploy, which may stop before the redirect.
  for (const path of ["", "data"]) {
    const volumes = { data: { kind: "single", path, id: "restored", epoch: 2 } } as const;
    const server = { ...newRecord("pg-shop-db"), project: "shop", volumes };
    const view = await projectView("shop", new Map([[server.name, server]]), undefined, [], 1);
    for (const options of [{ failover: true }, { db: { replicated: true } }]) {
      const project = projectOf({ services: { db }, paths, options });
      const { services } = convertOrRefuse(project, { view, approve: [] });
      assertEquals(services[0]?.server, "pg-shop-db");
    }
  }
});
