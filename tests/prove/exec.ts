/**
 * `muster exec` on three secured hosts, from a caller through one member to another: binary data
 * passes unchanged in bounded memory, and no lost party leaves a process. It needs root.
 *
 *     deno run -A tests/prove/exec.ts [--megabytes 1024]
 *
 * @module
 */
import { createHash, randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { isAlive } from "../support/is_alive.ts";
import { secondsUntil } from "../support/polling.ts";
import { DeployedShop } from "./support/deployed_shop.ts";
import { CLIENT_HOST, MEMBER_HOSTS, NetworkLab } from "./support/network_lab.ts";
import { useOf } from "../support/process_use.ts";
import { flagNumber } from "./support/table.ts";

const MIB = 2 ** 20;
/** The most that a node or the caller may grow. */
const GROWTH_BYTES = 128 * MIB;
/** How long the reader stalls: longer than any connection may be silent. */
const STALL_MS = 55_000;
/** Seconds in which a command must be gone: a connection's silence, and the time until SIGKILL. */
const GONE_SECONDS = 70;
/** Prints the ids of a shell, of its child, and of one in another session. All ignore SIGTERM. */
const FAMILY = "trap '' TERM; sleep 600 & a=$!; setsid sleep 600 & echo $$ $a $!; wait";

const megabytes = flagNumber("megabytes", 1_024);
const lab = await NetworkLab.enter();
await using shop = await DeployedShop.prepare(lab);
await shop.deploy({ parrot: { command: ["cat"], protocol: "plain", minHealthyMs: 0 } });
const { voters } = shop;

function exec(...command: string[]): Deno.ChildProcess {
  const streams = { stdin: "piped", stdout: "piped", stderr: "piped" } as const;
  return shop.command(["exec", "shop", "--node", "n1", "--", ...command], streams).spawn();
}

async function carry(): Promise<void> {
  const caller = exec("sh", "-c", "echo; exec cat");
  const [input, output] = [caller.stdin.getWriter(), caller.stdout.getReader()];
  await output.read();
  const pids = [caller.pid, ...voters.nodes.slice(0, 2).map(({ pid }) => pid)];
  const uses = pids.map((pid) => ({ pid, before: useOf(pid).memory, grown: 0 }));
  const sampling = setInterval(() => {
    for (const use of uses) use.grown = Math.max(use.grown, useOf(use.pid).memory - use.before);
  }, 50);
  const [sent, received] = [createHash("sha256"), createHash("sha256")];
  const send = async () => {
    for (let count = 0; count < megabytes; count++) {
      const bytes = randomBytes(MIB);
      sent.update(bytes);
      await input.write(bytes);
    }
    clearInterval(sampling);
    await input.close();
  };
  const sending = send();
  await delay(STALL_MS);
  const startedAt = performance.now();
  for (let part = await output.read(); !part.done; part = await output.read()) {
    received.update(part.value);
  }
  await sending;
  assertEquals((await caller.status).code, 0, await caller.stderr.text());
  assertEquals(received.digest("hex"), sent.digest("hex"));
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
  const grown = uses.map(({ grown }) => Math.round(grown / MIB)).join(", ");
  console.log(`${megabytes} MiB each way unchanged in ${seconds} s, after a stalled reader`);
  console.log(`The caller, the relay and the member grew by ${grown} MiB`);
  assert(uses.every(({ grown }) => grown <= GROWTH_BYTES));
}

type Repair = () => unknown;

async function lose(
  what: string,
  inflict: (caller: Deno.ChildProcess) => Repair | void | Promise<Repair>,
): Promise<void> {
  await voters.master();
  const works = () => exec("true").status.then(({ success }) => success);
  await secondsUntil("commands work", works);
  const caller = exec("sh", "-c", FAMILY);
  const { value } = await caller.stdout.getReader().read();
  const pids = new TextDecoder().decode(value).split(" ").map(Number);
  assertEquals(pids.filter(isAlive).length, 3);
  const repair = await inflict(caller);
  const seconds = await secondsUntil(what, () => !pids.some(isAlive), GONE_SECONDS);
  await repair?.();
  const { code } = await caller.status;
  const [said] = (await caller.stderr.text()).split("\n");
  console.log(`${what}: no process after ${seconds} s; exit code ${code} ${said}`);
  assert(code !== 0);
}

const crash = (index: number) => () => voters.kill(index).then(() => () => voters.start(index));

await carry();
await lose("The caller is killed", (caller) => caller.kill("SIGKILL"));
await lose("The caller goes silent", () => lab.cut(CLIENT_HOST));
await lose("The relay is killed", crash(0));
await lose("The relay loses the member", () => lab.cut(MEMBER_HOSTS[0], [MEMBER_HOSTS[1]]));
await lose("The member is killed", crash(1));
