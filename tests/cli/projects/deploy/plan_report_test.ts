/** What a project's plan says about the loss of a host, given the master's forecasts. */
import { assertEquals, assertMatch, assertNotMatch } from "@std/assert";
import { planLines, planReport } from "../../../../lib/cli/projects/deploy/plan_report.ts";
import { convert, type Example, volume } from "../convert/examples.ts";

interface Forecast {
  effect?: "stops" | "pauses";
  /** The programs in its `uses`, which stop. */
  uses?: string[];
  isUnchanged?: boolean;
  isStopped?: boolean;
}

const ADVICE = {
  stops: { code: "STANDBY_MISSING", needs: [] },
  pauses: { code: "REPLICA_MISSING" },
};
const SURVEY = { databases: ["shop"], bytes: 1_000, pauseMs: 42_000, warnings: [] };
const STANDBY = { standby: true };
const UPLOADS = [volume("uploads", "/uploads")];
const SITE: Example = {
  services: {
    cache: { image: "redis:7" },
    docs: {},
    proxy: { depends_on: { web: {} } },
    web: { environment: { REDIS_HOST: "cache" }, volumes: UPLOADS },
  },
  images: { cache: { volumes: ["/data"] } },
  options: { web: STANDBY },
};

function planOf(example: Example, forecasts: Record<string, Forecast>, isDryRun = false) {
  const conversion = convert(example);
  const servers = conversion.applications.flatMap(({ server, ...app }) => {
    const canFailOver = forecasts[app.services[0]!]?.effect === "pauses";
    const service = { ...server?.service, scripts: [] };
    return server ? { ...app, service, change: "moves", survey: SURVEY, canFailOver } : [];
  });
  const apps = conversion.applications.filter(({ server }) => !server).map((app) => {
    const { name, services: programs } = app;
    const { effect, uses = [], isUnchanged, isStopped } = forecasts[programs[0]!] ?? {};
    const risks = [{ effect, programs, uses: [] }, { effect: "stops", programs: [], uses }];
    const advice = effect ? [ADVICE[effect]] : [];
    const remarks = { notes: [], warnings: [], clusterAdvice: [], appAdvice: { [name]: advice } };
    const idle = isStopped ? [`${name}/${programs[0]}`] : [];
    const plan = { hostLoss: { risks, idle }, members: [{ programs }], remarks };
    const changes = isUnchanged ? [] : ["settings"];
    const release = { plan, packed: { notes: [] } };
    return { ...app, before: { live: {}, volumes: [] }, changes, images: new Map(), release };
  });
  const plan = { conversion, servers, apps, orphans: [], allowed: [], similarProjects: [] };
  const report = planReport({} as never, plan as never, { isDryRun, prunes: false });
  const fates = Object.fromEntries(report.services.map((each) => [each.name, each.ifHostFails]));
  return { fates, text: planLines(report).join("\n") };
}

Deno.test("a service stops with what it depends on, also through others, and gets a remedy", () => {
  const { fates, text } = planOf(SITE, {
    cache: { effect: "stops", isUnchanged: true },
    docs: { effect: "pauses" },
    web: { effect: "pauses" },
  });
  assertEquals(fates, {
    cache: "stops",
    docs: "moves after a pause",
    proxy: "stops with cache",
    web: "stops with cache",
  });
  assertMatch(text, /cache: Add x-muster: \{ cache: \{ standby: true \} \}/);
  assertMatch(text, /cache: .*VOLUME.*\{cache: \{ephemeral: \[\/data\]\}\}/);
});

Deno.test("a service pauses with what it depends on, or waits for that standby", () => {
  const example = { ...SITE, options: { web: STANDBY, cache: STANDBY } };
  assertEquals(planOf(example, { cache: { effect: "pauses" }, web: { effect: "pauses" } }).fates, {
    cache: "fails over, without the writes since its last save",
    docs: "keeps running",
    proxy: "pauses with cache, web",
    web: "fails over, without the latest writes",
  });
  assertEquals(
    planOf(example, { cache: { effect: "stops" }, web: { effect: "pauses" } }).fates["web"],
    "stops with cache, until that standby is ready",
  );
});

Deno.test("a service stops with what it uses, but not with all that it has a name for", () => {
  const { fates } = planOf(SITE, { web: { uses: ["pg/main"] }, docs: { uses: ["shop-web/web"] } });
  assertEquals([fates["proxy"], fates["docs"]], ["stops with pg/main", "keeps running"]);
});

Deno.test("a database that no setting names counts as needed, and an optional one does not", () => {
  const services = { db: { image: "postgres" }, web: {} };
  const webWith = (web: Example["services"][string]) =>
    planOf({ services: { ...services, web } }, { db: { effect: "stops" } }).fates["web"];
  assertEquals(webWith({}), "stops with db");
  assertEquals(webWith({ depends_on: { db: { required: false } } }), "keeps running");
});

Deno.test("a database's client does not count as needed, though its image exposes that port", () => {
  const client = { depends_on: { db: {} } };
  const services = { db: { image: "postgres" }, dumps: client, web: client };
  const { fates } = planOf({ services, images: { dumps: { ports: [5432] } } }, {
    dumps: { effect: "stops" },
  });
  assertEquals(fates["web"], "keeps running");
});

Deno.test("the plan says which services a deploy pauses", () => {
  const services = { ...SITE.services, docs: { container_name: "manual" } };
  assertMatch(planOf({ ...SITE, services }, {}).text, /cache, docs, web: A deploy pauses it/);
  assertNotMatch(planOf({ services: { web: {} } }, {}).text, /A deploy pauses/);
});

Deno.test("PostgreSQL is advised to be replicated, and then loses no commit", () => {
  const db = {
    image: "postgres:17",
    environment: { POSTGRES_PASSWORD: "x" },
    volumes: [volume("data", "/var/lib/postgresql/data")],
  };
  const services = { db, web: { depends_on: { db: {} } } };
  const { text } = planOf({ services, options: { db: STANDBY } }, { db: { effect: "stops" } });
  assertMatch(text, /db: Add x-muster: \{ db: \{ replicated: true \} \}/);
  assertNotMatch(text, /standby: true/);
  const example = { services, options: { db: { replicated: true } } };
  assertEquals(planOf(example, { db: { effect: "pauses" } }).fates, {
    db: "fails over, and loses no commit",
    web: "pauses with db",
  });
  assertEquals(planOf(example, {}).fates, { db: "stops", web: "stops with db" });
});

Deno.test("a stopped service does not keep running, and neither does one that needs it", () => {
  const { fates } = planOf(SITE, { web: { isStopped: true } });
  assertEquals(fates["web"], "is not running");
  assertEquals(fates["proxy"], "needs web, which is not running");
});

Deno.test("a data store is not advised to run twice", () => {
  const services = { cache: { image: "redis:7" }, web: {} };
  const pauses: Forecast = { effect: "pauses" };
  const { text } = planOf({ services }, { cache: pauses, web: pauses }, true);
  assertMatch(text, /^ +web: Add deploy: \{ replicas: 2 \}/m);
  assertNotMatch(text, /cache.*replicas: 2/);
});

Deno.test("a changed client starts its new release within the pause of a move", () => {
  const db = {
    image: "postgres:17",
    environment: { POSTGRES_PASSWORD: "x" },
    volumes: [volume("data", "/var/lib/postgresql/data")],
  };
  const services = { db, docs: {}, web: { volumes: UPLOADS } };
  const example = { services, options: { db: { replicated: true }, web: STANDBY } };
  assertMatch(planOf(example, { web: { isUnchanged: true } }).text, /^.* 42s: .* pg-shop-db\n/);
  assertMatch(
    planOf(example, {}).text,
    /^.* 42s: .* pg-shop-db\. The new release of web starts when the pause ends\n/,
  );
});
