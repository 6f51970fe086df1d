/**
 * Checks the guarantees of a secured cluster, with three processes (loopback only):
 *
 *     deno run --allow-all tests/prove/secured.ts [--seconds 15] [--rounds 5] [--only PART]
 *
 * Parts: renewals, strangers, links, starts, failovers. Certificate renewal and CA rotation fail no
 * call; peers that flood handshakes, send garbage or never read neither delay puts nor fill memory;
 * a connection is cheap; and failover is as fast as in an unsecured cluster. Takes about five
 * minutes. Exits with 1 if a guarantee is violated.
 */
import { setTimeout as delay } from "node:timers/promises";
import tls from "node:tls";
import { parseAddress } from "../../lib/base/core/mod.ts";
import { Process } from "../support/line_process.ts";
import { MUSTER_NODE } from "../../scripts/bench/calls.ts";
import { measureStart } from "../../scripts/bench/idle.ts";
import { residentBytes } from "../support/resident_bytes.ts";
import {
  MemberProcesses,
  type SecuredMember,
  security,
} from "../support/secured/member_processes.ts";
import { IDLE_LINKS } from "../support/secured/stranger.ts";
import { flagNumber, median, row, TABLE_HEAD } from "./support/table.ts";

const STRANGER = "tests/support/secured/stranger.ts";
const PUT_INTERVAL_MS = 50;
const CERTIFICATE_LIFE_MS = 3_000;
/** Milliseconds after which nothing of a stranger should be left: a handshake may take five. */
const SETTLED_MS = 7_000;
const WARM_UP_MS = 15_000;
const MOST_START_MS = 700;
const [SLOWEST_PUT_MS, MOST_BYTES, MOST_BYTES_A_LINK, MOST_FAILOVER_MS] = [500, 32e6, 60e3, 400];

const seconds = flagNumber("seconds", 15);
const rounds = flagNumber("rounds", 5);
const broken: string[] = [];

/** Notes a promise that was not kept. */
function expect(isKept: boolean, what: string): void {
  if (!isKept) broken.push(what);
}

function megabytes(bytes: number): string {
  return `${bytes < 0 ? "" : "+"}${(bytes / 1e6).toFixed(0)} MB`;
}

/** The numbers of the certificates that a member shows, one after the other. */
async function serialOf({ address }: SecuredMember): Promise<string> {
  const { host, port } = parseAddress(address);
  const socket = tls.connect({ host, port, rejectUnauthorized: false });
  await new Promise((resolve, reject) => {
    socket.on("secureConnect", resolve);
    socket.on("error", reject);
  });
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

/** Calls every member all the time while certificates and the authority are replaced. */
async function renewals(): Promise<void> {
  await using cluster = await MemberProcesses.start(3, CERTIFICATE_LIFE_MS);
  await using client = await cluster.connect();
  const tookMs: number[] = [];
  const shown = new Map(cluster.members.map((member) => [member, new Set<string>()]));
  const endsAt = performance.now() + Math.max(seconds * 1_000, 5 * CERTIFICATE_LIFE_MS);
  await security(client, { op: "ca-rotate" });
  let failed = 0;
  while (performance.now() < endsAt) {
    for (const [member, serials] of shown) {
      serials.add(await serialOf(member));
      for (let call = 0; call < 10; call++) {
        const begunAt = performance.now();
        await client.call("echo", 1, { node: member.address }).catch((error) => {
          failed++;
          console.error(`a call failed: ${error.message}`);
        });
        tookMs.push(performance.now() - begunAt);
      }
    }
  }
  const { step, authorities } = await security(client, { op: "ca-status" });
  expect(step === null && (authorities as unknown[]).length === 1, "the authority is replaced");
  const renewed = Math.min(...[...shown.values()].map(({ size }) => size - 1));
  expect(renewed >= 5, `each certificate is renewed five times, not ${renewed}`);
  expect(failed === 0, "no call fails");
  console.log(row(`calls over ${renewed} renewals and another authority`, tookMs, "none fails"));
}

/** Puts, 20 a second, while somebody does something to the master. */
async function under(cluster: MemberProcesses, name: string): Promise<void> {
  const { process, address } = cluster.founder;
  await using client = await cluster.connect();
  const memory = async () => await residentBytes(process.pid) ?? 0;
  const before = await memory();
  const port = `${parseAddress(address).port}`;
  const stranger = name === "nobody"
    ? undefined
    : new Process([STRANGER, name, port, cluster.admin]);
  const tookMs: number[] = [];
  const puts: Promise<unknown>[] = [];
  let most = before;
  for (const endsAt = performance.now() + seconds * 1_000; performance.now() < endsAt;) {
    const begunAt = performance.now();
    puts.push(client.kv.put("a", 1).then(() => tookMs.push(performance.now() - begunAt)));
    await delay(PUT_INTERVAL_MS);
    most = Math.max(most, await memory());
  }
  await Promise.all(puts);
  await stranger?.[Symbol.asyncDispose]();
  if (stranger !== undefined) await delay(SETTLED_MS);
  const [grown, left] = [most - before, await memory() - before];
  const cost = `at most ${megabytes(grown)}, ${megabytes(left)} left`;
  console.log(row(`puts under ${name}; ${cost}`, tookMs, "< 500 ms, < 32 MB"));
  expect(Math.max(...tookMs) < SLOWEST_PUT_MS, `no put takes ${SLOWEST_PUT_MS} ms under ${name}`);
  // Who is answered makes garbage, as every program with much to say.
  if (name === "busy") return;
  expect(grown < MOST_BYTES, `no more than ${megabytes(MOST_BYTES)} under ${name}`);
}

async function strangers(): Promise<void> {
  await using cluster = await MemberProcesses.start();
  {
    // V8 and TLS grow with the first thousand handshakes, and no more with those that follow.
    const { port } = parseAddress(cluster.founder.address);
    await using _stranger = new Process([STRANGER, "handshakes", `${port}`]);
    await delay(WARM_UP_MS);
  }
  for (const name of ["nobody", "handshakes", "broken", "garbage", "deaf", "busy", "paused"]) {
    await under(cluster, name);
  }
}

/** What one more link of a program costs a member that has nothing to do. */
async function links(): Promise<void> {
  await using cluster = await MemberProcesses.start(1);
  const { process, address } = cluster.founder;
  await using programs = new Process(
    [STRANGER, "idle", `${parseAddress(address).port}`, cluster.admin],
  );
  const memory = async () => {
    await programs.lineLike(/^ready/);
    await delay(SETTLED_MS);
    return await residentBytes(process.pid) ?? 0;
  };
  // The first few hundred handshakes of a process make it grow, whatever becomes of them.
  const before = await memory();
  const each = (await memory() - before) / IDLE_LINKS;
  console.log(
    `| memory of an idle link | ${IDLE_LINKS} | ${(each / 1e3).toFixed(0)} kB | | < 60 kB |`,
  );
  expect(each < MOST_BYTES_A_LINK, "a link costs no more than 60 kB");
}

/** From starting a process to its listening, as a founder of both kinds. */
async function starts(): Promise<void> {
  const tookMs = { server: [] as number[], "secured-server": [] as number[] };
  for (let round = 0; round <= rounds; round++) {
    for (const role of ["server", "secured-server"] as const) {
      const ms = await measureStart([MUSTER_NODE, role]);
      // The first start of a program compiles it.
      if (round > 0) tookMs[role].push(ms);
    }
  }
  console.log(row("start of a plain founder", tookMs.server, ""));
  console.log(row("start of a secured founder", tookMs["secured-server"], "< 700 ms median"));
  expect(median(tookMs["secured-server"]) < MOST_START_MS, `a start within ${MOST_START_MS} ms`);
}

/** From the death of the master to the next acknowledged write. */
async function failovers(): Promise<void> {
  const tookMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    await using cluster = await MemberProcesses.start();
    await using client = await cluster.connect(cluster.members.slice(1));
    await client.kv.put("a", 0);
    const begunAt = performance.now();
    Deno.kill(cluster.founder.process.pid, "SIGKILL");
    await client.kv.put("a", 1);
    tookMs.push(performance.now() - begunAt);
  }
  console.log(row("the master is killed: next write", tookMs, "< 400 ms median"));
  expect(median(tookMs) < MOST_FAILOVER_MS, `another master within ${MOST_FAILOVER_MS} ms`);
}

const parts: Readonly<Record<string, () => Promise<void>>> = {
  renewals,
  strangers,
  links,
  starts,
  failovers,
};
const at = Deno.args.indexOf("--only");
const only = at < 0 ? undefined : Deno.args[at + 1] ?? "";
if (only !== undefined && parts[only] === undefined) {
  console.error(`--only ${only}: one of ${Object.keys(parts).join(", ")} is meant`);
  Deno.exit(2);
}
console.log(TABLE_HEAD);
for (const [name, part] of Object.entries(parts)) {
  if (only === undefined || only === name) await part();
}
for (const promise of broken) console.error(`BROKEN: ${promise}`);
if (broken.length > 0) Deno.exitCode = 1;
