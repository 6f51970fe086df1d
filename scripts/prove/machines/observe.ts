/**
 * What a cluster and its servers look like from outside.
 *
 * @module
 */
import { assert, assertEquals } from "@std/assert";
import type { Laptop } from "./laptop.ts";
import type { Machine } from "./machine.ts";
import { until } from "./shell.ts";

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
