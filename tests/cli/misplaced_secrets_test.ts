import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import fc from "fast-check";
import { withoutSecrets } from "../../lib/base/core/mod.ts";
import { connect, join } from "../../lib/mod.ts";
import { deadAddress } from "../support/local_cluster.ts";
import { inFolder } from "../support/in_folder.ts";
import { run } from "../support/cli_harness.ts";

const SECRET = "5ec4e7";
const URLS = [
  `postgres://app:${SECRET},x=${SECRET.repeat(12)}@db/app`,
  `jdbc:mysql://db/app?user=app&password=${SECRET}&ssl=true`,
  `app:${SECRET}@tcp(db:3306)/app`,
];
const TOKEN = `muster-1-${"0".repeat(64)}-a0123456789-${SECRET.padEnd(40, "0")}`;

Deno.test("a URL or token in the wrong place is not echoed", async () => {
  const dead = deadAddress();
  const node = ["--myport", "0", "--clusterip", dead];
  const check = async (args: string[], environment: Record<string, string> = {}) => {
    const { code, out, err } = await run(args, { environment });
    assert(code !== 0 && err !== "" && !(out + err).includes(SECRET), `${args}: ${err}`);
  };
  for (const given of [...URLS, TOKEN]) {
    await check([given]);
    await check(["members", given, "--json", "--clusterip", dead]);
    await check(["members", "--clusterip", dead], { MUSTER_TIMEOUT: given });
    for (const flag of ["state", "profile", "log", "trace", "services", "resources"]) {
      await check([...node, `--${flag}`, given]);
    }
  }
  for (const url of URLS) {
    await check(["members", "--clusterip", url]);
    await inFolder(async (folder) => {
      for (
        const text of [`{"a": "${url}" "b"}`, `{"a": {"command": ["x"], "workers": "${url}"}}`]
      ) {
        await Deno.writeTextFile(`${folder}/file`, text);
        await check([...node, "--services", `${folder}/file`]);
      }
    });
    for (const start of [() => connect(url), () => join({ port: 0, clusterip: [url] })]) {
      assert(!Deno.inspect(await assertRejects(start)).includes(SECRET));
    }
  }
  const { err } = await run(["members", "--clusterip", "postgres://app:pw@db/app"]);
  assertStringIncludes(err, "postgres://app:***@db/app");
});

Deno.test("a password is hidden whatever its characters, and other text stays", () => {
  const password = fc.array(fc.constantFrom(SECRET, ..."@/:,?#%&='\\"), { minLength: 1 });
  fc.assert(
    fc.property(password, (pieces) => {
      const text = `Invalid "mysql://u:${pieces.join("")}@db/app": expected HOST:PORT`;
      assertEquals(withoutSecrets(text), 'Invalid "mysql://u:***@db/app": expected HOST:PORT');
    }),
    { seed: 1, numRuns: 1_000 },
  );
  for (
    const text of [
      `"mysql://u:a ${SECRET}@db"`,
      `"postgres://u:${SECRET}…`,
      `/srv/postgres:/u:${SECRET}@db`,
      `https://${SECRET}@host/1`,
      `host=db password='a ${SECRET}'`,
      `host=db password = ${SECRET}`,
      `host=db password='a\\' ${SECRET}'`,
      `Server=db;Password="a ${SECRET}"`,
      JSON.stringify(`Server=db;Password="a ${SECRET}"`),
      `"app:${SECRET}@db/app"`,
      `http://host/?access_token=${SECRET}`,
    ]
  ) assert(!withoutSecrets(text).includes(SECRET), text);
  for (
    const text of [
      "expected postgres://USER:PASSWORD@HOST:PORT/DATABASE, or etcd://HOST:PORT[,…]",
      'like http://HOST:4318, "http://[::1]:80/a", etcd://a:1,b:2: no answer from http://a:1.',
      "at file:///srv/a.ts:1:2 (npm:mysql2@3.27.0/promise), file:///C:/a.ts, postgres://u@db:1/a",
    ]
  ) assertEquals(withoutSecrets(text), text);
});
