/** Checks that a host's apt would install a version of Patroni that loses no commits. */
import { isSafePatroni, OLDEST_PATRONI } from "../postgres/service/mod.ts";
import { about, refuse } from "./checks.ts";
import type { Host } from "./host.ts";
import { inParallel, type Session } from "./session.ts";

/** Throws if one of the hosts has, or would get, a Patroni that is too old. */
export async function refuseOldPatroni(session: Session, hosts: readonly Host[]): Promise<void> {
  const problems = await inParallel(hosts.filter(({ hasApt }) => hasApt), async (host) => {
    const report = await session.step(host, "policy", ["patroni"]);
    return about(host, patroniProblem(report("policy")));
  });
  refuse(problems.flat());
}

/** Decides from the lines of `apt-cache policy patroni`. apt itself reports an unknown package. */
export function patroniProblem(policy: readonly string[]): string | false {
  const installed = upstreamVersion(policy, "Installed");
  const candidate = upstreamVersion(policy, "Candidate");
  const version = installed ?? candidate;
  if (version === undefined || isSafePatroni(version)) return false;
  const fixes: string[] = [];
  if (candidate === undefined || !isSafePatroni(candidate)) {
    fixes.push(
      "add PostgreSQL's repository apt.postgresql.org, with apt install postgresql-common and " +
        "/usr/share/postgresql-common/pgdg/apt.postgresql.org.sh",
    );
  }
  if (installed !== undefined) fixes.push("run apt install patroni");
  return `its Patroni ${version} can lose commits, and Muster needs ${OLDEST_PATRONI} or later: ` +
    fixes.join(", then ");
}

/** A version without Debian's epoch and revision, as in `1:4.0.7-3~deb13u1`. */
function upstreamVersion(policy: readonly string[], label: string): string | undefined {
  return new RegExp(`^ *${label}: (?:\\d+:)?(\\d+(?:\\.\\d+)*)`, "m").exec(policy.join("\n"))?.[1];
}
