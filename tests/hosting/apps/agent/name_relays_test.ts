/** Tests the rules for `names`, and how a member assigns ports to their relays. */
import { assert, assertEquals, assertNotEquals, assertRejects, assertThrows } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import { NameRelays } from "../../../../lib/hosting/apps/agent/name_relays.ts";
import {
  type Application,
  programsOf,
  readApplication,
} from "../../../../lib/hosting/apps/config/mod.ts";
import {
  FIRST_NAME_PORT,
  FIRST_NAME_RELAY_PORT,
  NAME_PORT_RANGE,
} from "../../../../lib/hosting/apps/limits.ts";
import { claimsOf } from "../../../../lib/hosting/apps/master/checks/claims.ts";
import { directoryOf } from "../../../../lib/hosting/apps/peers/mod.ts";
import type { Relay, RelayHold } from "../../../../lib/hosting/web/mod.ts";
import { leaving } from "../../../../lib/hosting/workers/switching/mod.ts";

const db = { program: "db/main", ports: [5432] };

function fileWith(fields: object = {}): Application {
  const file = { name: "web", project: "shop", image: "web", programs: { main: {} } };
  return readApplication(JSON.parse(JSON.stringify({ ...file, names: { db }, ...fields })));
}

/** Relays without a proxy. `bind` returns the problem of a hold, if it has one. */
function relaysWith(bind: (relays: readonly Relay[]) => string | void = () => {}): NameRelays {
  return new NameRelays(
    new SeededRandom(1),
    (relays) => Promise.resolve({ problem: bind(relays), [Symbol.dispose]() {} } as RelayHold),
  );
}

function portOf(relays: NameRelays, application: Application): number {
  return relays.hostsOf(application, undefined, new Set())[0]!.ports[0]!.relay;
}

Deno.test("a mistake in names is refused with its reason", () => {
  const many = { program: "a/b", ports: Array.from({ length: 256 }, (_, at) => at + 1) };
  const cases = [
    { fields: { project: undefined }, says: 'needs "project"' },
    { fields: { image: undefined, programs: { a: { command: "a" } } }, says: 'only with "image"' },
    { fields: { names: { "a b": db } }, says: "host name" },
    { fields: { names: { "db\n": db } }, says: "host name" },
    { fields: { names: { "10.0.0.1": db } }, says: "no IP address" },
    { fields: { names: { LocalHost: db } }, says: "ignore case" },
    { fields: { names: { db, DB: { program: "a/b" } } }, says: "already leads to db/main" },
    { fields: { names: { db: { program: "db" } } }, says: "with its application" },
    { fields: { names: { db: { ...db, ports: [0] } } }, says: "names.db.ports" },
    { fields: { names: { me: { program: "web/mian" } } }, says: "no such program" },
    { fields: { names: { db, many } }, says: "257 ports" },
  ];
  for (const { fields, says } of cases) assertThrows(() => fileWith(fields), TypeError, says);
  assertEquals(readApplication(fileWith()), fileWith());
});

Deno.test("a grant covers each port that a name leads to, under any name", () => {
  const claims = (names: object) => [...claimsOf(fileWith({ names }), [])];
  assertEquals(claims({ db }), claims({ postgres: db, alias: db }));
  assertNotEquals(claims({ db }), claims({ db: { ...db, ports: [5433] } }));
});

Deno.test("a --join machine may use a named program only within the project", () => {
  const records = [
    fileWith({ name: "db", programs: { main: { tcp: { port: 15_432 } } } }),
    fileWith(),
    fileWith({ name: "blog", project: "blog" }),
    fileWith({ name: "portless", names: { db: { program: db.program } } }),
  ].map((application) => ({
    name: application.name,
    project: application.project,
    live: { release: 1 },
    releases: [{ number: 1, application }],
    rollouts: [],
    approved: [{ id: application.name }],
  }));
  const hosts = records.map(({ name }) => ({ id: name, name, mayVote: false }));
  assertEquals(directoryOf("db", records as never, () => hosts)?.programs[0]?.users, ["db", "web"]);
});

Deno.test("a route keeps its port while it is held, and no other route gets it", async () => {
  const relays = relaysWith();
  const first = await relays.hold(fileWith(), []);
  const port = portOf(relays, fileWith());
  using _second = await relays.hold(fileWith({ name: "jobs" }), []);
  first[Symbol.dispose]();
  first[Symbol.dispose]();
  // With few ports left, the other projects go round the range several times.
  const all = Array.from(
    { length: NAME_PORT_RANGE },
    (_, at) => ({ port: FIRST_NAME_RELAY_PORT + at }),
  );
  relays.reserve(all.filter((each) => (each.port - port) % 200 !== 0));
  for (let at = 0; at < 50; at++) {
    const other = { ...fileWith(), project: `other${at}` };
    using _ = await relays.hold(other, []);
    const distance = portOf(relays, other) - port;
    assert(distance !== 0 && distance % 200 === 0);
  }
  assertEquals(portOf(relays, fileWith()), port);
  const fixed = [{ host: "127.0.0.1", port, program: "kv/main" }];
  await assertRejects(() => relays.hold(fileWith(), fixed), Error, 'uses it for "names"');
  relays.reserve(all);
  await assertRejects(() => relays.hold(fileWith({ project: "last" }), []), Error, "is free");
});

Deno.test("a new port that the proxy cannot bind is replaced", async () => {
  let lost: number | undefined;
  const relays = relaysWith(([relay]) => {
    lost ??= relay!.port;
    relays.reserve([{ port: lost }]);
    return relay!.port === lost ? "the port is in use" : undefined;
  });
  using hold = await relays.hold(fileWith(), []);
  assertEquals(hold.problem, undefined);
  assertNotEquals(portOf(relays, fileWith()), lost);
});

Deno.test("a worker's own names need no relay, and the others avoid its ports", async () => {
  const application = fileWith({ names: { db, web: { program: "web/main", ports: [80] } } });
  const relays = relaysWith();
  using _ = await relays.hold(application, []);
  const [other, own] = relays.hostsOf(application, "web/main", new Set([FIRST_NAME_PORT]));
  assertEquals(other?.ports[0]?.inside, FIRST_NAME_PORT + 1);
  assertEquals(own, { names: ["web"], isOwn: true, ports: [] });
});

Deno.test("a server with a volume stops before the data stores that it names", () => {
  const main = { ports: [80], healthcheck: "true" };
  const [program, unchecked] = programsOf(fileWith({ programs: { main, other: { ports: [80] } } }));
  const servers = [
    { name: "jobs", namedPrograms: ["jobs", "api", "db", "cache"], replace: "stop-first" },
    { name: "api", namedPrograms: ["jobs", "api", "db", "cache"] },
    { name: "db", namedPrograms: ["db"], replace: "stop-first" },
    { name: "cache", supervision: unchecked!.plan.supervision },
  ] as const;
  const versions = servers.map((own) => ({ plan: { ...program!.plan, ...own }, idle: undefined }));
  const stages = leaving(versions).stages
    .map((stage) => stage.flatMap((task) => "version" in task ? task.version.plan.name : []));
  assertEquals(stages, [[], ["api", "jobs"], ["cache", "db"], []]);
});
