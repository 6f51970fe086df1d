import { assertEquals, assertThrows } from "@std/assert";
import {
  type Application,
  programsOf,
  readApplication,
} from "../../../../../lib/hosting/apps/config/mod.ts";
import {
  checkPorts,
  usedPorts,
} from "../../../../../lib/hosting/apps/master/checks/port_owners.ts";
import type { AppRecord } from "../../../../../lib/hosting/apps/records.ts";
import { ClusterError } from "../../../../../lib/base/core/mod.ts";

function fileOf(name: string, program: object = {}, top: object = {}): Application {
  return readApplication({ name, programs: { main: { command: "x", ...program } }, ...top });
}

/** With `next`, a rollout to it is in progress; with `null`, an undeploy. */
function recordOf(live: Application, next?: Application | null): AppRecord {
  return {
    name: live.name,
    live: { release: 1 },
    releases: [{ number: 1, application: live }, { number: 2, application: next }],
    rollouts: next === undefined ? [] : [{ endedAt: null, to: next && { release: 2 } }],
  } as unknown as AppRecord;
}

const tcp = { port: 15432 };
const [db, moved] = [fileOf("db", { tcp }), fileOf("db", { tcp: { port: 80 } })];
const shop = fileOf("shop", {}, { uses: ["db/main"] });

Deno.test("a private port has one owner, and stays while it is used", () => {
  const used = [recordOf(db), recordOf(shop)];
  const site = fileOf("blog", { http: { port: 443, hosts: ["a.example.com"], tls: "auto" } });
  const cases: [Application | undefined, AppRecord[], refusal?: string][] = [
    [db, used],
    [shop, [recordOf(db, db)]],
    [undefined, [recordOf(db)]],
    [undefined, used, "used by shop"],
    [moved, used, "used by shop"],
    [fileOf("db"), [recordOf(db), recordOf(fileOf("shop"), shop)], "used by shop"],
    [moved, [recordOf(db), recordOf(shop, null)], "used by shop"],
    [fileOf("blog", { tcp }), [recordOf(moved, db)], "the private port of db/main"],
    [fileOf("blog", { http: tcp }), used, "the private port of db/main"],
    [moved, [recordOf(site)], "the HTTP port of blog/main"],
    [fileOf("blog", { http: { port: 62_000 } }), [], "is for workers"],
    [shop, [], "deploy db first"],
    [shop, [recordOf(fileOf("db"), db)], "no such program"],
    [shop, [recordOf(db, null)], "is removing"],
    [shop, [recordOf(db, moved)], "is removing"],
  ];
  for (const [file, records, refusal] of cases) {
    const apps = new Map(records.map((record) => [record.name, record]));
    const check = () => checkPorts(file?.name ?? "db", file, apps);
    if (refusal === undefined) check();
    else assertThrows(check, ClusterError, refusal);
  }
  const apps = new Map(used.map((record) => [record.name, record]));
  const rivalsOf = (file: Application) =>
    assertThrows(() => checkPorts(file.name, file, apps), ClusterError).details;
  assertEquals(rivalsOf(moved), { rivals: ["shop"] });
  assertEquals(rivalsOf(fileOf("blog", { tcp })), { rivals: ["db"] });
  const told = usedPorts(recordOf(fileOf("shop"), shop), new Map([["db", recordOf(db)]]));
  assertEquals(told, { usedPorts: [{ program: "db/main", ...tcp }] });
});

Deno.test("a program with tcp is a daemon, which with a volume stops first", () => {
  const volumes = { data: { path: "data" } };
  const { replace, supervision } = programsOf(fileOf("db", { tcp }, { volumes }))[0]!.plan;
  assertEquals([replace, supervision.protocol], ["stop-first", "none"]);
  const server = { command: "x", tcp };
  const refusals: [object, object, string][] = [
    [{ tcp, http: { port: 80 } }, {}, 'use "tcp" or "http"'],
    [{ tcp, protocol: "plain" }, {}, "is a daemon"],
    [{ tcp: { port: 0 } }, {}, "from 1 to 65535"],
    [{}, { programs: { a: server, b: server } }, "db/a has that port"],
    [{ tcp }, { uses: ["db/main"] }, "its own ports"],
    [{}, { uses: ["postgres"] }, "db/postgres"],
  ];
  for (const [program, top, text] of refusals) {
    assertThrows(() => fileOf("db", program, top), TypeError, text);
  }
});
