import { assertEquals, assertThrows } from "@std/assert";
import {
  readApplication,
  standbyOptionsOf,
  withDefaults,
} from "../../../../lib/hosting/apps/config/mod.ts";

const SHOP = { name: "shop", volumes: { db: { path: "db" } }, programs: { app: { command: "x" } } };
const DEFAULTS = { wait: false, afterMs: 30_000, maxLossMs: 300_000, pauseMs: 1_000 };

Deno.test("each form of standby has its options, and is read again unchanged", () => {
  const cases = [
    { standby: true, options: DEFAULTS },
    { standby: {}, options: DEFAULTS },
    { standby: { afterMs: 20_000 }, options: { ...DEFAULTS, afterMs: 20_000 } },
  ];
  for (const { standby, options } of cases) {
    const application = readApplication({ ...SHOP, standby });
    assertEquals(standbyOptionsOf(application), options);
    assertEquals(readApplication(application), application);
  }
  assertEquals(readApplication({ ...SHOP, standby: false }), readApplication(SHOP));
});

Deno.test("a new release with a web program waits, unless it says no or a member is old", () => {
  const web = { app: { command: "x", http: { port: 8080 } } };
  const site = { ...SHOP.programs, site: { static: "public", http: { port: 8080 } } };
  const cases = [
    { programs: web, standby: true, stored: { wait: true } },
    { programs: web, standby: { pauseMs: 500 }, stored: { wait: true, pauseMs: 500 } },
    { programs: web, standby: { wait: false }, stored: { wait: false } },
    { programs: web, standby: false, stored: undefined },
    { programs: web, standby: true, isUpgraded: false, stored: true },
    { programs: SHOP.programs, standby: true, stored: true },
    { programs: site, standby: true, stored: true },
  ];
  for (const { isUpgraded, stored, ...fields } of cases) {
    const release = withDefaults(readApplication({ ...SHOP, ...fields }), isUpgraded);
    assertEquals<unknown>(release.standby, stored);
  }
});

Deno.test("a standby needs valid options, and a volume that it can copy", () => {
  const primary = {
    app: {
      command: "x",
      etcd: true,
      tcp: {
        port: 15432,
        primary: "http://127.0.0.1:$API_PORT/primary",
        each: { PORT: 15440, API_PORT: 15450 },
      },
    },
  };
  const cases = [
    { standby: "yes", error: "true, false, or an object" },
    { standby: [], error: "true, false, or an object" },
    { standby: { afterMs: 19_999 }, error: "standby.afterMs" },
    { standby: { maxLossMs: 29_999 }, error: "standby.maxLossMs" },
    { standby: { pauseMs: 10_001 }, error: "standby.pauseMs" },
    { standby: { wait: "yes" }, error: "standby.wait" },
    { standby: { wait: true }, error: 'needs a program with "http"' },
    { standby: { after: 30_000 }, error: "afterMs" },
    { volumes: {}, error: "needs one in" },
    { volumes: { db: { path: "db", perMember: true } }, error: "needs one in" },
    { volumes: { db: { path: "db", source: "/mnt/db" } }, error: "needs one in" },
    { volumes: { db: { path: "db", copies: 3 } }, programs: primary, error: "cannot be combined" },
    {
      volumes: { db: { path: "db", copies: 3 }, files: { path: "files" } },
      programs: primary,
      error: "any other volume",
    },
  ];
  for (const { error, ...fields } of cases) {
    assertThrows(() => readApplication({ ...SHOP, standby: true, ...fields }), TypeError, error);
  }
});
