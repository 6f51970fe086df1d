import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { openSqlPool } from "../../../../lib/base/io/databases/mod.ts";
import {
  DATABASE_PASSWORD,
  DatabaseServer,
  MYSQLD,
  needing,
} from "../../../support/database_server.ts";
import { needingPgBouncer, startPgBouncer } from "./pgbouncer.ts";

/**
 * `server` is for 127.0.0.1 and has an intermediate CA. `old` is of X.509 version 1, where
 * OpenSSL still makes that. `other` only has the name of `ca`.
 */
const CERTIFICATES = `
  issue() {
    openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$2 -keyout $1.key |
      openssl x509 -req -CA $3.crt -CAkey $3.key -out $1.crt \${4:+-extfile <(echo $4)}
  }
  for ca in ca other; do
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -keyout $ca.key -out $ca.crt
  done
  issue middle middle ca basicConstraints=CA:true
  issue server server middle subjectAltName=IP:127.0.0.1
  cat middle.crt >> server.crt
  issue client app ca basicConstraints=CA:false
  openssl pkey -in client.key -aes256 -passout pass:phrase -out locked.key
  issue old localhost ca
  chown --reference=. *.key`;

async function rowsOf(url: string, text: string): Promise<Record<string, unknown>[]> {
  const pool = await openSqlPool(url);
  try {
    return (await (await pool.connect()).query(text)).rows;
  } finally {
    await pool.close();
  }
}

async function assertRefused(url: string, reason: RegExp): Promise<void> {
  const error = await assertRejects(() => rowsOf(url, "select 1"), ClusterError, undefined, url);
  assertMatch(`${error.code} ${error.message}`, new RegExp(`^NOT_PERMITTED .*(${reason.source})`));
  assert(!error.message.includes(DATABASE_PASSWORD));
}

for (const kind of ["postgres", "mariadb"] as const) {
  Deno.test(needing([kind], `${kind}: a connection is as secure as its URL asks`), async (t) => {
    await using server = await DatabaseServer.start(kind);
    const { directory } = server;
    const made = await new Deno.Command("bash", { args: ["-ec", CERTIFICATES], cwd: directory })
      .output();
    assert(made.success, new TextDecoder().decode(made.stderr));
    const isPostgres = kind === "postgres";
    const url = (options: string, host = "127.0.0.1") =>
      `${server.url.replace(/\?.*/, "").replace("127.0.0.1", host)}?` +
      options.replace(/\w+\.(crt|key)/g, `${directory}/$&`);
    const isEncrypted = async (url: string) => {
      const [row] = await rowsOf(
        url,
        isPostgres
          ? "select cipher from pg_stat_ssl where pid = pg_backend_pid()"
          : "show status like 'Ssl_cipher'",
      );
      return Boolean(row?.["cipher"] ?? row?.["Value"]);
    };
    const present = (name: string, settings: Record<string, string> = {}) => {
      const [cert, key, ca] = [`${name}.crt`, `${name}.key`, "ca.crt"].map((file) =>
        `${directory}/${file}`
      ) as [string, string, string];
      return server.restart(
        isPostgres
          ? { ssl: "on", ssl_cert_file: cert, ssl_key_file: key, ssl_ca_file: ca, ...settings }
          : { ssl_cert: cert, ssl_key: key, ssl_ca: ca, ...settings },
      );
    };

    await t.step("a stock server", async () => {
      // MySQL makes its own CA and certificate, and so does MariaDB from 11.4.
      if (await isEncrypted(url("sslmode=prefer"))) {
        assert(await isEncrypted(url("ssl-mode=REQUIRED")));
        if (MYSQLD) assert(await isEncrypted(url(`ssl-mode=VERIFY_CA&ssl-ca=${directory}/ca.pem`)));
        return await assertRefused(url("ssl={}"), /private CA needs sslrootcert/);
      }
      for (const options of ["ssl-mode=REQUIRED", "useSSL=true", "sslmode=require&ssl=false"]) {
        await assertRefused(url(options), /server does not offer/);
      }
      if (isPostgres) return;
      // The server blocks a host after too many abandoned handshakes.
      const aborted = () => rowsOf(server.url, "show global status like 'Aborted_connects'");
      assertEquals(await aborted(), await aborted());
    });

    await t.step("the CA and the host name are checked", async () => {
      await present("server");
      const pem = encodeURIComponent(JSON.stringify(Deno.readTextFileSync(`${directory}/ca.crt`)));
      for (
        const accepted of [
          url(""),
          url("sslmode=prefer"),
          url("ssl-mode=REQUIRED", "localhost"),
          url("ssl-mode=VERIFY_IDENTITY&ssl-ca=ca.crt"),
          url("sslmode=verify-ca&sslrootcert=ca.crt", "localhost"),
          url("sslaccept=strict&sslcert=ca.crt"),
          url(`ssl={"ca":${pem}}`, isPostgres ? "127.0.0.1" : "localhost"),
          url('ssl={"rejectUnauthorized":false}&tls-version=TLSv1.3'),
          ...isPostgres ? [url("channel_binding=require")] : [],
        ]
      ) assert(await isEncrypted(accepted), accepted);
      assert(!await isEncrypted(url("sslmode=disable")));
      for (const options of ["ssl={}", "sslrootcert=system", "ssl-ca=other.crt"]) {
        await assertRefused(url(options), /private CA needs/);
      }
      if (!isPostgres) await assertRefused(url("ssl=Amazon RDS"), /private CA needs/);
      for (const options of ["sslmode=verify-full&ssl-ca=ca.crt", "ssl={}&ssl-ca=ca.crt"]) {
        await assertRefused(url(options, "localhost"), /host name of the certificate/);
      }
      await assertRefused(url("ssl-ca=missing.crt"), /cannot read the file of option "ssl-ca"/);
      await assertRefused(url("ssl-ca=ca.key"), /no certificate/);
    });

    await t.step("only a URL that insists fails on a server whose TLS is unusable", async () => {
      // The runtime has no cipher without AEAD.
      const cipher = "ECDHE-ECDSA-AES128-SHA";
      await present(
        "server",
        isPostgres
          ? { ssl_max_protocol_version: "TLSv1.2", ssl_ciphers: cipher }
          : { tls_version: "TLSv1.2", ssl_cipher: cipher },
      );
      assert(!await isEncrypted(url("")));
      await assertRefused(url("sslmode=require"), /TLS failed/);
      if (!isPostgres) return;
      const rules = "hostnossl all all 127.0.0.1/32 trust\n";
      await Deno.writeTextFile(`${directory}/pg_hba.conf`, rules);
      await present("server");
      assert(!await isEncrypted(url("")));
      await Deno.writeTextFile(`${directory}/pg_hba.conf`, rules.replace("nossl", ""));
    });

    await t.step("a version 1 certificate cannot be verified", async () => {
      const args = ["x509", "-in", "old.crt", "-noout", "-text"];
      const { stdout } = await new Deno.Command("openssl", { args, cwd: directory }).output();
      if (!new TextDecoder().decode(stdout).includes("Version: 1")) return;
      await present("old");
      assert(await isEncrypted(url("sslmode=require")));
      await assertRefused(url("sslrootcert=ca.crt"), /TLS failed \(.*version 1.*subjectAltName/);
    });

    await t.step("a client certificate is presented", async () => {
      if (isPostgres) {
        await Deno.writeTextFile(
          `${directory}/pg_hba.conf`,
          "host all postgres 127.0.0.1/32 trust\nhostssl all all 127.0.0.1/32 cert\n",
        );
        await present("server");
      } else await server.query("alter user app require x509", server.adminUrl);
      await assertRefused(url("sslmode=require"), /login was refused/);
      assert(await isEncrypted(url("ssl-cert=client.crt&ssl-key=client.key")));
      assert(await isEncrypted(url("sslcert=client.crt&sslkey=locked.key&sslpassword=phrase")));
      await assertRefused(url("sslcert=client.crt&sslkey=locked.key"), /sslpassword/);
    });

    if (isPostgres) return;
    await t.step("the driver's options and a login in the query apply", async () => {
      await server.query("alter user app require none", server.adminUrl);
      const login = `user=app&password=${DATABASE_PASSWORD}&sslMode=REQUIRED`;
      const jdbc = `mysql://127.0.0.1:${server.port}/app?${login}&dateStrings=true`;
      assertEquals(await rowsOf(jdbc, "select date('2020-01-02') as d"), [{ d: "2020-01-02" }]);
      await assertRefused(url("charset=klingon"), /invalid option.*klingon/);
    });
  });
}

Deno.test(needingPgBouncer("PostgreSQL, directly and behind PgBouncer"), async (t) => {
  await using server = await DatabaseServer.start("postgres");
  await using pooler = await startPgBouncer(server);
  await server.query('create schema "Shop"');

  await t.step("a refusal keeps the server's message", async () => {
    for (const { url } of [server, pooler]) {
      await assertRefused(url.replace("@", "x@"), /user and password/);
      await assertRefused(url.replace(/app$/, "absent"), /database name.*absent/);
      await assertRefused(`${url}?colour=red`, /unknown option.*colour/);
    }
    await assertRefused(`${server.url}?statement_timeout=soon`, /invalid option.*soon/);
    await server.query("alter database app allow_connections false", server.adminUrl);
    await assertRejects(() => rowsOf(server.url, "select 1"), Error, "not currently accepting");
    await server.query("alter database app allow_connections true", server.adminUrl);
  });

  await t.step("Prisma's schema is used, or the URL is refused", async () => {
    const text = "select current_schema() as name";
    assertEquals(await rowsOf(`${server.url}?schema=Shop`, text), [{ name: "Shop" }]);
    const pooled = `${pooler.url}?pgbouncer=true&connection_limit=1&schema=`;
    assertEquals(await rowsOf(`${pooled}public`, text), [{ name: "public" }]);
    await assertRefused(`${pooled}Shop`, /ALTER ROLE/);
    await assertRefused(`${server.url}?schema=absent`, /create it/);
  });

  await t.step("statements are prepared only on a direct connection", async () => {
    for (const [{ url }, count] of [[server, 1], [pooler, 0]] as const) {
      const pool = await openSqlPool(url);
      try {
        const [ours, other] = [await pool.connect(), await pool.connect()];
        const text = "select count(*)::int as count from pg_prepared_statements where name <> $1";
        assertEquals((await ours.query(text, [""])).rows, [{ count }]);
        // This takes the backend that has run the statement.
        await other.query("begin");
        await ours.query("begin");
        assertEquals((await ours.query(text, [""])).rows, [{ count }]);
      } finally {
        await pool.close();
      }
    }
  });
});
