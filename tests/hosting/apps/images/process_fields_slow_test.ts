/** Tests `entrypoint`, `substitute`, `setPort`, `umask` and `healthcheck` on a real node. */
import { assert, assertEquals, assertMatch, assertRejects, assertThrows } from "@std/assert";
import { foreignSyntaxFaults } from "../../../../lib/hosting/apps/config/foreign_syntax.ts";
import { unexpandedVariables } from "../../../../lib/hosting/workers/configuration/mod.ts";
import { programsOf, readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { healthNotes } from "../../../../lib/hosting/apps/master/status/warnings.ts";
import { freePort } from "../../../support/free_ports.ts";
import { busyboxLayer, layer, ociArchive } from "../../../support/images.ts";
import { Host } from "../host.ts";
import { giveOwnTun, NEEDS_OWN_TUN } from "./own_tun.ts";

const SECRET = "s3cret-$PORT-$&";
/** Records what it has got in the file that its first argument names, and logs it. */
const REPORT = `#!/bin/sh
name=$1; shift; echo "$*|$URL|$PW|$PORT|$(cat /key)" | tee /data/$name
umask >/data/$name-umask
echo reported $name; touch /up
case $name in web | db) exec httpd -f -p 80;; worker) exec sleep 999;; esac`;

Deno.test("process fields that cannot work are refused, with the reason", () => {
  const cases = [
    {
      program: { command: "a", setPort: false },
      file: { image: undefined },
      error: 'only with "image"',
    },
    { program: { umask: "u=rwx" }, error: "octal digits" },
    { program: { entrypoint: "a ${B}", substitute: ["A"] }, error: "no shell runs it" },
    { program: { healthcheck: "a", check: "b" }, error: "either" },
    { program: { healthcheck: "a", protocol: "plain" }, error: "a daemon or a web program" },
    { program: { healthcheck: { retries: 1 } }, error: "healthcheck.command is missing" },
    { program: { healthcheck: "a", cron: "* * * * *" }, error: "runs to completion" },
    { program: { substitute: ["MUSTER_REGISTRY_LOGIN"] }, error: "No program gets" },
    {
      program: { substitute: ["A"], http: { port: 80, basicAuth: "A" } },
      error: "no program gets",
    },
  ];
  for (const { program, file, error } of cases) {
    const given = JSON.stringify({ name: "a", image: "a", programs: { program }, ...file });
    assertThrows(() => readApplication(JSON.parse(given)), TypeError, error);
  }
});

Deno.test("only references that nothing substitutes, and Docker's CMD, are refused", () => {
  const web = {
    env: { A: "${A}", B: "${B}" },
    substitute: ["A"],
    healthcheck: { command: ["CMD", "a"] },
  };
  const application = readApplication({
    name: "a",
    image: "a",
    env: { C: "${A}" },
    programs: { web },
  });
  assertMatch(foreignSyntaxFaults(application).join(), /healthcheck starts with/);
  assertEquals(unexpandedVariables(application as never), [{
    place: "programs.web.env",
    name: "B",
  }]);
});

Deno.test("a web worker with ports may close its port for a while, unless it has health", () => {
  const cases = [
    { program: { ports: [] }, graceMs: 300_000 },
    { program: { ports: [], checkRestartMs: 9 }, graceMs: 9 },
    { program: { healthcheck: "true" }, graceMs: 300_000 },
    { program: { ports: [], http: { port: 80, health: "/up" } } },
    { program: {} },
  ];
  for (const { program, graceMs } of cases) {
    const web = { listen: 80, http: { port: 80 }, ...program };
    const given = JSON.stringify({ name: "a", image: "a", programs: { web } });
    const [read] = programsOf(readApplication(JSON.parse(given)));
    assertEquals(read?.plan.supervision.checkRestartMs, graceMs, given);
  }
});

Deno.test("a deploy does not warn of what healthcheck has solved", () => {
  const programs = {
    web: { http: { port: 80 }, healthcheck: "true", checkRestartMs: 60_000 },
  };
  assertEquals(healthNotes(readApplication({ name: "a", image: "a", programs })), []);
});

Deno.test(
  "programs start and are checked as in Docker",
  NEEDS_OWN_TUN,
  (t) =>
    Host.with(async (host) => {
      giveOwnTun(host);
      await host.start("--isolate");
      const layers = [busyboxLayer(), layer([{ path: "bin/report", contents: REPORT }])];
      const config = { Entrypoint: ["false"], Cmd: ["dropped"], Env: ["PORT=own"] };
      host.write("shop/image.tar", "");
      Deno.writeFileSync(`${host.folder}/shop/image.tar`, ociArchive({ layers, config }));
      const volume = `${host.folder}/data/volumes/shop/data/data`;
      const reportOf = (name: string) => Deno.readTextFileSync(`${volume}/${name}`).trim();
      const logged = (pattern: RegExp) => host.shown("logs shop/ --lines 999", pattern);
      const program = (name: string) => ({
        entrypoint: `report ${name} \${PW}`,
        substitute: ["PW"],
        mounts: { "/key": { secret: "KEY" } },
      });
      const checked = (name: string) => ({
        ...program(name),
        minHealthyMs: 0,
        stopGroup: false,
        healthcheck: {
          command: `echo 'sick: \${PW}'; cat /up && ! grep s3cret /proc/$$/cmdline &&
            ! ls /data/${name}-sick`,
          intervalMs: 1,
          timeoutMs: 60_000,
          retries: 1,
        },
      });
      const port = freePort();
      const shop = {
        image: { archive: "image.tar" },
        env: { URL: "db:${PW}" },
        volumes: { data: { path: "/data" } },
        programs: {
          web: {
            ...checked("web"),
            command: "A=b $PORT",
            setPort: false,
            listen: 80,
            http: { port, bind: "127.0.0.1" },
          },
          db: { ...checked("db"), command: "${PW}:$PORT", listen: 80, ports: [80] },
          worker: { ...checked("worker"), checkRestartMs: 1, umask: "027" },
          setup: { ...program("setup"), once: true },
          nightly: {
            ...program("nightly"),
            entrypoint: [],
            command: "report nightly ${PW}",
            cron: "0 0 29 2 *",
            umask: "0000",
          },
        },
      };

      await t.step("a deploy needs the substituted secret", async () => {
        await assertRejects(() => host.deploy("shop", shop), Error, "PW");
        await host.muster("secret set shop PW", SECRET);
        await host.muster("secret set shop KEY", "key");
        await host.deploy("shop", shop);
      });

      await t.step("every kind of process gets it, but not as a variable", async () => {
        await host.muster("schedule run shop/nightly");
        await logged(/(reported nightly)/);
        const umasks = ["web", "worker", "nightly"].map((name) => reportOf(`${name}-umask`));
        assertEquals(umasks, ["0022", "0027", "0000"]);
        assertEquals(reportOf("web"), `${SECRET} A=b $PORT|db:${SECRET}||own|key`);
        assertEquals(reportOf("db"), `${SECRET} ${SECRET}:80|db:${SECRET}||80|key`);
        for (const name of ["worker", "setup", "nightly"]) {
          assertEquals(reportOf(name), `${SECRET}|db:${SECRET}||own|key`);
        }
        await host.shell("shop", "report exec '${PW}'");
        assertEquals(reportOf("exec"), `\${PW}|db:${SECRET}||own|key`);
      });

      await t.step("unhealthy workers keep serving, unless they have checkRestartMs", async () => {
        for (const name of ["web", "db", "worker"]) {
          Deno.writeTextFileSync(`${volume}/${name}-sick`, "");
        }
        await host.shown("ps", /shop\/db#1 .*failing/);
        await host.shown("ps", /shop\/web#1 .*failing/);
        const log = await logged(/^(.*reported worker.*check: sick: .*reported worker.*)/s);
        assertEquals(log.match(/reported (web|db)/g)?.length, 2);
        assertEquals(await (await fetch(`http://127.0.0.1:${port}/key`)).text(), "key");
      });

      await t.step("an image's own check counts only for a program that asks", async () => {
        const config = {
          Cmd: ["sleep", "999"],
          Shell: ["env", "VIA=shell", "sh", "-c"],
          Healthcheck: { Test: ["CMD-SHELL", "echo $VIA '${PW}'; exit $SICK"] },
        };
        host.write("blog/image.tar", "");
        Deno.writeFileSync(`${host.folder}/blog/image.tar`, ociArchive({ layers, config }));
        await host.muster("secret set blog PW", SECRET);
        const deploy = (SICK: string, fields: object) => {
          const main = { protocol: "none", minHealthyMs: 0, substitute: ["PW"], ...fields };
          const file = { image: { archive: "image.tar" }, env: { SICK }, programs: { main } };
          return host.deploy("blog", file);
        };
        const healthcheck = { fromImage: true };
        await deploy("1", {});
        await deploy("0", { healthcheck });
        const sick = () => deploy("1", { healthcheck, startTimeoutMs: 8_000 });
        await assertRejects(sick, Error, "its check exited with");
        await host.shown("logs blog/", /(check: shell \$\{PW\})/);
      });

      await t.step("no view has the secret", async () => {
        for (
          const words of [
            "ps --json",
            "status --json",
            "releases shop --json",
            "logs shop/ --lines 999",
          ]
        ) {
          assert(!(await host.muster(words)).includes("s3cret"), words);
        }
      });
    }),
);
