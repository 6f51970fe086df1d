import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { TextLineStream } from "@std/streams/text-line-stream";
import { connect } from "../../../../lib/mod.ts";
import { DATABASE_PASSWORD, DatabaseServer, needing } from "../../../support/database_server.ts";
import { EtcdServer, WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { deadAddress, failureOf, LocalCluster } from "../../../support/local_cluster.ts";
import { run } from "../../../support/process_cluster.ts";

const { name, ignore } = needing(
  ["postgres"],
  "--queues takes env:NAME, TLS and several hosts, beside etcd",
);

/** Restarts a server so that `app` can only log in over TLS, and returns its certificate's path. */
async function requireTls(server: DatabaseServer): Promise<string> {
  const { directory } = server;
  const args = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db " +
    "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE -keyout server.key -out server.crt";
  assert(
    (await new Deno.Command("openssl", { args: args.split(" "), cwd: directory }).output()).success,
  );
  await Deno.chown(`${directory}/server.key`, (await Deno.stat(directory)).uid, null);
  const rules = await Deno.readTextFile(`${directory}/pg_hba.conf`);
  await Deno.writeTextFile(
    `${directory}/pg_hba.conf`,
    rules.replace("host all all", "hostssl all all"),
  );
  await server.restart({ ssl: "on" });
  return `${directory}/server.crt`;
}

Deno.test({ name: name + WHY_NO_ETCD, ignore: ignore || WHY_NO_ETCD !== "" }, async () => {
  await using server = await DatabaseServer.start("postgres");
  await using etcd = await EtcdServer.start();
  await using cluster = new LocalCluster();
  const certificate = await requireTls(server);
  const url = server.url.replace("@", `@${deadAddress()},`);
  const verified = `${url}?sslmode=verify-full&sslrootcert=${certificate}`;
  for (
    const queues of [
      `${url}?sslmode=disable`,
      `${url}?sslmode=verify-full`,
      `${verified}.missing`,
      verified.replaceAll("127.0.0.1", "localhost"),
    ]
  ) {
    assertStringIncludes((await failureOf(cluster.found({ queues }))).message, "TLS");
  }

  await using node = new Deno.Command(Deno.execPath(), {
    args: [
      ...["run", "--allow-net", "--allow-env=PG*,QUEUES_URL", `--allow-read=${certificate}`],
      import.meta.resolve("../../../../main.ts"),
      ...["--myport", "0", "--makeMasterOnError", "--clusterip", deadAddress(), "--log", "json"],
      ...["--state", `etcd://${etcd.addresses}`, "--queues", "env:QUEUES_URL"],
    ],
    env: { QUEUES_URL: verified },
    stdout: "piped",
  }).spawn();
  const lines = node.stdout.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
  let status = "";
  for await (const line of lines) {
    assert(!line.includes(DATABASE_PASSWORD));
    const { event, address } = JSON.parse(line);
    if (event !== "ready") continue;
    {
      await using client = await connect(address);
      const { promise, resolve } = Promise.withResolvers();
      await client.queue("ticks").create();
      await client.schedule("tick").set({ queue: "ticks", everyMs: 100, body: "tick" });
      client.queue("ticks").work(({ body }) => resolve(body));
      assertEquals(await promise, "tick");
    }
    assertStringIncludes((await run("queue", "migrate", "--clusterip", address)).out, "0 jobs");
    status = (await run("status", "--json", "--clusterip", address)).out;
    node.kill();
  }
  assertEquals(JSON.parse(status).postgres.primary, `127.0.0.1:${server.port}`);
  assertEquals((await node.status).code, 0);
});
