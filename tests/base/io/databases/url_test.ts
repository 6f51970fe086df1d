import { assert, assertEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { databaseUrlOf } from "../../../../lib/messaging/sql/mod.ts";
import { isTlsUnusable } from "../../../../lib/base/io/databases/failures.ts";
import { type DatabaseUrl, parseDatabaseUrl } from "../../../../lib/base/io/databases/url.ts";
import { parseDatabaseAddress } from "../../../../lib/messaging/queues/postgres/address.ts";

const PG = "postgres://u:p@db/app?";
const MY = "mysql://u:p@db/app?";

function parse(url: string, variables: Record<string, string> = {}): DatabaseUrl {
  return parseDatabaseUrl(databaseUrlOf(url, () => undefined), (name) => variables[name]);
}

/** Spellings by the mode that they ask for, weakest first. */
const SPELLINGS = Object.entries({
  disable: "sslmode=disable ssl-mode=DISABLED ssl=false tls=false useSSL=false ssl_disabled=True",
  prefer: "sslmode=prefer sslmode=allow sslMode=PREFERRED tls=preferred",
  require: "ssl-mode=REQUIRED sslmode=require SSL_MODE=required sslmode=no-verify useSSL=true " +
    'requireSSL=true tls=skip-verify ssl=require ssl={"rejectUnauthorized":false} ' +
    "sslaccept=accept_invalid_certs ssl-ca=ca.pem sslrootcert=ca.pem",
  "verify-ca": "sslmode=verify-ca ssl-mode=VERIFY_CA verifyServerCertificate=true",
  "verify-full": "sslmode=verify-full sslMode=VERIFY_IDENTITY tls=true sslaccept=strict " +
    'sslrootcert=system ssl-verify-server-cert ssl_verify_identity=1 ssl={"verifyIdentity":true}',
}).map(([mode, list]) => ({ mode, options: list.split(" ") }));

Deno.test("every spelling of a TLS mode counts, and of two the stricter wins", () => {
  for (const base of [PG, MY]) {
    for (const [rank, { mode, options }] of SPELLINGS.entries()) {
      const weaker = SPELLINGS.slice(0, rank).flatMap(({ options }) => options);
      for (const option of options) {
        assertEquals(parse(base + option).tls.mode, mode, option);
        // As in libpq, a file does not override `disable`.
        for (const other of option.endsWith(".pem") ? [] : weaker) {
          assertEquals(parse(`${base}${option}&${other}`).tls.mode, mode, `${option}&${other}`);
          assertEquals(parse(`${base}${other}&${option}`).tls.mode, mode, `${other}&${option}`);
        }
      }
    }
    for (const option of ["ssl=true", "ssl=1", "ssl={}", "ssl=true&useSSL=true"]) {
      assertEquals(parse(base + option).tls.mode, "verify-full", option);
    }
  }
  assertEquals(parse(`${PG}ssl=true&sslmode=require`).tls.mode, "require");
  assertEquals(parse(`${PG}channel_binding=require`).tls.mode, "require");
  assertEquals(parse(`${PG}sslnegotiation=direct&sslmode=prefer`).tls.mode, "require");
  assertEquals(parse("jdbc:mariadb://db/app?user=u&useSsl=true").tls.mode, "verify-full");
});

Deno.test("by default TLS is used if the server offers it, except on a Unix socket", () => {
  for (const url of [PG, MY, `${PG}host=db2`]) assertEquals(parse(url).tls.mode, "prefer");
  for (const url of [`${PG}host=/run/postgresql`, "postgres://u@%2Frun/app", `${MY}socket=/a`]) {
    assertEquals(parse(url).tls.mode, "disable", url);
  }
});

Deno.test("security that cannot be given is refused by name", () => {
  const options = "sslmode=verify sslmode= tls=custom gssencmode=require sslcrl=f ssl-cipher=x " +
    'sslidentity=f sslmod=require slmode=REQUIRED ssl={ ssl={"crl":"x"} tls-version=TLSv1.1 ' +
    "sslcertmode=require trustCertificateKeyStoreUrl=f channel_binding=yes service=x " +
    "ssl.ca=f ssl.rejectUnauthorized=true tls.enabled=true javax.net.ssl.trustStore=f " +
    "charset=utf8?sslmode=require sslrootcert=a&sslrootcert=b allowNativePasswords=false";
  for (const option of options.split(" ")) {
    for (const base of [PG, MY]) {
      assertThrows(() => parse(base + option), TypeError, `"${option.split("=")[0]}"`);
    }
  }
  assertEquals(parse(`${PG}app.auth_mode=strict`).options.get("app.auth_mode"), "strict");
  assertThrows(() => parse(`${MY}channel_binding=require`), TypeError, "channel_binding");
  assertThrows(() => parse(`${PG}channel_binding=disable&channel_binding=require`), TypeError);
  assertThrows(() => parse("mysql://u@db/app&ssl-mode=REQUIRED"), TypeError, '"?"');
  assertThrows(() => parse(`${PG}application_name=#1&sslmode=require`), TypeError, "encoded");
  assertThrows(() => parse("postgres+ssl://u@db/app"), TypeError);
});

Deno.test("PG* variables apply unless the URL overrides them", () => {
  assertEquals(parse(PG, { PGSSLMODE: "verify-full", PGSSLROOTCERT: "ca.pem" }).tls, {
    mode: "verify-full",
    ca: { path: "ca.pem", option: "the variable PGSSLROOTCERT" },
  });
  assertEquals(parse(PG, { PGREQUIRESSL: "1" }).tls.mode, "require");
  assertEquals(parse(PG, { PGCHANNELBINDING: "require" }).tls.mode, "require");
  assertEquals(parse(`${PG}useSSL=true`, { PGSSLMODE: "verify-full" }).tls.mode, "verify-full");
  assertEquals(parse(`${PG}sslmode=disable`, { PGSSLMODE: "require" }).tls.mode, "disable");
  assertEquals(parse(MY, { PGSSLMODE: "require" }).tls.mode, "prefer");
  for (const name of ["PGGSSENCMODE", "PGSSLCRL", "PGSERVICE"]) {
    assertThrows(() => parse(PG, { [name]: "require" }), TypeError, name);
  }
});

Deno.test("the URLs of providers and ORMs are accepted", () => {
  for (
    const [url, options = ""] of [
      [
        `${PG}schema=s&pgbouncer=true&connection_limit=1&pool_timeout=0&supa=base-pooler.x`,
        "schema=s prepare=false",
      ],
      [
        `${PG}sslmode=require&channel_binding=require&options=endpoint%3Dx`,
        "channel_binding=require options=endpoint=x",
      ],
      [
        `${PG}search_path=s&tcp_keepalives_idle=9&row_security=on&keepalives=1&keep_alive=5`,
        "search_path=s tcp_keepalives_idle=9 row_security=on keep_alive=5",
      ],
      [
        "jdbc:postgresql://db/app?user=u&password=p&currentSchema=s&ApplicationName=a&prepareThreshold=0",
        "user=u password=p schema=s application_name=a",
      ],
      ["postgresql+psycopg2://u@db/app?gssencmode=disable"],
      ["mysql+pymysql://u@db/app?charset=utf8mb4", "charset=utf8mb4"],
      ["mysql2://u@db/app?reconnect=true"],
      ["mysql://u:p@tcp(db:3306)/app?parseTime=true&loc=UTC&tls=true&timeout=5s"],
      [`${MY}useUnicode=true&serverTimezone=UTC&dateStrings=true`, "dateStrings=true"],
      [`${MY}ssl=Amazon%20RDS`],
    ] as const
  ) {
    const parsed = parse(url);
    assertEquals([...parsed.options].map((pair) => pair.join("=")).join(" "), options);
    assertEquals(parsed.ignored, []);
    if (parsed.dialect === "mysql") continue;
    assertEquals(parseDatabaseAddress(databaseUrlOf(url, () => "")).endpoint, "db:5432/app");
  }
  assertEquals(parse(`${MY}sql_mode=STRICT_ALL_TABLES`).ignored, ['option "sql_mode"']);
});

Deno.test("no part of a password is quoted, even if it is not escaped", () => {
  const pieces = fc.array(fc.constantFrom("secret", "ssl", "@db/app?", ..."@/:?#&=1"));
  const forms = fc.constantFrom("mysql://u:*@db/app", "mysql://db/app?user=u&password=*");
  fc.assert(
    fc.property(forms, pieces, (form, password) => {
      let shown;
      try {
        shown = parse(form.replace("*", password.join(""))).ignored.join();
      } catch (error) {
        assert(error instanceof TypeError);
        shown = error.message;
      }
      assert(!shown.includes("secret"), shown);
    }),
    { seed: 1, numRuns: 2_000 },
  );
});

Deno.test("prefer goes without TLS if the runtime refuses the server's short key", () => {
  const fallsBack = (code: string, message: string) =>
    isTlsUnusable(Object.assign(new Error(message), { code }));
  // What Deno says of an RSA key of 1,024 bits, although it was told to verify nothing.
  assert(fallsBack("DEPTH_ZERO_SELF_SIGNED_CERT", "self-signed certificate"));
  assert(fallsBack("UNABLE_TO_VERIFY_LEAF_SIGNATURE", "unable to verify the first certificate"));
  assert(fallsBack("HANDSHAKE_SSL_ERROR", "self-signed certificate in certificate chain"));
  assert(!fallsBack("HANDSHAKE_SSL_ERROR", "read ECONNRESET"));
});
