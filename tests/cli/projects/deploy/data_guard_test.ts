import { assertEquals, assertMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import type { WantedApp } from "../../../../lib/cli/projects/deploy/changed_settings.ts";
import { findHazards, volumesOf } from "../../../../lib/cli/projects/deploy/data_guard.ts";
import { findOutages } from "../../../../lib/cli/projects/deploy/outage_guard.ts";
import type {
  ImageConfig,
  ProjectApp,
  ReleaseImage,
} from "../../../../lib/hosting/apps/protocol/mod.ts";
import { convert, valueAt } from "../convert/examples.ts";
import { redisExample } from "../convert/redis_examples.ts";

const [REDIS] = convert(redisExample({})).applications;
const WITH_STANDBY = valueAt(REDIS?.file, "programs.cache") as JsonObject;

/** How an application differs from a database `db` with the volume `data` at `/pg`. */
interface Edit {
  readonly services?: string[];
  readonly name?: string;
  readonly volumes?: Record<string, string>;
  readonly fields?: JsonObject;
  readonly program?: JsonObject;
  readonly source?: string;
  readonly config?: Partial<ImageConfig>;
  readonly secrets?: Record<string, string>;
  readonly changedSecrets?: string[];
}

function wanted(edit: Edit = {}): WantedApp {
  const { services = ["db"], volumes = { data: "/pg" }, source = "localhost:5000/pg:17" } = edit;
  const config = {
    cmd: [],
    env: { PGDATA: "/pg" },
    volumes: ["/pg"],
    ports: [5432],
    ...edit.config,
  };
  return {
    name: edit.name ?? `shop-${services[0]}`,
    services,
    file: {
      image: source,
      volumes: Object.fromEntries(Object.entries(volumes).map(([name, path]) => [name, { path }])),
      programs: Object.fromEntries(services.map((name) => [name, edit.program ?? {}])),
      ...edit.fields,
    },
    image: { source, config: config as ImageConfig },
    secrets: edit.secrets ?? {},
    changedSecrets: edit.changedSecrets ?? [],
  };
}

function live(edit: Edit = {}): ProjectApp {
  const { name, file, image } = wanted(edit);
  const volumes = volumesOf(file).map((volume) => ({ ...volume, isDeclared: true }));
  return {
    name,
    isDeployed: true,
    volumes,
    live: { release: 1, application: file, image: image as ReleaseImage },
  };
}

const KEPT = [{ name: "data", path: "/pg", isDeclared: false }];
const UNDEPLOYED: ProjectApp = { name: "shop-db", isDeployed: false, volumes: KEPT };
const SECRET_PATH: Edit = { fields: { secrets: ["PGDATA"] }, secrets: { PGDATA: "/pg/hunter2" } };
const CACHE: Edit = { services: ["cache"], volumes: { dump: "/kv" }, source: "localhost:5000/kv" };

const PASSWORD: Edit = {
  fields: { secrets: ["POSTGRES_PASSWORD"] },
  secrets: { POSTGRES_PASSWORD: "hunter2" },
};
const NEW_PASSWORD: Edit = { ...PASSWORD, changedSecrets: ["POSTGRES_PASSWORD"] };
const PASSWORD_FILE: Edit = {
  program: { env: { POSTGRES_PASSWORD_FILE: "/pw" }, mounts: { "/pw": { secret: "PW" } } },
  secrets: { PW: "hunter2" },
};
const PRODUCTION: Edit = {
  fields: { name: "shop-db", image: "pg", standby: true, uses: ["pg/postgres"] },
  program: {
    http: { domain: "shop.example.com" },
    ports: [{ listen: 22, port: 2222, bind: "0.0.0.0" }],
  },
};
/** A release has the file as `readApplication` has expanded it. */
const LIVE_PRODUCTION = live({
  fields: readApplication(wanted(PRODUCTION).file) as unknown as JsonObject,
});

const CASES: readonly {
  edit: string;
  before?: ProjectApp[];
  after: Edit[];
  hazard?: RegExp;
  isFinal?: true;
}[] = [
  { edit: "a first deploy", before: [], after: [{}] },
  { edit: "no change", after: [{}] },
  { edit: "a newer image", after: [{ source: "localhost:5000/pg:17.1" }] },
  { edit: "another variable", after: [{ fields: { env: { TZ: "UTC" } } }] },
  { edit: "a second volume", after: [{ volumes: { data: "/pg", logs: "/logs" } }] },
  { edit: "a second database", after: [{}, { services: ["other"] }] },
  { edit: "a service replaced with an unrelated one", after: [CACHE] },
  { edit: "a rename that keeps the application", after: [{ services: ["pg"], name: "shop-db" }] },
  { edit: "a service that joins the volume", after: [{ services: ["db", "cron"] }] },
  {
    edit: "another volume for a service that has been sharing one",
    before: [live({ services: ["db", "cron"] })],
    after: [{
      services: ["db", "cron"],
      volumes: { data: "/pg", "cron-data": "/pg" },
      fields: { programs: { db: { volumes: ["data:/pg"] }, cron: { volumes: ["cron-data:/pg"] } } },
    }],
    hazard: /cron would no longer have data at \/pg/,
  },
  { edit: "a deploy after an undeploy", before: [UNDEPLOYED], after: [{}] },
  {
    edit: "a deploy after a restore",
    before: [{ ...UNDEPLOYED, volumes: [{ ...KEPT[0]!, path: "" }] }],
    after: [{}],
  },
  {
    edit: "a volume that was dropped earlier",
    before: [{ ...live({ volumes: {} }), volumes: KEPT }],
    after: [{ volumes: {} }],
  },
  { edit: "PGDATA set to its default", after: [{ fields: { env: { PGDATA: "/pg/" } } }] },
  { edit: "the same secret PGDATA", before: [live(SECRET_PATH)], after: [SECRET_PATH] },
  {
    edit: "PGDATA moved to a variable",
    after: [{ ...SECRET_PATH, secrets: { PGDATA: "/pg" }, changedSecrets: ["PGDATA"] }],
  },
  {
    edit: "a renamed service",
    after: [{ services: ["pg"] }],
    hazard: /shop-db\/data is left behind.*\{ pg: \{ application: shop-db \} \}$/,
  },
  {
    edit: "a service renamed while undeployed",
    before: [UNDEPLOYED],
    after: [{ services: ["pg"] }],
    hazard: /left behind/,
  },
  {
    edit: "a renamed volume",
    after: [{ volumes: { pg: "/pg" } }],
    hazard: /volumes: \{ \/pg: \{ name: data \} \}/,
    isFinal: true,
  },
  {
    edit: "a renamed service and volume",
    after: [{ services: ["pg"], volumes: { pg: "/pg" }, source: "localhost/fork" }],
    hazard: /keep the volume data at \/pg/,
  },
  {
    edit: "a renamed service, volume and path",
    after: [{ services: ["pg"], volumes: { pg: "/x" }, source: "localhost:5000/pg:18" }],
    hazard: /left behind/,
  },
  {
    edit: "a volume given to a running service",
    before: [live(), live({ ...CACHE, volumes: {} })],
    after: [{ ...CACHE, volumes: { data: "/kv" } }],
    hazard: /left behind/,
  },
  {
    edit: "a renamed volume at another path",
    after: [{ volumes: { pg: "/x" } }],
    hazard: /no longer be at \/pg/,
  },
  { edit: "another path", after: [{ volumes: { data: "/x" } }], hazard: /from \/pg to \/x/ },
  { edit: "a removed volume", after: [{ volumes: {} }], hazard: /no longer be at \/pg/ },
  {
    edit: "a volume removed while undeployed",
    before: [UNDEPLOYED],
    after: [{ volumes: {} }],
    hazard: /no longer/,
  },
  {
    edit: "a mount in place of a volume",
    after: [{ volumes: {}, program: { mounts: { "/pg": "pg" } } }],
    hazard: /no longer/,
  },
  {
    edit: "a service that stops sharing a volume",
    before: [live({ services: ["db", "cron"] })],
    after: [{}, { services: ["cron"], volumes: {} }],
    hazard: /leave shop-db/,
  },
  {
    edit: "another PGDATA",
    after: [{ program: { env: { PGDATA: "/pg/hunter2" } } }],
    hazard: /^PGDATA/,
  },
  {
    edit: "another secret PGDATA",
    before: [live(SECRET_PATH)],
    after: [{ ...SECRET_PATH, changedSecrets: ["PGDATA"] }],
    hazard: /^PGDATA/,
  },
  {
    edit: "an image with another PGDATA, after a rename",
    after: [{ services: ["pg"], name: "shop-db", config: { env: { PGDATA: "/pg/18" } } }],
    hazard: /^PGDATA/,
  },
  {
    edit: "another --datadir",
    after: [{ program: { command: ["--datadir", "/pg/hunter2"] } }],
    hazard: /^--datadir/,
  },
  {
    edit: "an image with another VOLUME, which the file never named",
    after: [{ volumes: { x: "/x" }, config: { volumes: ["/x"] } }],
    hazard: /Keep the earlier image/,
  },
  {
    edit: "an image with another VOLUME",
    after: [{ volumes: { data: "/pg", x: "/x" }, config: { volumes: ["/x"] } }],
    hazard: /data in \/x, not in \/pg/,
  },
  {
    edit: "a rename to a service whose first deploy has failed",
    before: [live(), { ...UNDEPLOYED, name: "shop-pg" }],
    after: [{ services: ["pg"] }],
    hazard: /shop-db\/data is left behind/,
  },
  {
    edit: "a working directory that leaves the volume",
    before: [live({ config: { workingDir: "/pg" } })],
    after: [{ program: { cwd: "/tmp" } }],
    hazard: /^working_dir/,
  },
  { edit: "a working directory elsewhere", after: [{ program: { cwd: "/tmp" } }] },
  {
    edit: "--appendonly for an existing Redis",
    after: [{ program: { command: ["--appendonly", "yes"] } }],
    hazard: /^--appendonly.*CONFIG SET appendonly yes/,
  },
  { edit: "a standby for an existing Redis", after: [{ program: WITH_STANDBY }] },
  {
    edit: "a Redis with a standby that takes over its append-only file",
    before: [live({ program: WITH_STANDBY })],
    after: [{ program: { command: ["--appendonly", "yes"] } }],
  },
  {
    edit: "another snapshot for a Redis with a standby",
    before: [live({ program: WITH_STANDBY })],
    after: [{ program: { command: ["--dbfilename", "own.rdb"] } }],
    hazard: /^--dbfilename/,
  },
  { edit: "another DB_PATH", after: [{ fields: { env: { DB_PATH: "/x" } } }], hazard: /^DB_PATH/ },
  {
    edit: "another SQLite file",
    before: [live({ fields: { env: { URL: "file:/pg/a.db" } } })],
    after: [{ fields: { env: { URL: "file:/pg/b.db" } } }],
    hazard: /^URL/,
  },
  { edit: "new x-muster options", after: [PRODUCTION] },
  { edit: "the same x-muster options", before: [LIVE_PRODUCTION], after: [PRODUCTION] },
  {
    edit: "a forgotten override file",
    before: [LIVE_PRODUCTION],
    after: [{}],
    hazard: /shop.example.com, the port 2222, its standby, its use of pg\/postgres/,
  },
  {
    edit: "the override file of another project",
    before: [LIVE_PRODUCTION],
    after: [{ ...PRODUCTION, program: { http: { domain: "staging.example.com" } } }],
    hazard: /lose the domain shop.example.com/,
  },
  {
    edit: "PostgreSQL's default user and database, written out",
    after: [{ fields: { env: { POSTGRES_USER: "postgres", POSTGRES_DB: "postgres" } } }],
  },
  {
    edit: "a user for a database that had the default",
    after: [{ fields: { env: { POSTGRES_USER: "shop", POSTGRES_DB: "shop" } } }],
    hazard: /^POSTGRES_USER, POSTGRES_DB would change/,
  },
  { edit: "the same password", before: [live(PASSWORD)], after: [PASSWORD] },
  {
    edit: "another password for a database",
    before: [live(PASSWORD)],
    after: [NEW_PASSWORD],
    hazard: /^POSTGRES_PASSWORD would change/,
  },
  {
    edit: "another password in a file",
    before: [live(PASSWORD_FILE)],
    after: [{ ...PASSWORD_FILE, changedSecrets: ["PW"] }],
    hazard: /^POSTGRES_PASSWORD_FILE would change/,
  },
  {
    edit: "another password for a client",
    before: [live(PASSWORD)],
    after: [{ ...NEW_PASSWORD, config: { ports: [80] } }],
  },
];

for (const { edit, before = [live()], after, hazard, isFinal } of CASES) {
  Deno.test(`the guards ${hazard ? "refuse" : "accept"} ${edit}`, () => {
    const found = [findHazards, findOutages].flatMap((find) => find(after.map(wanted), before));
    if (hazard === undefined) return assertEquals(found, []);
    assertEquals(found.map(({ canBeAllowed }) => canBeAllowed), [!isFinal]);
    const text = `${found[0]!.effect}. ${found[0]!.remedy}`;
    assertMatch(text, hazard);
    assertEquals(text.includes("hunter2"), false);
  });
}
