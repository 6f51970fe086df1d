/**
 * What a cluster and its servers look like from outside.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import { primaryOf } from "../../../lib/hosting/apps/copies/mod.ts";
import type { CopyView } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { until } from "./shell.ts";

/** Longer than the time from the start of a problem to its alert. */
export const ALERT_MS = 90_000;

/** Part of the output of `muster members --json`. */
export interface Roster {
  readonly cluster: string;
  readonly members: readonly {
    readonly id: string;
    readonly name: string;
    readonly address: string;
    readonly state: string;
    readonly role: string;
    readonly tags: Record<string, string>;
  }[];
}

/** Waits until exactly these servers are members, all are alive, and one is the master. */
export function clusterOf(laptop: Laptop, servers: readonly Machine[]): Promise<Roster> {
  return until(async () => {
    const roster: Roster = JSON.parse(await laptop.run("muster members --json"));
    const members = roster.members.filter(({ state }) => state !== "left");
    assertEquals(
      members.map(({ address, state }) => `${address} ${state}`).sort(),
      servers.map(({ address }) => `${address}:8001 alive`).sort(),
    );
    assert(members.some(({ role }) => role === "master"), "There is no master");
    return { cluster: roster.cluster, members };
  });
}

/** Waits for three ready database copies without warnings, and returns the primary's host. */
export function settledPrimary(
  laptop: Laptop,
  servers: readonly Machine[],
  app = "db",
): Promise<Machine> {
  return until(async () => {
    const status = await laptop.run(`muster postgres status ${app} --json`);
    const [{ copies, problems }]: [{ copies: CopyView[]; problems: string[] }] =
      JSON.parse(status).databases;
    assertEquals(problems, []);
    assertEquals(copies.filter(({ isReady, note }) => isReady && !note).length, 3, status);
    const primary = servers.find(({ name }) => name === primaryOf(copies)?.member.name);
    assert(primary && copies.some(({ canTakeOver }) => canTakeOver), status);
    return primary;
  });
}

/** The executable of a server's running node. */
export function executableOf(server: Machine): Promise<string> {
  return server.run("readlink /proc/$(systemctl show muster -P MainPID)/exe");
}

/** When each server's node last started, in microseconds of a common clock. */
export function startTimesOf(servers: readonly Machine[]): Promise<number[]> {
  const show = "systemctl show muster -P ExecMainStartTimestampMonotonic";
  return Promise.all(servers.map(async (server) => Number(await server.run(show))));
}

/** Runs an action, and checks that it installs, configures and restarts nothing on the servers. */
export async function unchanged(
  servers: readonly Machine[],
  action: () => Promise<unknown>,
): Promise<void> {
  const list = `find /etc /usr/local /usr/lib/muster /var/lib/dpkg/status -printf '%p %C@\n' | sort
    ls -d /var/lib/* /var/cache/*; systemctl show muster -P InvocationID || true`;
  const look = async (): Promise<Set<string>> => {
    const lists = servers.map(async (server) =>
      (await server.run(list)).split("\n").map((line) => `${server.name}: ${line}`)
    );
    return new Set((await Promise.all(lists)).flat());
  };
  const before = await look();
  await action();
  assertEquals([...before.symmetricDifference(await look())], []);
}
