/** What `replicated` makes of a PostgreSQL service, and what it refuses. */
import fc from "fast-check";
import { assertEquals, assertNotMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import type { ConvertedServer } from "../../../../lib/cli/projects/convert/mod.ts";
import { bind, convert, type Example, local, testRows, visibleText, volume } from "./examples.ts";

const INIT = "/docker-entrypoint-initdb.d";
const DATA = volume("data", "/var/lib/postgresql/data");
const DB = { image: "postgres:17", environment: { POSTGRES_PASSWORD: "hunter2" }, volumes: [DATA] };
const WEB = { environment: { DB_HOST: "sql", DB_PORT: "5433" } };
const OFFICIAL = { env: { PG_MAJOR: "17" }, ports: [5432] };

function withDb(db: JsonObject, options: JsonObject = {}, more: Partial<Example> = {}): Example {
  const services = { db: { ...DB, ...db }, ...more.services };
  return { ...more, services, options: { db: { replicated: true, ...options } } };
}

function serverIn(example: Example): ConvertedServer {
  const { applications, findings } = convert(example);
  assertEquals(findings.filter(({ kind }) => kind === "refused"), []);
  return applications.find(({ server }) => server)!.server!;
}

function withConfig(text: string): Example {
  const command = ["postgres", "-N", "50", "-c", "config_file=/etc/pg.conf"];
  const paths = { "pg.conf": { kind: "file", text } } as const;
  return withDb({ command, volumes: [bind("pg.conf", "/etc/pg.conf")] }, {}, { paths });
}

Deno.test("no other application changes, with or without the database's image", () => {
  for (const image of ["postgres:17", "acme/sql"]) {
    const db = { image, command: ["-p", "5433"], networks: { default: { aliases: ["sql"] } } };
    const example = withDb(db, {}, { services: { web: WEB } });
    const webIn = (each: Example) =>
      convert(each).applications.find(({ name }) => /web/.test(name));
    const before = webIn({ ...example, options: {}, images: { db: OFFICIAL } });
    assertEquals(webIn({ ...example, images: { db: OFFICIAL } }), before);
    assertEquals(webIn(example), before);
    assertEquals(serverIn(example).port, 5433);
    assertNotMatch(visibleText(convert(example)), /hunter2/);
  }
});

Deno.test("the version and the extensions follow from the image", () => {
  const rows = [
    { image: "postgres:16.4-alpine3.22", major: 16, extensions: [] },
    { image: "mirror.test:5000/library/postgres:9.6", major: 9, extensions: [] },
    { image: "postgres:alpine3.22", major: undefined, extensions: [] },
    { image: "pgvector/pgvector:0.8.0-pg15-trixie", major: 15, extensions: ["vector"] },
    { image: "postgis/postgis:17-3.5", major: 17, extensions: ["postgis"] },
    { image: "acme/sql:20", major: undefined, extensions: [] },
  ];
  for (const { image, ...expected } of rows) {
    const { major, extensions } = serverIn(withDb({ image })).service;
    assertEquals({ major, extensions }, expected, image);
  }
  const latest = withDb({ image: "postgres" }, {}, { images: { db: OFFICIAL } });
  assertEquals(serverIn(latest).imageMajor, 17);
});

Deno.test("a password comes from its file, and init scripts are in the image's order", () => {
  const files = { "2.sql": "", "10.sql.gz": null, "README.md": "", "old/1.sh": "" };
  const { service, scripts } = serverIn(withDb(
    {
      environment: { POSTGRES_PASSWORD_FILE: "/run/secrets/key" },
      secrets: ["key"],
      configs: [{ source: "first", target: `${INIT}/0.sql` }],
      volumes: [bind("init", INIT)],
    },
    {},
    {
      top: { secrets: { key: { file: local("key") } }, configs: { first: { content: "SELECT" } } },
      paths: { key: { kind: "file", text: "hunter2\n" }, init: { kind: "directory", files } },
    },
  ));
  assertEquals(service.password, "hunter2");
  assertEquals(scripts, [
    { name: "0.sql", text: "SELECT" },
    { name: "10.sql.gz", path: "init/10.sql.gz" },
    { name: "2.sql", path: "init/2.sql" },
  ]);
});

Deno.test("init scripts sort as in the image's locale", () => {
  const names = ["1-a.sql", "10-b.sql", "Data.sql", "create.sql", "init-db.sql", "init.sql"];
  const files = Object.fromEntries(names.map((name) => [name, ""]));
  const orderWith = (db: JsonObject) =>
    serverIn(withDb({ ...db, volumes: [bind("init", INIT)] }, {}, {
      paths: { init: { kind: "directory", files } },
    })).scripts.map(({ name }) => name).join(" ");
  assertEquals(orderWith({}), "10-b.sql 1-a.sql create.sql Data.sql init-db.sql init.sql");
  assertEquals(orderWith({ image: "postgres:17-alpine" }), names.join(" "));
  assertEquals(orderWith({ environment: { ...DB.environment, LC_ALL: "C" } }), names.join(" "));
});

Deno.test("a move keeps the extensions that the PostGIS image creates by itself", () => {
  const { movableExtensions } = serverIn(
    withDb({ image: "postgis/postgis" }, { extensions: ["a"] }),
  );
  assertEquals(movableExtensions, ["postgis", "a", "postgis_topology", "postgis_tiger_geocoder"]);
});

Deno.test("any value of a config_file is read back, and the command overrides the file", () => {
  const values = fc.stringMatching(/^[ -[\]-~]+$/);
  const property = fc.property(values, fc.constantFrom(" = ", "=", "\t"), (value, equals) => {
    const line = `Search_Path${equals}'${value.replaceAll("'", "''")}' # why`;
    const text = `\ufeff# Tuned\r\nmax_connections = 9\r\n${line}\r\n`;
    const { settings } = serverIn(withConfig(text)).service;
    assertEquals(settings, { max_connections: "50", search_path: value });
  });
  fc.assert(property, { seed: 1, numRuns: 50 });
});

const SHELL_SCRIPT = withDb({ volumes: [DATA, bind("a.sh", `${INIT}/a.sh`)] }, {}, {
  paths: { "a.sh": { kind: "file", text: "psql" } },
});

testRows([
  {
    name: "what a server does not need is neither refused nor noted",
    ...withDb({ healthcheck: { test: ["CMD", "x"] }, ports: [{ target: 5432 }], user: "root" }, {
      standby: true,
      replicated: "true",
    }),
    noted: /^$/,
  },
  { name: "a shell init script is refused", ...SHELL_SCRIPT, refused: /a.sh is a shell script/ },
  {
    name: "a shell init script does not matter once there is data",
    ...SHELL_SCRIPT,
    programsWithData: { "shop-db": "db" },
  },
  {
    name: "clients keep their target when a replicated service is renamed",
    ...withDb({}, {}, { services: { web: {} }, programsWithData: { "shop-db": "old" } }),
    fields: { "shop-web.names.db.program": "shop-db/old" },
  },
  {
    name: "a server's name is never one that the project's deploy token covers",
    ...withDb({}, {}, { top: { name: "pg" } }),
    refused: /deploy:pg-\*.*--project/,
  },
  { name: "an entrypoint is refused", ...withDb({ entrypoint: ["sh"] }), refused: /entrypoint/ },
  {
    name: "a built database is refused",
    ...withDb({ build: { context: "." } }),
    refused: /Dockerfile/,
  },
  {
    name: "a database's port is not published",
    ...withDb({}, { publish: [5432] }),
    refused: /publish/,
  },
  { name: "an include is refused", ...withConfig("include 'a'"), refused: /pg.conf.: line 1/ },
  {
    name: "a config_file in the image is refused",
    ...withDb({ command: ["--config-file=/a"] }),
    refused: /^.*config_file is not a mounted text file.*$/,
  },
  {
    name: "a replicated service shares no volume",
    ...withDb({}, {}, { services: { dumps: { volumes: [DATA] } } }),
    refused: /db .*shares a volume with dumps/,
  },
  {
    name: "a password that only the cluster has is refused",
    ...withDb({}, { secrets: ["POSTGRES_PASSWORD"] }),
    refused: /^.*must know POSTGRES_PASSWORD.*$/,
  },
  {
    name: "another data store is refused by its name",
    ...withDb({ image: "mysql:8", environment: {} }),
    refused: /^.*needs the official PostgreSQL image.*$/,
  },
  {
    name: "an unknown image is refused by its settings",
    ...withDb({ image: "nginx", environment: {} }, {}, { images: { db: {} } }),
    refused: /^.*needs the official PostgreSQL image.*$/,
  },
]);
