/**
 * Runs programs that print without end on three secured members, and then fills the disk that
 * holds their data. Exits with 1 after an election, if another program stops or misses a call, or
 * if the logs take the reserved space or never run out of space. It needs root, and runs in
 * namespaces of its own.
 *
 *     deno run -A tests/prove/logs.ts [SECONDS_PER_PHASE]
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { diskRoom } from "../../lib/base/io/disk/disk_space.ts";
import { run } from "../support/cli_harness.ts";
import { onSmallDisk } from "../support/full_disk.ts";
import { residentBytes } from "../support/resident_bytes.ts";
import { enterLoopbackNetwork } from "./support/network_lab.ts";
import { SecuredVoters, VOTER_NAMES } from "./support/secured_voters.ts";

/**
 * A node keeps 256 MiB free, counting its own reserve, and the other two allocate a reserve each.
 * The logs run out of the rest long before their own limit.
 */
const DISK_BYTES = (256 + 2 * 128 + 200) * 2 ** 20;
const PHASE_MS = Number(Deno.args[0] ?? 20) * 1_000;
/** How long the logs may take to run out of space. They need about 30 s on two cores. */
const FILL_TIMEOUT_MS = 180_000;
const DAEMON = { protocol: "none", minHealthyMs: 1 };
const APPLICATIONS = {
  quiet: {
    answer: {
      command: ["sh", "-c", 'while read -r n; do echo "call $n." >&2; echo $n; done'],
      protocol: "plain",
      minHealthyMs: 0,
    },
  },
  noisy: {
    lines: { ...DAEMON, command: ["yes", "a short line"], workers: 4 },
    errors: { command: ["sh", "-c", "yes failed >&2"], protocol: "plain", minHealthyMs: 0 },
    stray: { command: ["sh", "-c", `echo '{"type":"ready"}'; exec yes stray text`] },
    messages: { command: `echo '{"type":"ready"}'; exec yes '{"type":"log","message":"again"}'` },
    unbroken: { ...DAEMON, command: "tr '\\0' x < /dev/zero" },
  },
};

await enterLoopbackNetwork();
await onSmallDisk(DISK_BYTES, async (disk) => {
  await using voters = new SecuredVoters(disk, ["--deploys"]);
  await voters.startAll();
  const token = Deno.readTextFileSync(`${disk}/n0/admin.token`).trim();
  const muster = async (...args: string[]): Promise<string> => {
    const access = ["--clusterip", voters.addresses.join(), "--token", token];
    const { code, out, err } = await run([...args, ...access]);
    assertEquals(code, 0, `${args.join(" ")}: ${err}`);
    return out;
  };
  const { term } = await voters.admin.members();
  for (const [name, programs] of Object.entries(APPLICATIONS)) {
    Deno.mkdirSync(`${disk}/${name}`);
    Deno.writeTextFileSync(`${disk}/${name}/services.json`, JSON.stringify({ name, programs }));
    await muster("deploy", `${disk}/${name}`);
  }
  const pids = async () => (await muster("ps", "--json")).match(/"pid":\d+/g);
  const workers = await pids();
  assertEquals(workers?.length, 27);
  let calls = 0;

  async function phase(name: string, writes: boolean): Promise<void> {
    let slowestMs = 0;
    for (const end = performance.now() + PHASE_MS; performance.now() < end; await delay(50)) {
      const startedAt = performance.now();
      const node = VOTER_NAMES[++calls % 3] as string;
      assertEquals(await voters.admin.call("answer", calls, { node }), calls);
      if (writes) await voters.admin.kv.put("calls", calls);
      slowestMs = Math.max(slowestMs, performance.now() - startedAt);
      // The nodes' own output has every line too.
      for (const { events } of voters.nodes) (events as unknown[]).length = 0;
    }
    assertEquals([(await voters.admin.members()).term, await pids()], [term, workers]);
    assertEquals((await muster("logs", "quiet", "--grep", "call ")).split("\n").length, calls);
    const sizes = await Promise.all(voters.nodes.map(({ pid }) => residentBytes(pid)));
    const megabytes = sizes.map((bytes) => Math.round((bytes ?? 0) / 1e6)).join(", ");
    console.log(`${name}: slowest round ${Math.round(slowestMs)} ms; nodes of ${megabytes} MB`);
  }

  const dropNotices = () => muster("logs", "noisy", "--grep", "dropped");
  const deadline = performance.now() + FILL_TIMEOUT_MS;
  do {
    assert(performance.now() < deadline, "The logs did not run out of space");
    await phase("endless output", true);
  } while (!(await dropNotices()).includes("dropped: the disk is full"));
  // A node counts its own reserve as free, so the room is measured in its data directory.
  for (const name of VOTER_NAMES) {
    assert((diskRoom(`${disk}/${name}`) as number) > 0, `The logs took ${name}'s reserved space`);
  }
  await new Deno.Command("cp", { args: ["/dev/zero", `${disk}/filling`] }).output();
  await phase("no byte free", false);
  // The notice can still be read when no byte is free.
  assertMatch(await dropNotices(), /dropped: the disk is full/);
  Deno.removeSync(`${disk}/filling`);
  for (const name of VOTER_NAMES) {
    Deno.removeSync(`${disk}/${name}/logs/noisy`, { recursive: true });
  }
  await phase("space again", true);
  for (const name of VOTER_NAMES) Deno.statSync(`${disk}/${name}/logs/noisy`);
});
