import { assert, assertEquals } from "@std/assert";
import { describeRefusal, readService } from "../../../../lib/cli/commands/postgres/mod.ts";
import {
  chooseMajor,
  missingSoftware,
} from "../../../../lib/cli/commands/postgres/service/hosts.ts";
import { refusedScripts } from "../../../../lib/cli/commands/postgres/service/scripts.ts";
import {
  LIST_SOFTWARE,
  readSoftware,
} from "../../../../lib/hosting/apps/database_usage/software.ts";
import rules from "../../../../lib/hosting/postgres/setting_rules.py" with { type: "text" };
import { outputOf } from "../../../support/output_of.ts";
import { NEEDS_PLAIN_SERVER } from "../../../support/plain_postgres.ts";

const ENV = { POSTGRES_PASSWORD: "hunter2" };

Deno.test("a service gets the image's defaults, and the settings of its command", () => {
  const command = "postgres -c max_connections=5 --Work-Mem=1MB -cfsync=on -N 9 -p 6000 -c ssl=off";
  assertEquals(readService({ ...ENV, TZ: "Europe/Rome" }, command.split(" ")), {
    user: "postgres",
    password: "hunter2",
    database: "postgres",
    encoding: "UTF8",
    locale: "en_US.utf8",
    settings: { timezone: "Europe/Rome", max_connections: "9", work_mem: "1MB" },
    port: 6000,
    refusals: [],
  });
});

Deno.test("the arguments of initdb decide the encoding and the locale", () => {
  const cases = [
    { text: "--encoding=UTF-8 --lc-collate=C --lc-ctype=C", encoding: "UTF-8", locale: "C" },
    { text: " --data-checksums --lc-collate='C'", encoding: "UTF8", locale: "C.UTF-8" },
    { text: "-E LATIN1 --locale de_DE -k --auth-host=md5", encoding: "LATIN1", locale: "de_DE" },
    { text: "--locale-provider=icu --icu-locale=sv-SE", encoding: "UTF8", locale: "sv-SE" },
  ];
  for (const { text, ...expected } of cases) {
    const { encoding, locale, refusals } = readService({ ...ENV, POSTGRES_INITDB_ARGS: text }, []);
    assertEquals({ encoding, locale, refusals }, { ...expected, refusals: [] });
  }
});

Deno.test("what cannot work is refused by name, without the password", () => {
  const cases = [
    { env: { POSTGRES_PASSWORD: "" }, name: "POSTGRES_PASSWORD" },
    { env: { POSTGRES_HOST_AUTH_METHOD: "trust" }, name: "POSTGRES_HOST_AUTH_METHOD" },
    { env: { POSTGRES_USER: "muster.admin" }, name: "POSTGRES_USER" },
    { env: { POSTGRES_DB: "é".repeat(32) }, name: "POSTGRES_DB" },
    { env: { POSTGRES_INITDB_ARGS: "--wal-segsize=64" }, name: "--wal-segsize" },
    { command: ["-c", "synchronous_commit=off"], name: "synchronous_commit" },
    { command: ["postgres", "--archive-command=cp %p /x"], name: "archive_command" },
    { command: ["--shared_preload_libraries=a,/tmp/b"], name: "shared_preload_libraries" },
    { command: ["--jit_provider=$libdir/../b"], name: "jit_provider" },
    { command: ["--dynamic_library_path=/tmp:$libdir"], name: "dynamic_library_path" },
    { command: ["--data_sync_retry=on"], name: "data_sync_retry" },
    { command: ["--max_wal_senders=0"], name: "max_wal_senders" },
    { command: ["postgres", "-F"], name: "-F" },
    { command: ["sh", "-c", "PGPASSWORD=hunter2 exec postgres"], name: "sh" },
  ];
  for (const { env, command = [], name } of cases) {
    const { refusals } = readService({ ...ENV, ...env } as Record<string, string>, command);
    assertEquals(refusals.map((each) => each.name), [name]);
    assert(!refusals.map(describeRefusal).join().includes("hunter2"));
  }
});

Deno.test("no setting that the server would refuse as fixed gets past the plan", () => {
  const pattern = /FIXED = re.compile\(\n(.*?)\n\)/s.exec(rules)?.[1]?.replaceAll(/\s*r?"/g, "");
  const names = pattern?.replaceAll(/\((.*?)\)([^|]+)/g, (_, stems: string, suffix: string) => {
    return stems.split("|").map((stem) => stem + suffix.replace(".*", "_x")).join("|");
  }).split("|") ?? [];
  assert(names.length > 20, pattern);
  for (const name of names) assertEquals(readService(ENV, [`--${name}=2`]).settings, {}, name);
});

Deno.test("the hosts' packages decide the version, and each lack has its command", () => {
  const plan = (major: number | undefined, ...listings: string[]) => {
    const hosts = new Map(listings.map((text, index) => [`n${index}`, readSoftware(text)]));
    const chosen = chooseMajor(hosts, major);
    const refusals = missingSoftware(
      hosts,
      { major, extensions: ["vector"], settings: {} },
      chosen,
    );
    return [chosen, ...refusals.map(describeRefusal)];
  };
  const full = "15 vector\n16 vector\n17 cube vector\npatroni 4.0.10\n";
  const install = "run muster machine upgrade --install";
  assertEquals(plan(13, full), [16]);
  assertEquals(plan(13, "15 vector\n17 vector\npatroni 4.0.10\n"), [17]);
  assertEquals(plan(undefined, full), [17]);
  assertEquals(plan(16, full, "17 cube\npatroni 3.3.0"), [
    17,
    `Patroni 4.0.7 is not installed on n1: ${install} patroni,python3-etcd`,
    `the extension vector is not installed on n1: ${install} postgresql-17-pgvector`,
  ]);
  assertEquals(plan(18, full), [
    undefined,
    `PostgreSQL 18 or later is not installed on n0: ${install} postgresql-18`,
  ]);
  assertEquals(
    plan(16, "")[1],
    `PostgreSQL 16 or later is not installed on n0: ${install} postgresql,patroni,python3-etcd`,
  );
});

Deno.test("the hosts reject unknown and invalid settings", NEEDS_PLAIN_SERVER, async () => {
  const settings = {
    work_mem: "1MB",
    timezone: "Mars/Tharsis",
    nope: "1",
    log_line_prefix: "a; $c",
  };
  const words = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
  const hosts = new Map([["n0", readSoftware(await outputOf([...LIST_SOFTWARE, ...words], "/"))]]);
  const service = { major: undefined, extensions: [], settings };
  const refusals = missingSoftware(hosts, service, chooseMajor(hosts, undefined));
  const names = refusals.filter(({ kind }) => kind === "setting").map(({ name }) => name);
  assertEquals(names, ["timezone", "nope"]);
});

Deno.test("the plan refuses a psql command, and nothing that only looks like one", () => {
  const check = (sql: string) =>
    [...refusedScripts([{ name: "a.sql", bytes: new TextEncoder().encode(sql) }])]
      .map(describeRefusal);
  const harmless = [
    "SELECT 'it''s\n\\i a', \"\\i\", date'\\';",
    "-- it's \\i\n/* \\i ' */",
    "DO $é$ $$ ' \n\\i a $é$; SELECT a$b$, $1, $$\\i$$;",
    "\\set ON_ERROR_STOP on\n\\c other\n\\echo it's\nSELECT 1 \\gexec",
  ];
  const unsure = ["SELECT E'\\'\\i';", "/* /* */ \\i */", "COPY t FROM STDIN;\n\\N\n\\.\n"];
  for (const first of harmless) {
    for (const second of [...harmless, ...unsure]) assertEquals(check(`${first}\n${second}`), []);
    const line = first.split("\n").length + 1;
    assertEquals(check(`${first}\n\\set password 'hunter2'`), [
      `the script a.sql uses psql's \\set at line ${line}, which is not supported`,
    ]);
  }
});
