/**
 * Proves `"tls": "auto"` against Pebble, on three hosts in an isolated network. It needs root.
 *
 *     deno run -A tests/prove/certificates.ts [MODE] [COMMAND OF MUSTER...]
 *
 * `faults` takes about six minutes: three voters renew under load while the master or the CA
 * fails. `members` has a voter and two `--join` machines; `etcd` has two voters and one. `resume`
 * kills the master, and then all members, between issuance and download. `renewal` follows the CA's
 * renewal information, and needs a Pebble with `/set-renewal-info/`, which Debian 12's lacks.
 * `members` and `etcd` end with the program on one `--join` machine, behind a forwarder.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import type { CertificateView } from "../../lib/hosting/certificates/mod.ts";
import { MAIN } from "../support/main_module.ts";
import { untilPasses } from "../support/polling.ts";
import { CLIENT_HOST, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { TestCa } from "./support/test_ca.ts";

const NAME = "shop.example.com";
const SERVER = [
  Deno.execPath(),
  "eval",
  'Deno.serve({ hostname: "127.0.0.1", port: +Deno.env.get("PORT") }, () => new Response("hello"))',
];
const [ADA, GRACE, ALAN] = MEMBER_HOSTS;
const [mode = "faults", ...given] = Deno.args;
const MUSTER = given.length > 0 ? given : [Deno.execPath(), "run", "-A", "--cached-only", MAIN];
const prove = {
  faults: proveFaults,
  members: proveMembers,
  etcd: proveMembers,
  resume: proveResume,
  renewal: proveRenewal,
}[mode];
assert(prove, "Expected faults, members, etcd, resume or renewal");

// The nodes cannot download it from inside the lab.
await import("npm:acme-client@5.4.0");
const lab = await NetworkLab.enter();
// The lab's own /run vanishes with it.
const folder = await Deno.makeTempDir({ dir: "/run" });
for (const name of ["NO_PROXY", "no_proxy"]) Deno.env.set(name, "*");
const ca = new TestCa(folder);
const nodes = new Map<string, Deno.ChildProcess>();
/** The hosts that visitors and commands use. */
const up = new Set<string>();

function passed(what: string): void {
  console.log(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${what}`);
}

async function output([command = "", ...args]: string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(command, { args, cwd: folder })
    .output();
  const [out = "", err] = [stdout, stderr].map((bytes) => new TextDecoder().decode(bytes));
  assert(success, `${args.join(" ")}: ${out}${err}`);
  return out.trim();
}

function muster(typed: string): Promise<string> {
  return output([
    ...MUSTER,
    ...typed.split(" "),
    "-e",
    [...up][0] ?? ADA,
    "--token",
    "@admin.token",
  ]);
}

/** Repeats a check until it does not throw. */
async function until<Result>(check: () => Result | Promise<Result>): Promise<Result> {
  return await untilPasses(check, { timeoutMs: 90_000, pollMs: 300 });
}

function spawn(log: string, command: string[]): Deno.ChildProcess {
  const args = ["-c", `exec "$@" >> ${log}.log 2>&1`, "sh", ...command];
  return new Deno.Command("sh", { args, cwd: folder, stdin: "null" }).spawn();
}

function start(host: string, ...flags: string[]): void {
  const own = [
    "--name",
    `n${host.at(-1)}`,
    "--host",
    host,
    "--data",
    `${folder}/${host}`,
    "--deploys",
    "--isolate=false",
    "--tag",
    `host=${host}`,
  ];
  if (mode === "etcd") own.push("--state", `etcd://${CLIENT_HOST}:2379/shop`);
  nodes.set(host, spawn(host, [...lab.on(host), ...MUSTER, ...own, ...flags]));
}

function kill(host: string): Promise<unknown> {
  const node = nodes.get(host) as Deno.ChildProcess;
  up.delete(host);
  node.kill("SIGKILL");
  return node.status;
}

function curl(host: string, ...words: string[]): Promise<string> {
  return output([
    "curl",
    "-sSf",
    "-m",
    "10",
    "--cacert",
    "trusted.pem",
    "--connect-to",
    `::${host}:`,
    ...words,
  ]);
}

/** Gets the page over a verified connection, and returns the certificate's serial number. */
async function visit(host: string): Promise<string> {
  const text = await curl(host, "-w", "%{certs}", `https://${NAME}/`);
  const [, serial] = /^hello.*?Serial Number:(\S+)/s.exec(text) ?? [];
  assert(serial, text);
  return serial;
}

/** Waits until all hosts serve the same certificate, other than `old`. */
function agreed(old?: string): Promise<string> {
  return until(async () => {
    const [serial = "", ...others] = new Set(await Promise.all([...up].map(visit)));
    assert(others.length === 0 && serial !== old, "The hosts have no common new certificate");
    return serial;
  });
}

function reports(problem: RegExp): Promise<CertificateView> {
  return until(async () => {
    const [view]: [CertificateView] = JSON.parse(await muster("certs --json")).certificates;
    assertMatch(String(view.problem), problem);
    return view;
  });
}

/** Another query makes it another CA, which starts an order at once. */
function setup(query = ""): Promise<string> {
  return muster(
    `certs setup --email ops@example.com --directory ${ca.directory}${query} --directory-ca ${ca.rootFile}`,
  );
}

async function deploy(flags = "", more: object = {}, on: object = {}): Promise<string> {
  const web = { command: SERVER, minHealthyMs: 0, on };
  const all = { web: { port: 443, tls: "auto" }, ...more };
  const programs = Object.fromEntries(
    Object.entries(all).map(([name, http]) => [name, { ...web, http: { hosts: [NAME], ...http } }]),
  );
  await Deno.mkdir(`${folder}/shop`, { recursive: true });
  await Deno.writeTextFile(
    `${folder}/shop/services.json`,
    JSON.stringify({ name: "shop", programs }),
  );
  return await until(() => muster(`deploy shop ${flags}`.trim()));
}

async function found(voters: readonly string[]): Promise<void> {
  start(ADA, "--secure", "--makeMasterOnError");
  await until(() => output(["sh", "-c", `grep . ${ADA}/admin.token > admin.token`]));
  for (const host of [GRACE, ALAN]) {
    const kind = voters.includes(host) ? "--voter" : "--join";
    start(
      host,
      "--clusterip",
      ADA,
      "--token",
      await until(() => muster(`token create ${kind}`)),
    );
  }
  await until(async () =>
    assertEquals(JSON.parse(await muster("members --json")).members.length, 3)
  );
}

async function master(): Promise<string> {
  const members: { role: string; address: string }[] =
    JSON.parse(await muster("members --json")).members;
  const host = members.find(({ role }) => role === "master")?.address.split(":")[0];
  assert(host !== undefined && up.has(host), "There is no master");
  return host;
}

async function restart(host: string): Promise<void> {
  start(host);
  await until(() => visit(host));
  up.add(host);
}

/** Restarts a host, and checks that it serves HTTPS on the first connection that it accepts. */
async function restartWithoutErrors(host: string): Promise<void> {
  const isClosed = (result: string) => result.includes("Failed to connect");
  await until(async () => assert(isClosed(await visit(host).catch(String))));
  start(host);
  const giveUpAt = performance.now() + 90_000;
  while (!up.has(host)) {
    await visit(host).then(() => up.add(host), (error) => {
      if (!isClosed(String(error)) || performance.now() > giveUpAt) throw error;
    });
  }
}

async function proveMembers(): Promise<void> {
  if (mode === "etcd") {
    const url = `http://${CLIENT_HOST}:2379`;
    spawn("etcd", ["etcd", "--listen-client-urls", url, "--advertise-client-urls", url]);
    await until(() => output(["curl", "-sf", `${url}/health`]));
  }
  const voters = mode === "etcd" ? [ALAN] : [];
  await Promise.all([ca.start(86_400), ca.point(GRACE), found(voters)]);
  // A CA that does not answer is stored unverified, and issues nothing.
  await until(() => muster("certs setup --email ops@example.com --directory https://127.0.0.1:1/"));
  await deploy("--approve n2");
  for (const host of [ADA, GRACE, ...voters]) up.add(host);
  const untrusted = muster(`certs setup --email ops@example.com --directory ${ca.directory}`);
  assertMatch(await untrusted.catch(String), /is not trusted .* pass --directory-ca/);
  assertMatch(await setup("ectory").catch(String), /is not an ACME directory/);
  // A certificate that was never issued leaves a member healthy.
  await muster("health --wait");
  assertEquals(ca.attempts, 0);
  await setup();
  const first = await agreed();
  passed(`one certificate, validated on an approved machine\n${await muster("certs")}`);

  assertEquals(
    await curl(GRACE, "-w", "%{redirect_url}", `http://${NAME}/a?b`),
    `Use HTTPS\nhttps://${NAME}/a?b`,
  );
  for (const scheme of ["http", "https"]) {
    assertMatch(
      await curl(ADA, "-k", `${scheme}://other.example.com/`).catch(String),
      /error: 404/,
    );
  }
  await deploy("", { plain: { port: 80 } });
  assertEquals(await curl(GRACE, `http://${NAME}/`), "hello");
  await kill(GRACE);
  await restartWithoutErrors(GRACE);
  assertEquals([await agreed(), ca.attempts], [first, 1]);
  passed("an unknown name, a deploy and a restart order nothing");

  await setup("?other");
  await agreed(first);
  passed("challenges come before a program on port 80");
  assertMatch(await muster("call n1 muster.metrics {}"), /muster_https_expiry_timestamp_seconds/);
  assertMatch(await muster("releases shop --json"), /"certificates":.*"state":"valid"/);
  const asking = muster('call n1 muster.cert-keys {"held":[]}');
  assert(await asking.then(() => false, () => true), "An admin must get no keys");

  const second = await agreed();
  await deploy("--approve n3", { web: { port: 443, tls: "auto", forward: true } }, { host: GRACE });
  await ca.point(ADA);
  await setup("?forwarded");
  await agreed(second);
  if (mode === "members") assertMatch(await visit(ALAN).catch(String), /Failed to connect/);
  await kill(ADA);
  await restart(ADA);
  passed("a member that only forwards answers the CA and serves, also after a restart");
  await proveRenaming();
  await provePurge();
}

/** A purge after an undeploy still finds the certificates, and keeps one that is shared. */
async function provePurge(): Promise<void> {
  await muster("undeploy shop");
  const http = { port: 443, tls: "auto", hosts: [NAME] };
  const programs = { web: { command: SERVER, minHealthyMs: 0, http } };
  const file = JSON.stringify({ name: "blog", programs });
  await Deno.writeTextFile(`${folder}/shop/services.json`, file);
  await muster("deploy shop");
  assertMatch(
    await muster("undeploy shop --purge --yes"),
    /shop.example.com: it is used by blog.*Deleted the certificate new.example.com\nshop: purged/s,
  );
  assertMatch(await muster("undeploy blog --purge --yes"), /Deleted the certificate shop/);
  assertEquals(JSON.parse(await muster("certs --json")).certificates, []);
  passed("a purge deletes a certificate with its last application");
}

/** Moves the site to a new domain, whose DNS record is wrong at first. */
async function proveRenaming(): Promise<void> {
  const renamed = "new.example.com";
  const redirectOf = (host: string, url: string) =>
    curl(host, "-o", "/dev/null", "-w", "%{http_code} %{redirect_url}", url);
  await ca.point(CLIENT_HOST);
  const web = { port: 443, tls: "auto", forward: true, hosts: [renamed], redirectFrom: [NAME] };
  assertMatch(await deploy("", { web }, { host: GRACE }), /certificate for new.example.com/);
  await reports(/could not validate/);
  await Promise.all([...up].map(visit));
  assertEquals(await redirectOf(ADA, `http://${renamed}/`), `307 https://${renamed}/`);

  await ca.point(ADA);
  await setup("?forwarded");
  for (const host of up) {
    await until(async () =>
      assertEquals(await redirectOf(host, `https://${NAME}/`), `308 https://${renamed}/`)
    );
    assertEquals(await curl(host, "-L", `https://${NAME}/`), "hello");
  }
  assertEquals(await redirectOf(ADA, `http://${renamed}/`), `308 https://${renamed}/`);
  passed("an old name is served until the new name has a certificate");
}

async function deployOnVoters(lifetimeSeconds: number): Promise<void> {
  await Promise.all([ca.start(lifetimeSeconds), ca.point(ALAN), found([GRACE, ALAN])]);
  await deploy();
  for (const host of MEMBER_HOSTS) up.add(host);
}

async function proveResume(): Promise<void> {
  await deployOnVoters(86_400);
  ca.isLagging = true;
  await setup();
  await until(() => assertEquals(ca.issued, 1));
  await kill(await until(master));
  await until(() => assert(ca.attempts > 1));
  assertEquals((await reports(/^null$/)).attempts, 1);
  passed("a new master resumes the order, and reports no failure");

  await Promise.all([...up].map(kill));
  ca.isLagging = false;
  await Promise.all(MEMBER_HOSTS.map(restart));
  await agreed();
  assertEquals([ca.orders, ca.issued], [1, 1]);
  passed("after a restart of all members, they serve the one certificate that was issued");
}

async function proveRenewal(): Promise<void> {
  await deployOnVoters(90 * 86_400);
  await setup();
  const first = await agreed();
  const text = await curl(ADA, "-w", "%{certs}", `https://${NAME}/`);
  await ca.recall(String(/-----BEGIN.*?END CERTIFICATE-----/s.exec(text)));
  // This asks for renewal information now, instead of in six hours.
  await setup();
  await agreed(first);
  // A `replaces` that is refused would cost a third request.
  assertEquals([ca.orders, ca.issued], [2, 2]);
  passed(`renewed when the CA suggested it\n${await muster("certs")}`);
}

async function proveFaults(): Promise<void> {
  // The last third must hold an election and the rest of the order, on a busy machine.
  await deployOnVoters(100);
  await setup();
  let serial = await agreed();
  assertEquals(ca.issued, 1);
  passed("three hosts serve one certificate");

  const failures: string[] = [];
  let [handshakes, isLoaded] = [0, true];
  const load = MEMBER_HOSTS.map(async (host) => {
    for (; isLoaded; await delay(100)) {
      if (!up.has(host)) continue;
      await visit(host).then(
        () => handshakes++,
        (error) =>
          up.has(host) && failures.push(`at ${Math.round(performance.now() / 1_000)} s: ${error}`),
      );
    }
  });
  await ca.point(ADA);
  serial = await agreed(serial);
  passed("renewed");

  for (const fault of ["killed", "cut off"]) {
    const victim = await until(master);
    const others = MEMBER_HOSTS.filter((host) => host !== victim);
    await ca.point(others[0] as string);
    if (fault === "cut off") await ca.start(86_400);
    let heal = () => {};
    // A master that is cut off still reaches the CA, and still has visitors.
    ca.midOrder = () => fault === "killed" ? kill(victim) : heal = lab.cut(victim, others);
    await until(async () => assert(await visit(others[0] as string) !== serial, "Not renewed"));
    assertEquals(ca.midOrder, undefined);
    heal();
    if (fault === "killed") await restart(victim);
    serial = await agreed(serial);
    passed(`renewed with the master ${fault} during the order; ${ca.attempts} attempts so far`);
  }
  assertEquals([ca.orders, ca.issued], [4, 4]);

  await ca.point(CLIENT_HOST);
  const causes = [[undefined, /check its DNS/], ["down", /Cannot reach/], [
    "slow",
    /did not answer/,
  ], ["limiting", /rate-limiting/]] as const;
  // A new Pebble has no earlier validation to reuse.
  await ca.start(86_400);
  for (const [fault, cause] of causes) {
    Object.assign(ca, { fault, attempts: 0 });
    await setup(`?${fault}`);
    const { problem, state } = await reports(cause);
    await delay(3_000);
    // A faulty CA also counts the request with which `certs setup` checks it as an attempt.
    assertEquals([state, ca.attempts, await agreed()], ["valid", fault ? 2 : 1, serial]);
    passed(`one attempt, and the old certificate serves: ${problem}`);
  }
  const victim = await until(master);
  await kill(victim);
  await restart(victim);
  assertEquals(ca.attempts, 2);
  await until(() => setup("?limiting"));
  assert(Number((await reports(/rate-limiting/)).nextOrderAt) > Date.now() + 3_000_000);
  assertEquals(ca.attempts, 3);
  passed("Retry-After outlasts a failover and another setup");

  ca.fault = undefined;
  await ca.point(GRACE);
  await setup();
  serial = await agreed(serial);
  await deploy("", { other: { port: 8080 } });
  await muster("ca --rotate");
  await delay(10_000);
  isLoaded = false;
  await Promise.all(load);
  assertEquals(failures.length, 0, failures[0]);
  passed(`a deploy and a rotation of the cluster's CA; ${handshakes} handshakes, and none failed`);

  await Promise.all(MEMBER_HOSTS.map(kill));
  await restart(GRACE);
  assertEquals(await agreed(), serial);
  passed("a member that restarts without a quorum serves it");
}

try {
  await prove();
  Deno.exit(0);
} catch (error) {
  console.error(
    await output(["sh", "-c", "tail -n 12 *.log"]),
    await muster("certs").catch(String),
  );
  console.error(error);
  Deno.exit(1);
}
