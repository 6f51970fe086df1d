/** Refuses to upgrade hosts that are so far behind that this command cannot talk to their nodes. */
import { OLDEST_PEER_VERSION, releaseOfVersion } from "../../../base/core/mod.ts";
import { about, compareVersions, refuse, unitProblems } from "./checks.ts";
import type { Host } from "./host.ts";
import { inParallel, type Session } from "./session.ts";

/** Throws if a host has a version before the last release. It asks no node, and changes nothing. */
export async function refuseOutdated(session: Session, hosts: readonly Host[]): Promise<void> {
  const oldest = releaseOfVersion(OLDEST_PEER_VERSION);
  const problems = await inParallel(hosts, async (host) => {
    const version = await installedVersion(session, host);
    const isOutdated = version !== undefined && compareVersions(version, oldest) < 0;
    return about(
      host,
      isOutdated && `it has ${version}, which is more than one release behind: upgrade to ` +
          `${oldest} first, with the muster command of that release`,
    );
  });
  refuse(problems.flat());
}

/** A build's name starts with its version. Any other `muster` is asked, and may not answer. */
async function installedVersion(session: Session, host: Host): Promise<string | undefined> {
  if (unitProblems(host).length > 0) return undefined;
  const text = host.build || String((await session.step(host, "version"))("version"));
  return /\d+\.\d+\.\d+/.exec(text)?.[0];
}
