/** Tests the overview of `muster status` on fabricated reports. */
import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { readMemberMetrics } from "../../../../lib/base/wire/mod.ts";
import { OVERVIEW_LINES } from "../../../../lib/cli/limits.ts";
import { overviewLines } from "../../../../lib/cli/commands/status/mod.ts";
import { DEPLOYS_TAG } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { assess, NO_MEMORY, type Snapshot } from "../../../../lib/monitoring/health/mod.ts";

const NOW = 1e12;
const GIB = 2 ** 30;
const HOSTS = ["ada", "bob", "eve"];

function app(name: string, fields: object = {}): object {
  const placement = [{ program: "web", mode: "replicas", wanted: 3, missing: 0 }];
  const lists = { releases: [], members: [], risks: [], privatePorts: [], sites: [], notes: [] };
  return { name, live: 4, ...lists, placement, ...fields };
}

const COPIES = HOSTS.map((name) => ({
  member: { name },
  role: name === "bob" ? "primary" : "standby",
  isReady: true,
  canTakeOver: name !== "bob",
  lagBytes: 0,
}));
const DATABASE = app("db", {
  releases: [{ number: 4, kind: "postgres" }],
  privatePorts: [{ program: "db/postgres", port: 5432 }],
  volumes: [{ name: "data", copies: [], replication: { wanted: 3, copies: COPIES, warnings: [] } }],
});
const ON_ONE_HOST = [{ program: "web", mode: "volume", wanted: 1, missing: 0 }];
const WIKI = app("wiki", {
  placement: ON_ONE_HOST,
  volumes: [{ copies: [], standby: { member: { name: "eve" }, state: "ready", isInSync: true } }],
});
const BLOG = app("blog", {
  placement: ON_ONE_HOST,
  risks: [{ member: { name: "ada" }, effect: "stops" }],
});

/** How a cluster differs from a healthy one. */
interface Scenario {
  readonly hosts?: string[];
  readonly dead?: string;
  /** The hosts that need a reboot; `null` if they cannot tell. */
  readonly updated?: string[] | null;
  /** Further metrics of every host. */
  readonly metrics?: unknown[];
  readonly apps?: object[];
  readonly snapshot?: Partial<Record<keyof Snapshot, unknown>>;
  readonly columns?: number;
}

function overview(scenario: Scenario): string[] {
  const { hosts = HOSTS, dead, updated = [], apps = [app("shop")], columns = 80 } = scenario;
  const tags = { [DEPLOYS_TAG]: "true" };
  const listed = hosts.map((name) => (
    { id: name, name, tags, state: name === dead ? "dead" : "alive" }
  ));
  const members = hosts.filter((name) => name !== dead).map((name) => {
    const metrics = [
      ["muster_build_info", 1, { version: "0.9.0" }],
      ["muster_disk_size_bytes", 80 * GIB],
      ["muster_disk_free_bytes", 60 * GIB],
      ["muster_host_memory_bytes", 4 * GIB],
      ["muster_host_memory_available_bytes", 2 * GIB],
      ...updated ? [["muster_host_reboot_required", Number(updated.includes(name))]] : [],
      ...scenario.metrics ?? [],
    ];
    const samples = Map.groupBy(readMemberMetrics({ metrics }).samples, ({ name }) => name);
    return { id: name, name, samples };
  });
  const backups = { now: NOW, settings: {}, completeAt: NOW - 720_000, volumes: [], faults: [] };
  const snapshot = {
    time: NOW,
    view: { master: hosts[0], members: listed },
    stateSince: new Map(),
    masterSince: 0,
    status: { security: {} },
    members,
    silent: new Map(),
    apps: { value: { apps } },
    backups: { value: backups },
    channels: { value: { channels: [{ name: "team" }], silences: [] } },
    memory: NO_MEMORY,
    ...scenario.snapshot,
  } as unknown as Snapshot;
  const paint = Object.assign((_: unknown, text: string) => text, { columns });
  return overviewLines(snapshot, assess(snapshot), paint, OVERVIEW_LINES);
}

const TYPICAL: Scenario = { apps: [BLOG, DATABASE, app("shop"), WIKI], updated: ["bob", "eve"] };

Deno.test("a typical cluster's overview is the one in the manual, and fits any width", () => {
  const page = Deno.readTextFileSync(
    new URL("../../../../docs/reference/status.md", import.meta.url),
  );
  assertEquals(overview(TYPICAL).join("\n"), /```text\n(.*?)\n```/s.exec(page)?.[1]);
  for (const columns of [40, 60]) {
    const lines = overview({ ...TYPICAL, dead: "eve", columns });
    assertEquals(lines.filter(({ length }) => length > columns), []);
  }
});

Deno.test("everything is all right only if all was checked, and nothing is unusual", () => {
  const forbidden = { error: "forbidden" };
  const stopped = app("shop", { placement: [{ wanted: 0, missing: 0 }] });
  const noted = app("shop", { notes: ["Set KEY"] });
  const keeping = (id: string) => {
    const previousCopies = [{ id, member: { name: "ada" }, directory: "/old" }];
    const standby = {
      member: { name: "eve" },
      state: "ready",
      failover: { at: NOW, from: "ada", to: "bob", lostSince: NOW },
    };
    return app("shop", {
      volumes: [{ app: "shop", name: "db", copies: [], standby, previousCopies }],
    });
  };
  const cases: (Scenario & { shows: RegExp })[] = [
    { updated: HOSTS, shows: /^Everything is all right\n.*: muster machine reboot$/s },
    {
      metrics: [["muster_host_restart_required", 1]],
      updated: ["bob"],
      shows: /^ada .*needs a restart$.*bob needs a reboot.*updated libraries.*reboot ada eve$/ms,
    },
    {
      metrics: [["muster_http_proxy_runtime_outdated", 1, { version: "2.9.4" }]],
      shows: /proxy of ada can crash on Deno 2\.9\.4.*2\.9\.5/s,
    },
    { updated: null, shows: /^bob .* kernel not checked$/m },
    { snapshot: { status: {}, backups: {}, channels: {} }, shows: /^Everything.*Backups +off/s },
    { snapshot: { apps: forbidden }, shows: /^There is 1 problem.*Cannot check applications/s },
    { snapshot: { backups: forbidden }, shows: /^There is 1 problem.*Backups +unknown/s },
    { snapshot: { channels: forbidden }, shows: /^No problems found, but.*Alerts +unknown/s },
    { snapshot: { masterSince: NOW }, shows: /^No problems so far.*shop +unchecked/s },
    { snapshot: { status: { notes: ["No space"] } }, shows: /^There is 1 warning.*No space/s },
    { apps: [noted], shows: /^No problems, but there is advice.*shop: Set KEY$/s },
    {
      apps: [keeping("20010910T000000Z")],
      shows: /^No problems, but there is advice.*may have writes/s,
    },
    {
      apps: [keeping("20010101T000000Z-crash")],
      shows: /^No problems, but there is advice.*a\scrash/s,
    },
    { apps: [stopped], shows: /^No problems, but shop is stopped/ },
  ];
  for (const { shows, ...scenario } of cases) assertMatch(overview(scenario).join("\n"), shows);
});

Deno.test("the overview shows silences until they end", () => {
  const shown = (silences: object[]) =>
    overview({ snapshot: { channels: { value: { channels: [{ name: "team" }], silences } } } })
      .join("\n");
  const until = NOW + 600_000;
  assertMatch(shown([{ subject: null, until }]), /^Alerts +silenced +for another 10m/m);
  assertMatch(shown([{ subject: "ada", until }]), /^Alerts +on +to team; silenced for ada$/m);
  assertMatch(shown([{ subject: null, until: NOW }]), /^Alerts +on +to team$/m);
});

Deno.test("the overview does not warn that a host may fail when it is down already", () => {
  const risks = ["eve", "ada", "bob"].map((name) => (
    { member: { id: name, name }, effect: "stops" }
  ));
  const text = overview({ dead: "ada", apps: [app("shop", { risks })] }).join("\n");
  assertStringIncludes(text, "stops if one of bob, eve fails");
});

Deno.test("an expiring certificate leads to the counters, not to another overview", () => {
  const samples = new Map([["muster_certificate_expiry_timestamp_seconds", [{ value: 1 }]]]);
  const text = overview({ snapshot: { members: [{ id: "ada", name: "ada", samples }] } }).join(
    "\n",
  );
  assertStringIncludes(text, "Next: muster status --clusterip ada --verbose");
});

Deno.test("a large cluster's overview fits a screen, and starts with the rows that are bad", () => {
  const names = (prefix: string) => Array.from({ length: 50 }, (_, index) => prefix + index);
  const broken = app("zoo", { placement: [{ program: "web", wanted: 1, missing: 1 }] });
  const apps = [...names("app").map((name) => app(name)), broken];
  const lines = overview({ hosts: names("host"), dead: "host49", apps });
  const text = lines.join("\n");
  assert(lines.length <= OVERVIEW_LINES, text);
  assertMatch(text, /^Critical: there is 1 problem\n\nNeeds attention:\n {2}host49 is down/);
  assertMatch(text, /^HOST.*\nhost49 +down.*\n(.+\n)*\d+ more hosts, all ok: muster members$/m);
  assertMatch(text, /^APPLICATION.*\nzoo +failing +0 of 1/m);
});

Deno.test("a failover's many effects are folded under their cause, so that it fits a screen", () => {
  const copies = COPIES.map((copy) => (
    { ...copy, role: copy.role === "primary" ? "away" : "standby", isReady: false }
  ));
  const replication = { wanted: 3, copies, warnings: ["there is no primary ".repeat(8)] };
  const volume = { app: "db", name: "data", copies: [], replication, problem: "wait ".repeat(40) };
  const placement = [{ program: "postgres", mode: "copies", wanted: 3, missing: 3 }];
  const client = {
    privatePorts: [{ program: "db/postgres", port: 5432 }],
    members: [{ name: "bob", programs: ["web"] }],
    placement: [{ program: "web", mode: "replicas", wanted: 3, missing: 1 }],
  };
  const apps = [
    { ...DATABASE, placement, volumes: [volume] },
    app("blog", client),
    app("shop", client),
  ];
  const lines = overview({ dead: "bob", apps });
  const text = lines.join("\n");
  assert(lines.length <= OVERVIEW_LINES, text);
  assertMatch(text, /^Critical: there is 1 problem\n\nNeeds attention:\n {2}bob is down/);
  assertMatch(text, /^ {4}- The volume db\/data has no primary/m);
  assertMatch(text, /^ {4}and \d more, in blog, db, shop: muster status --verbose$/m);
});

Deno.test("names and notes in the overview cannot control the terminal or a shell", () => {
  const name = "a\x1b[2J;b";
  const text = overview({
    hosts: [name, "bob"],
    updated: [name],
    apps: [{ ...BLOG, name, notes: [name] }],
    snapshot: { channels: { value: { channels: [{ name }], silences: [] } } },
  }).join("\n");
  assert(!text.includes("\x1b"), text);
  assertStringIncludes(text, "muster machine reboot 'a");
});

Deno.test("the overview of a first host has no problem, and says once what three would add", () => {
  const alone = { awaitsHosts: true, risks: [{ member: { name: "ada" }, effect: "stops" }] };
  const copies = [{ member: { name: "ada" }, role: "primary", isReady: true }];
  const replication = { wanted: 3, awaitsHosts: true, copies, warnings: [] };
  const standby = { member: null, state: "unplaced", awaitsHosts: true };
  const apps = [
    { ...DATABASE, ...alone, volumes: [{ name: "data", copies: [], replication }] },
    { ...WIKI, ...alone, volumes: [{ copies: [], standby }] },
  ];
  const text = overview({ hosts: ["ada"], apps }).join("\n");
  assertMatch(text, /^Everything is all right$.*^wiki +ok +1 of 1 +4$.*^db +ok +ada +1 of 1 /ms);
  assertEquals(text.match(/fails|machine add/g), ["machine add"]);
});
