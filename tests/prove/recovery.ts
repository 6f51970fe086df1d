/**
 * Backs up Gitea, Redmine and PostgreSQL under writes, with secrets, cron, a waiting workflow and
 * HTTPS. Then it destroys the three hosts and the laptop, and recovers on new ones: first from a
 * shared mount, then from SFTP, then from S3. Each version of restic reads what the other wrote.
 * Exits with 1 unless every write from before a backup is there, and no certificate is ordered.
 *
 * A rehearsal runs beside the first cluster. A cluster of its own meets the usual mistakes, and is
 * recovered from a REST server.
 *
 *     deno run -A tests/prove/recovery.ts [rehearsal] [mount] [sftp] [s3] [mistakes]
 *
 * It runs all parts by default. It needs root on Debian 12, current package lists and micromamba.
 * It installs Debian's packages on this machine and leaves them there. Nothing that it starts
 * afterwards can reach an outside network.
 *
 * @module
 */
import { assert, assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { HostNodes, until } from "./support/host_nodes.ts";
import { sh } from "./machines/shell.ts";
import { CLIENT_HOST, isInLab, NetworkLab } from "./support/network_lab.ts";
import { installBackupPackages, installPackages, PACKAGES_PATH } from "./real_apps/packages.ts";
import { Visitors } from "./real_apps/visitors.ts";
import { Generation, type ResticVersion } from "./recovery/generation.ts";
import {
  changeHostKey,
  type Repository,
  restServer,
  s3Server,
  sftpServer,
  sharedMount,
} from "./recovery/repositories.ts";
import { deployPostgres, Workload } from "./recovery/workload.ts";
import { TestCa } from "./support/test_ca.ts";

const PARTS = [rehearsal, mount, sftp, s3, mistakes];
const parts = PARTS.filter(({ name }) => Deno.args.length === 0 || Deno.args.includes(name));
assert(parts.length >= Deno.args.length, `The parts are ${PARTS.map(({ name }) => name)}`);
if (!isInLab()) {
  // The nodes cannot download it.
  await import("npm:acme-client@5.4.0");
  await installPackages();
  await installBackupPackages();
}
const lab = await NetworkLab.enter();
Deno.env.set("PATH", `${PACKAGES_PATH}:${Deno.env.get("PATH")}`);
// The lab's /run is in memory, so that no host waits for another's writes to one disk.
const directory = await Deno.makeTempDir({ dir: "/run" });
await using nodes = new HostNodes();
const ca = new TestCa(directory);
const [shared, overSsh, bucket, rest] = await Promise.all([
  sharedMount(),
  sftpServer(directory),
  s3Server(directory),
  restServer(directory),
  ca.start(86_400),
]);
let latest: Repository | undefined;
let subnets = 0;
let production = machines("0.14");
const workload = new Workload(
  production,
  new Visitors(Deno.readTextFileSync(`${directory}/trusted.pem`)),
);

if (parts[0] !== mistakes) await nodes.scenario(applications);
for (const part of parts) {
  await nodes.scenario(part);
}
console.log("Passed");

function machines(restic: ResticVersion, names = ["ada", "grace", "alan"]): Generation {
  return new Generation({ lab, nodes, directory }, ++subnets, restic, names);
}

async function applications(): Promise<void> {
  await Promise.all([production.found(), ca.point(production.hosts[0].address)]);
  production.laptop.write(".", { "root.pem": Deno.readTextFileSync(ca.rootFile) });
  await production.type(`muster certs setup --email ops@example.com --directory ${ca.directory} \
    --directory-ca root.pem`);
  await workload.deploy();
}

function mount(): Promise<void> {
  return recover(shared, "0.18");
}

function sftp(): Promise<void> {
  return recover(overSsh, "0.14");
}

function s3(): Promise<void> {
  return recover(bucket, "0.18");
}

/** The rehearsal's backup also serves for the recovery that follows it. */
async function backUp(repository: Repository): Promise<void> {
  if (repository === latest) return;
  await production.setUp(latest = repository);
  await workload.backUp();
}

async function recover(repository: Repository, restic: ResticVersion): Promise<void> {
  await backUp(repository);
  await production.destroy();
  const destroyedAt = Date.now();
  production = machines(restic);
  await ca.point(production.hosts[0].address);
  await production.restore(repository);
  await production.type("muster resume");
  console.log(`  everything runs again after ${Date.now() - destroyedAt} ms`);
  await workload.verify(production);
  await workload.untilCronRuns(destroyedAt);
  assertEquals(ca.orders, 1, "Only the first cluster may order a certificate");
}

async function rehearsal(): Promise<void> {
  await backUp(shared);
  // The time of a directory also shows a lock that has come and gone.
  const listRepository = () => sh('find "$1" -printf "%p %s %C@\\n" | sort', shared.words);
  const before = await listRepository();
  const copy = machines("0.14", ["spare"]);
  const [spare] = copy.hosts;
  await copy.restore(shared, "--map ada=spare,grace=spare,alan=spare");
  await until("the volumes are restored", async () => {
    const list = await copy.type("muster volume list");
    return list.match(/ spare +current/g)?.length === 3;
  }, 2_000);
  await nodes.powerOff(spare);
  await nodes.powerOn(spare);
  // The copy's cron is due at the same time.
  await workload.untilCronRuns(Date.now());
  assertMatch(await copy.type("muster backups run", 1), /muster resume/);
  assert(!spare.runs("^\\S*bwrap "), "The rehearsal runs a program");
  // Hooks, cron runs and the starts of workers are all logged.
  const logs = (app: string, code = 0) => copy.type(`muster logs ${app}/ --since 1d`, code);
  for (const app of ["db", "forge", "office", "tracker"]) {
    assertMatch(await logs(app, 1), /has no log|No member has a log/);
  }

  await copy.type("muster resume db");
  assertMatch(await logs("db"), /ready to accept connections/);
  assertMatch(await copy.type("muster exec db -- psql -c 'DELETE FROM notes'"), /DELETE [1-9]/);
  assert((await workload.notes()).some((note) => note.startsWith("charged")));
  assertEquals([spare.runs("^\\S*bwrap "), spare.runs("office.py|puma|gitea --config")], [
    true,
    false,
  ]);
  // A host looks up its router before it sends its first packet.
  const neighbors = ({ hosts }: Generation) => sh(`ip -n ${hosts[0].address} -4 neighbor`);
  assertEquals(await neighbors(copy), "", "The rehearsal has sent a packet");
  assertNotEquals(await neighbors(production), "");
  assertEquals(await listRepository(), before);
  await copy.destroy();
}

async function mistakes(): Promise<void> {
  await production.destroy();
  const cluster = machines("0.18", ["edsger", "barbara"]);
  await cluster.found();
  const refuses = async (repository: Repository, reason: RegExp, code = 1) =>
    assertMatch(await cluster.setUp(repository, code), reason);
  const given = (repository: Repository, variable: string) => ({
    ...repository,
    variables: `${repository.variables} ${variable}`,
  });
  await refuses({ ...shared, words: "/var/lib/backups" }, /a mount that they share/);
  await refuses(given(bucket, "AWS_SECRET_ACCESS_KEY=wrong"), /signature/);
  await refuses({ ...bucket, words: `${bucket.words}-missing` }, /bucket/i);
  await refuses(given(rest, "RESTIC_REST_PASSWORD=wrong"), /401/);
  await refuses(given(rest, "RESTIC_CACERT="), /unknown authority/);
  await cluster.type("ssh-keygen -q -t ed25519 -N sesame -f locked.key");
  await refuses(
    { ...overSsh, words: overSsh.words.replace("sftp.key", "locked.key") },
    /passphrase/,
    2,
  );

  const other = { ...overSsh, words: overSsh.words.replace("/sftp ", "/other ") };
  await deployPostgres(cluster, "sesame", { volumes: { data: { path: "data" } } });
  await cluster.setUp(other);
  assertMatch(
    await cluster.type("muster backups run", 1),
    /Missed volume:db\/data.*PostgreSQL[^]*is partial/,
  );
  await changeHostKey(directory);
  assertMatch(await cluster.type("muster backups run", 1), /another host key.*--sftp-hosts/);
  await cluster.type(`ssh-keyscan -t ed25519 -p 2222 ${CLIENT_HOST} > hosts`);
  await cluster.setUp({ ...other, words: `${other.words} --sftp-hosts hosts` });

  await deployPostgres(cluster, "sesame");
  await cluster.type("muster exec db -- psql -c 'CREATE TABLE answer AS SELECT 42'");
  await cluster.setUp(rest);
  await cluster.type("muster backups run; muster backups verify");
  await cluster.destroy();
  const copy = machines("0.14", ["edsger"]);
  await copy.restore(rest);
  await copy.type("muster resume");
  assertEquals(await copy.type("muster exec db -- psql -Atc 'TABLE answer'"), "42");
  await copy.destroy();
}
