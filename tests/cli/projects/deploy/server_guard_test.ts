/** Edits that would part a project from the data in its server. */
import { assertEquals, assertMatch } from "@std/assert";
import { findHazards } from "../../../../lib/cli/projects/deploy/data_guard.ts";
import { findOutages } from "../../../../lib/cli/projects/deploy/outage_guard.ts";
import {
  findServerHazards,
  withoutReplicated,
} from "../../../../lib/cli/projects/deploy/server_guard.ts";
import type { ProjectApp } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { convert, type Example, volume } from "../convert/examples.ts";

const PATH = "/var/lib/postgresql/data";
const DB = {
  image: "postgres:17",
  environment: { POSTGRES_PASSWORD: "x" },
  volumes: [volume("data", PATH)],
};
const ON = { replicated: true };
const OLD = {
  name: "shop-db",
  isDeployed: false,
  volumes: [{ name: "data", path: PATH, isDeclared: false }],
};
const REPLACED = { ...OLD, redirect: { program: "shop-db/db", server: "pg-shop-db", since: 1 } };
const SERVER = {
  name: "pg-shop-db",
  isDeployed: true,
  volumes: [{ name: "data", path: "data", isDeclared: true }],
};

/** The hazards of both guards. Those that no flag lifts start with `!`. */
function hazardsOf(example: Example, existing: ProjectApp[] = [SERVER, REPLACED]): string {
  const conversion = convert(example);
  return [
    ...findServerHazards(conversion, existing),
    ...findHazards(...withoutReplicated(conversion.applications, existing)),
  ].map(({ canBeAllowed, effect, remedy }) => `${canBeAllowed ? "" : "!"}${effect}. ${remedy}`)
    .join("\n");
}

Deno.test("the volumes of a server and of the service that it replaced are not abandoned", () => {
  const services = { db: { ...DB, volumes: [] }, files: { volumes: [volume("data", "/files")] } };
  assertEquals(hazardsOf({ services, options: { db: ON } }), "");
  assertEquals(hazardsOf({ services: { files: services.files } }), "");
});

Deno.test("no flag serves the old volume, or an empty server, in place of the data", () => {
  assertMatch(hazardsOf({ services: { db: DB } }), /^!its data is in pg-shop-db/);
  assertMatch(hazardsOf({ services: { db: DB }, options: { db: ON } }, [REPLACED]), /^!.*deleted/);
});

Deno.test("a renamed database does not start empty, whether or not it is replicated", () => {
  const services = { store: DB };
  assertMatch(hazardsOf({ services }), /^it would start without.*application: shop-db/);
  assertMatch(hazardsOf({ services, options: { store: ON } }), /^it would start without/);
  assertMatch(hazardsOf({ services, options: { store: ON } }, [OLD]), /application: shop-db/);
  assertEquals(hazardsOf({ services, options: { store: { ...ON, application: "shop-db" } } }), "");
});

Deno.test("a renamed database from a derived image does not start empty either", () => {
  const services = { store: { ...DB, image: "acme/sql", volumes: [] } };
  const images = { store: { env: { PG_MAJOR: "17" }, volumes: [PATH] } };
  assertMatch(hazardsOf({ services, images }), /^it would start without.*application: shop-db/);
});

Deno.test("replicated can take the place of a standby", () => {
  const appsWith = (db: object) => convert({ services: { db: DB }, options: { db } }).applications;
  const live = { release: 1, application: appsWith({ standby: true })[0]!.file };
  assertEquals(findOutages(appsWith({}), [{ ...OLD, live }]).length, 1);
  assertEquals(findOutages(appsWith(ON), [{ ...OLD, live }]), []);
});
