/** The scenario in which an update of the system's packages replaces the running software. */
import { assertEquals, assertMatch, assertNotEquals } from "@std/assert";
import { PYTHON } from "../../../lib/hosting/postgres/mod.ts";
import { sh } from "../machines/shell.ts";
import { until } from "../support/host_nodes.ts";
import type { DatabaseLab, Roles } from "./database_lab.ts";

const SERVERS = "/usr/lib/postgresql/*/bin";
const PATRONI = `$(${PYTHON[0]} -c 'import patroni; print(*patroni.__path__)')`;

/** Covers the installation with a copy that only the lab sees. The hosts must start afterwards. */
export async function usePrivatePackages(): Promise<void> {
  await sh(`for directory in ${SERVERS} ${PATRONI}; do
    copy=$(mktemp -d /run/package.XXXXXX)
    cp -a "$directory/." "$copy"
    mount --bind "$copy" "$directory"
  done`);
}

/** Each update is reported, and one command restarts the copies, the primary last. */
export async function packageUpdate(lab: DatabaseLab, roles: Roles): Promise<void> {
  const outdated = async () =>
    (await lab.status()).copies.filter(({ needsRestart }) => needsRestart).length;
  let { primary } = roles;
  for (const files of [`${SERVERS}/postgres`, `${PATRONI}/__init__.py`]) {
    assertEquals(await outdated(), 0);
    // As dpkg does it.
    await sh(`for file in ${files}; do
      mountpoint -q "$(dirname "$file")"
      cp -p "$file" "$file.new"
      mv "$file.new" "$file"
    done`);
    await until("all copies need a restart", async () => await outdated() === 3, 1_000);
    for (const status of ["muster status", "muster postgres status"]) {
      assertMatch(await lab.run(status), /needs a restart on .*muster postgres update db/s);
    }
    const output = await lab.run("muster postgres update db");
    assertEquals([...output.matchAll(/(\w+): switched/g)].at(-1)?.[1], primary.name, output);
    const next = (await lab.settled()).primary;
    assertNotEquals(next.name, primary.name);
    primary = next;
  }
  assertEquals(await outdated(), 0);
  assertMatch(await lab.run("muster postgres update db"), /is up to date/);
}
