/**
 * The commands that operators use every day, with as many of their flags as is cheap. A flag is a
 * field of a request, which a member of the other version must accept. Each group can be repeated.
 *
 * @module
 */
import { assertEquals } from "@std/assert";
import type { Operator } from "../support/operator.ts";
import type { VersionedCluster } from "../support/versioned_cluster.ts";

/** An application on every member: a service that logs its calls, a cron job and a queue. */
export function writeShop(site: VersionedCluster, version: string): string {
  const command = `while read -r body; do
    echo "greeted $body" >&2; echo "\\"$(cat version) $KEY\\""; done`;
  const programs = {
    greet: { command, protocol: "plain", minHealthyMs: 0 },
    report: { command: "echo reported", cron: "0 3 1 1 *" },
  };
  const fields = { secrets: ["KEY"], programs, queues: { greetings: { to: "greet" } } };
  return site.write("shop", fields, { version });
}

async function monitoring(muster: Operator): Promise<void> {
  await muster.ok("members --all --state alive", /alan/);
  await muster.ok("health --wait --may-fail 1 --copies --timeout 60s");
  await muster.says(
    "status --verbose",
    /^(?![^]*Cannot check applications)[^]*Last complete backup/,
  );
  await muster.ok("status --cluster --json", /"0\.\d+\.\d+"/);
  await muster.ok("status");
  await muster.ok("top --once", /grace/);
  await muster.ok("why master");
  await muster.ok("why alan", /alan/);
  await muster.ok("why shop/greet", /alan/);
  await muster.ok("rtt ada grace");
  await muster.ok("stats --node grace --json");
  await muster.ok("disk shop", /ada/);
  await muster.ok("groups");
  await muster.ok("certs list");
  await muster.ok("postgres status");
  await muster.ok('call muster.history {"range":"24h"}', /"marks"/);
}

async function keys(muster: Operator): Promise<void> {
  const { revision } = JSON.parse(await muster.ok("kv put app/color blue --json"));
  await muster.ok("kv cas app/color blue red");
  await muster.ok("kv cas app/owner ada --absent");
  await muster.ok(`kv get app/color --revision ${revision}`, /blue/);
  await muster.until("kv get app/color --stale", /red/);
  await muster.ok('kv txn {"then":[{"type":"put","key":"app/size","value":1}]}');
  await muster.ok("kv list app/ --keys --limit 2", /color\napp\/owner/);
  await muster.says(`kv watch --prefix app/ --from ${revision} --timeout 1s`, /app\/size/);
  const exported = await muster.ok("kv export --prefix app/");
  await muster.ok("kv del --prefix app/");
  await muster.ok("kv import -", /3/, exported);
  await muster.ok("kv del --prefix app/");
  await muster.ok("lock nightly --ttl 5s --try -- true");
  await muster.ok("locks");
  await muster.ok("leases");
}

async function queues(muster: Operator): Promise<void> {
  const settings = "--attempts 2 --backoff 1s --max-backoff 1m --concurrency 4 --rate 100/s " +
    "--run-timeout 1m --lease 20s --dedup-window 1m --unique --keep-results 1h --history 1h " +
    "--group-concurrency 2 --group-rate 50/s --max-jobs 100 --max-bytes 1M --max-ids 100";
  await muster.ok(`queue create mail --to greet --topics mail.> ${settings}`);
  await muster.ok("queue create review");
  await muster.ok("queue alter mail --rate none");
  await muster.ok("queue put mail 1 --group a --key k --priority 3 --ttl 1h --wait", /sesame/);
  await muster.ok("queue pause mail");
  await muster.ok("queue put mail --lines", /^/, "2\n3\n");
  await muster.ok("queue put mail 4 --id late --reuse-id --delay 1h");
  await muster.ok("publish mail.new 5 --wait");
  await muster.ok("queue signal mail late go 1 --id first");
  await muster.ok("queue job mail late", /delayed/);
  await muster.ok("queue peek mail --state done --since 1h --reverse --limit 5");
  await muster.ok("queue retry mail --state delayed");
  await muster.ok("queue cancel mail late --kill");
  await muster.ok("queue move mail review");
  await muster.ok("queue show review --json", /"ready":3/);
  await muster.ok("queue purge review");
  await muster.ok("queue resume mail");
  await muster.ok("queue list", /review/);
  const times = "--cron @yearly --tz Europe/Riga --missed skip --overlap allow --priority 1";
  await muster.ok(`schedule set yearly --queue review ${times} 6`);
  for (const each of ["pause", "resume", "run", "show"]) await muster.ok(`schedule ${each} yearly`);
  await muster.ok("schedule list", /yearly/);
  await muster.ok("schedule remove yearly");
  for (const name of ["mail", "review"]) await muster.ok(`queue delete ${name} --force`);
}

async function services(muster: Operator): Promise<void> {
  await muster.ok('policy set greet {"timeoutMs":20000,"balance":"round-robin"}');
  await muster.ok('route set hello {"else":"v2"}');
  await muster.ok("policy list", /greet/);
  await muster.ok("route get hello", /v2/);
  await muster.ok("call greet 1 --key ada --idempotent", /sesame/);
  await muster.ok("query greet 1", /sesame[^]*sesame[^]*sesame/);
  await muster.ok("services greet", /round-robin[^]*alan/);
  await muster.ok("policy del greet");
  await muster.ok("route del hello");
  await muster.ok("tx list");
}

async function security(muster: Operator): Promise<void> {
  await muster.ok("role ci see deploy:shop enqueue:mail");
  await muster.ok("role", /deploy:shop/);
  for (const kind of ["--role ci --expires 30m --note builds", "--join --uses 2"]) {
    const { id } = JSON.parse(await muster.ok(`token create ${kind} --json`));
    await muster.ok("token list", new RegExp(id));
    await muster.ok(`token revoke ${id}`);
  }
  await muster.ok("role ci --delete");
  await muster.ok("ca");
  await muster.ok("ca --export", /BEGIN CERTIFICATE/);
}

async function applications(muster: Operator): Promise<void> {
  const version = crypto.randomUUID();
  await muster.ok("secret set shop OTHER --detach", /^/, "1");
  await muster.ok("secret list shop", /OTHER/);
  await muster.ok("secret delete shop OTHER");
  await muster.ok(`deploy ${writeShop(muster.site, version)} --dry-run`);
  await muster.ok(`deploy ${writeShop(muster.site, version)} --message ${version} --force`);
  await muster.ok("releases shop", new RegExp(version));
  for (const node of ["ada", "grace"]) {
    assertEquals(await muster.exec(`shop --node ${node}`, "cat version"), version);
  }
  await muster.ok("rollback shop");
  await muster.ok("maintenance shop");
  await muster.ok("maintenance shop --off");
  await muster.ok("prune shop --keep 1");
  await muster.ok("prune shop --caches --node ada");
  await muster.ok("drain alan");
  await muster.ok("drain alan --undo");
  const programs = { idle: { command: "exec sleep 999", protocol: "none", minHealthyMs: 0 } };
  await muster.ok(`deploy ${muster.site.write("trial", { project: "trials", programs })}`);
  await muster.ok("releases --project trials", /trial/);
  await muster.ok("undeploy trial --purge --yes");
}

async function programsAndLogs(muster: Operator): Promise<void> {
  const word = crypto.randomUUID();
  await muster.until("query greet 1", /sesame[^]*sesame[^]*sesame/);
  await muster.ok("scale shop/greet 2 --node ada");
  await muster.ok("scale shop/greet 1 --rolling");
  await muster.ok("reload shop/greet --node grace");
  await muster.ok("restart shop/greet --rolling");
  await muster.ok("stop shop/greet --node ada");
  await muster.ok("start shop/greet");
  await muster.ok("ps --node ada", /greet/);
  await muster.until(`query greet "${word}"`, /sesame[^]*sesame[^]*sesame/);
  const filter = `--since 1h --grep ${word.toUpperCase()} --ignore-case --lines 9`;
  await muster.until(`logs shop ${filter}`, new RegExp(`(${word}[^]*){3}`));
  await muster.says("logs shop/greet --node grace --follow --timeout 1s", new RegExp(word));
  await muster.ok("schedule run shop/report");
  await muster.until("logs shop/report", /reported/);
}

async function backups(muster: Operator): Promise<void> {
  await muster.ok("backups setup --every 2h --keep-daily 9");
  await muster.ok("backups run", /is complete/);
  await muster.ok("backups list", /complete/);
  await muster.ok("backups verify", /is complete/);
  await muster.ok(`backup ${muster.site.folder}/state.backup`);
}

async function alerts(muster: Operator): Promise<void> {
  await muster.ok("alerts silence 1h alan");
  await muster.ok("alerts list", /team[^]*alan/);
  await muster.ok("alerts test team");
  await muster.ok("alerts silence 0 alan");
}

/** The groups by name. They need the application `shop`, backups, and the alert channel `team`. */
export const EVERYDAY_COMMANDS: Readonly<Record<string, (muster: Operator) => Promise<void>>> = {
  monitoring,
  keys,
  queues,
  services,
  security,
  applications,
  "programs and logs": programsAndLogs,
  backups,
  alerts,
};
