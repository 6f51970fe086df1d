/** The first deploy of an ordinary application prints few notes, and hides no risk for that. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { planLines, planReport } from "../../../../lib/cli/projects/deploy/plan_report.ts";
import { objectOf } from "../../../../lib/cli/projects/model/mod.ts";
import { bind, convert, type Example, volume } from "../convert/examples.ts";

const MOST_NOTES = 4;
const HEALTHY = { condition: "service_healthy" };
const STORES = {
  db: { ports: [5432], volumes: ["/var/lib/postgresql/data"] },
  redis: { ports: [6379], volumes: ["/data"] },
};
const DB = {
  image: "postgres:17",
  environment: { POSTGRES_PASSWORD: "secret-of-db" },
  healthcheck: { test: ["CMD-SHELL", "pg_isready -h localhost"] },
};
const EDITOR = {
  restart: "always",
  environment: { DB_HOST: "db", DB_PORT: "5432", REDIS_HOST: "redis" },
  volumes: [volume("files", "/app/files")],
  depends_on: { db: HEALTHY, redis: HEALTHY },
};

/** Like n8n: a server and a worker on one volume, each with a helper, and an init script. */
const WORKFLOWS: Example = {
  services: {
    db: {
      ...DB,
      volumes: [
        volume("rows", "/var/lib/postgresql/data"),
        bind("init.sh", "/docker-entrypoint-initdb.d/init.sh"),
      ],
    },
    redis: {
      image: "redis:7-alpine",
      volumes: [volume("queue", "/data")],
      healthcheck: { test: ["CMD", "redis-cli", "ping"] },
    },
    web: { ...EDITOR, ports: [{ target: 5678 }] },
    worker: { ...EDITOR, command: ["worker"], depends_on: { web: {} } },
    runner: { image: "runner", restart: "always", environment: { BROKER: "http://web:5679" } },
    "worker-runner": { image: "runner", environment: { BROKER: "http://worker:5679" } },
  },
  paths: { "init.sh": { kind: "file", text: "createuser editor" } },
  images: {
    ...STORES,
    web: { ports: [5678] },
    worker: { ports: [5678] },
    runner: { ports: [5680] },
    "worker-runner": { ports: [5680] },
  },
};

/** Like Directus: directories for all data, and a Redis that is only a cache. */
const CONTENT: Example = {
  services: {
    db: { ...DB, volumes: [bind("data", "/var/lib/postgresql/data")] },
    redis: { image: "redis:6" },
    web: {
      environment: EDITOR.environment,
      ports: [{ target: 8055 }],
      volumes: [bind("uploads", "/app/uploads"), bind("extensions", "/app/extensions")],
      depends_on: { db: HEALTHY, redis: {} },
    },
  },
  paths: { uploads: { kind: "empty" }, extensions: { kind: "absent" } },
  images: { ...STORES, web: { ports: [8055] } },
};

/** The plan, with the remarks that a master makes on new volumes and on a site without a check. */
function firstPlanOf(example: Example, hasUserPool: boolean): string[] {
  const hosts = [{ name: "ada", isTrusted: true, hasUserPool, tags: {} }];
  const conversion = convert({ ...example, hosts });
  assertEquals(conversion.findings.filter(({ kind }) => kind === "refused"), []);
  const apps = conversion.applications.map((app) => {
    const volumes = Object.keys(objectOf(app.file["volumes"]));
    const sites = app.services.filter((name) => name in objectOf(example.options));
    const notes = [
      ...volumes.map((volume) => ({
        code: "VOLUME_FROM_IMAGE",
        volume,
        member: "ada",
        silent: [],
      })),
      ...volumes.flatMap(() => [{ code: "VOLUMES_PLACED" }, { code: "FIRST_START", minutes: 10 }]),
      ...sites.map((program) => ({ code: "HEALTH_PATH_MISSING", program })),
    ];
    const remarks = { notes, warnings: [], clusterAdvice: [], appAdvice: {} };
    const plan = { hostLoss: { risks: [] }, members: [], remarks };
    const release = { plan, packed: { notes: [] } };
    return { ...app, changes: ["new"], images: new Map(), release };
  });
  const plan = { conversion, servers: [], apps, orphans: [], allowed: [], similarProjects: [] };
  return planLines(planReport({} as never, plan as never, { isDryRun: false, prunes: false }));
}

for (const [name, example] of Object.entries({ workflows: WORKFLOWS, content: CONTENT })) {
  Deno.test(`the first deploy of the ${name} project has at most ${MOST_NOTES} notes`, () => {
    for (const options of [undefined, { web: { domain: "a.example" } }]) {
      for (const hasUserPool of [true, false]) {
        const lines = firstPlanOf({ ...example, options }, hasUserPool);
        const notes = lines.filter((line) => /^(Note|Warning):/.test(line));
        assert(notes.length <= MOST_NOTES, notes.join("\n"));
        assertMatch(notes.join("\n"), options ? /web: Without a healthcheck/ : /web .*is private/);
        assertEquals(/as one user/.test(notes.join()), !hasUserPool);
        assertMatch(lines.join("\n"), /^New volumes on ada: shop-db\/.*shop-web\//m);
      }
    }
  });
}
