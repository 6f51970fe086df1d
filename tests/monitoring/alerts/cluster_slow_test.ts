/** End-to-end tests of alerts, in which real node processes deliver to a local webhook. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { BackupSite, NEEDS_RESTIC } from "../../hosting/backups/backup_site.ts";
import { run } from "../../support/cli_harness.ts";
import { ETCD_VERSION, EtcdServer } from "../../support/etcd_server.ts";
import { eventually } from "../../support/eventually.ts";
import { inFolder } from "../../support/in_folder.ts";
import { ProcessCluster } from "../../support/process_cluster.ts";
import { SecuredCluster } from "../../support/secured_cluster.ts";
import { SECRET, Webhook } from "../../support/alerts/webhook.ts";

function until(what: string, condition: () => boolean): Promise<number> {
  return eventually(what, condition, [], 120_000);
}

async function assertRefused(
  site: SecuredCluster,
  typed: string,
  why: RegExp,
  input = "",
): Promise<void> {
  const { code, out, err } = await site.run(typed, input);
  assertMatch(out + err, why);
  assert(code !== 0, typed);
}

function assertNoUrlShown({ shown, started }: SecuredCluster): void {
  const logs = started.map(({ events, errors }) => ({ events, errors }));
  assert(!JSON.stringify([shown, logs]).includes(SECRET));
}

/**
 * Kills a member, and then freezes a second voter, or etcd. The channel `late` refuses messages at
 * first, so the next master has to deliver its alert.
 */
async function loseMembers(folder: string, etcd?: EtcdServer): Promise<void> {
  await using hook = new Webhook();
  const backend = etcd ? ["--state", `etcd://${etcd.addresses.join()}/alerts`] : [];
  await using site = new SecuredCluster(folder, ...backend);
  for (const name of ["ada", "grace", "alan"]) {
    site.cluster.mains.set(name, `${import.meta.dirname}/fast_clock_main.ts`);
  }
  const alertsWith = (channel: string, code: string) =>
    hook.messages(channel).filter(({ items }) => items.some((item) => item.code === code));
  await site.found();
  await site.join("grace", "--voter");
  await site.join("alan", "--voter");
  if (!etcd) await site.first.voters(3);
  await site.ok("transfer grace");
  for (const name of ["team", "late"]) await site.ok(`alerts add ${name}`, hook.url(name));
  hook.faults.set("late", { status: 429, headers: { "retry-after": "600" } });
  // This signal speeds up the nodes' clocks; see `fast_clock_main.ts`.
  for (const node of site.nodes.values()) node.signal("SIGUSR2");

  site.nodes.get("alan")?.signal("SIGKILL");
  await until("the member is reported", () => alertsWith("team", "MEMBER_DOWN").length > 0);
  await site.until("status", /late.*429/);
  await site.until("alerts --json", /"firing":.*"id":"MEMBER_DOWN:alan"/);
  hook.faults.clear();
  await site.ok("transfer ada");
  await until("the next master delivers", () => alertsWith("late", "MEMBER_DOWN").length > 0);
  assertEquals(alertsWith("late", "MEMBER_DOWN")[0], alertsWith("team", "MEMBER_DOWN")[0]);
  // grace sent that alert, and ada's history has it too.
  await site.until('call ada muster.history {"range":"7d"}', /"kind":\s*"alert"/);

  if (etcd) {
    await site.ok("remove alan");
    await until(
      "the removal is reported",
      () =>
        alertsWith("team", "MEMBER_DOWN").some(({ description }) =>
          /alan was removed/.test(description)
        ),
    );
  }

  if (etcd) etcd.signal(0, "SIGSTOP");
  else site.nodes.get("grace")?.signal("SIGSTOP");
  await until("the loss is reported", () => alertsWith("team", "NO_MAJORITY").length > 0);
  assertMatch(
    String(alertsWith("team", "NO_MAJORITY")[0]?.title),
    /cannot reach (etcd|a majority)/,
  );
  assertNoUrlShown(site);
}

/** A restored cluster is held (paused), and must send nothing until all of it is resumed. */
async function restore(folder: string): Promise<void> {
  await using hook = new Webhook();
  await using site = new BackupSite(folder);
  await site.found();
  await site.deploy("wiki", 1);
  await site.until("status", /muster alerts add/);
  await site.setUp();
  await site.ok("alerts add pulse --heartbeat", hook.url("pulse"));
  await site.ok("backups run");
  await site.cluster.kill(site.first);
  await site.ok(`restore --from ${site.repository} --data ${folder}/copy/ada`);
  hook.received.length = 0;

  await using copy = new SecuredCluster(`${folder}/copy`, "--deploys");
  copy.cluster.hasAllPermissions = true;
  await copy.found();
  await copy.until("alerts", /pulse +heartbeat[^]*is held/);
  await copy.ok("resume wiki");
  await assertRefused(copy, "alerts test", /held/);
  assertEquals(hook.received, []);
  await copy.ok("resume");
  await until("the heartbeat resumes", () => hook.received.length > 0);
  assertNoUrlShown(copy);
}

async function manageChannels(folder: string): Promise<void> {
  await using hook = new Webhook();
  await using site = new SecuredCluster(folder);
  await site.found();
  assertMatch(await site.ok("call muster.metrics"), /"muster_started_after_crash",\s*0/);
  const url = hook.url("team");
  hook.faults.set("team", { status: 404 });
  await assertRefused(site, "alerts add team", /nothing was stored: it answered 404/, url);
  await assertRefused(site, "alerts test", /no channels/);
  await assertRefused(site, `alerts add ${url}`, /cannot be an argument/);
  await assertRefused(site, `alerts add team ${url}`, /cannot be an argument/);
  await assertRefused(site, `alerts ${url}`, /Unknown command/);
  hook.faults.clear();
  hook.answers.set("team", "<!DOCTYPE html><title>Thanks</title>");
  const added = await site.run("alerts add team", `${url}\n`);
  assertEquals(added.code, 0);
  assertMatch(added.err, /web page: check that the test has arrived/);
  await assertRefused(site, "alerts add team", /--replace/, url);
  await site.ok("alerts add team --replace", hook.url("other"));
  await site.ok("alerts add pulse --heartbeat", hook.url("pulse"));
  await assertRefused(site, "alerts silence 1h adda", /that name.*ada/);
  await site.ok("alerts silence 1h ada");
  assertEquals(await site.ok("secret list"), "The cluster has no secrets");
  site.environment = { MUSTER_TOKEN: await site.ok("token create --role operator") };
  await assertRefused(site, "alerts remove team", /admin/);
  await assertRefused(site, "alerts add more", /admin/, url);
  site.environment = {};

  site.admin = await site.ok("ca --rotate --stolen");
  await site.until("alerts", /team .*exposed/);
  await site.cluster.kill(site.first);
  hook.received.length = 0;
  await site.start("ada", undefined);
  assertMatch(await site.ok("call muster.metrics"), /"muster_started_after_crash",\s*1/);
  await until("the heartbeat continues", () => hook.requests("pulse").length > 0);
  assertEquals(await site.ok("alerts test team"), "team: accepted");
  assertEquals(hook.requests("other").length, 1);
  assertMatch(await site.ok("alerts"), /ada is silenced/);
  assertMatch(await site.ok("call muster.alerts-report"), /"subject":\s*"ada"/);
  assertEquals(await site.ok("alerts silence 0 ada"), "Nothing is silenced");
  await site.ok("alerts remove team");
  await assertRefused(site, "alerts test team", /no channel team/);
  assertNoUrlShown(site);
}

Deno.test("alerts on real nodes", async (test) => {
  // The steps mostly wait, so they run concurrently. Deno allows that only without sanitizers.
  const together = { sanitizeOps: false, sanitizeResources: false, sanitizeExit: false };
  const step = (name: string, check: (folder: string) => Promise<void>, ignore = false) =>
    test.step({ ...together, name, ignore, fn: () => inFolder(check) });
  await Promise.all([
    step("a message survives a change of master, and a voter reports a lost majority", loseMembers),
    step("with etcd, a message survives too, and an etcd outage is reported", async (folder) => {
      await using etcd = await EtcdServer.start();
      await loseMembers(folder, etcd);
    }, ETCD_VERSION === undefined),
    step("a restore brings channels back, silent until resumed", restore, NEEDS_RESTIC.ignore),
    step("bad commands fail, and channels survive a CA rotation and a crash", manageChannels),
    step("an unsecured cluster says why it has no alerts", async () => {
      await using cluster = new ProcessCluster();
      const { address } = await cluster.start("ada");
      assertMatch((await run(["alerts", "--clusterip", address])).err, /not secured/);
    }),
  ]);
});
