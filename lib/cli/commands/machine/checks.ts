import { HAS_APPARMOR_PROFILE, ISOLATES_BY_DEFAULT } from "../../../base/previous_release/mod.ts";
import { ClusterError, formatAge } from "../../../base/core/mod.ts";
import { compare } from "../../../base/std/semver/compare.ts";
import { parse } from "../../../base/std/semver/parse.ts";
import { flagOf, type Host } from "./host.ts";
import { BUILD_MEBIBYTES, MACHINE_CLOCK_SKEW_MS } from "./limits.ts";

/** An error whose details are printed below its message, one on each line. */
export function failure(message: string, lines: readonly string[] = []): ClusterError {
  return new ClusterError("FAILED", message, { details: { log: [...lines] } });
}

/** Throws if checks have found problems, and lists all of them. */
export function refuse(problems: readonly string[]): void {
  if (problems.length === 0) return;
  throw failure("Nothing was changed, because these checks failed:", [...new Set(problems)]);
}

/** Prefixes the problems that apply with their host. */
export function about({ destination }: Host, ...problems: (string | false)[]): string[] {
  return problems.flatMap((problem) => problem === false ? [] : `${destination}: ${problem}`);
}

/** Why the package cannot be installed on a host. */
export function platformProblems(host: Host): string[] {
  const { platform, missingTools, freeMebibytes } = host;
  return about(
    host,
    host.architecture === undefined && `it is ${platform}: use Linux on x86-64 or arm64`,
    !host.hasGlibc && "it has no glibc, and the package does not run on musl: use a " +
        "distribution such as Debian or Ubuntu",
    !host.hasSystemd && "systemd is not running: use a host that boots with it, or start the " +
        "node by hand as in docs/security.md",
    missingTools.length > 0 && `it lacks programs: install ${missingTools.join(", ")}`,
    freeMebibytes < BUILD_MEBIBYTES &&
      `/usr/lib has ${freeMebibytes} MiB free: make room for ${BUILD_MEBIBYTES} MiB`,
  );
}

/** Why hosts cannot become members of `cluster`, which is empty if it does not exist yet. */
export function entryProblems(hosts: readonly Host[], cluster: string): string[] {
  return hosts.flatMap((host) => {
    const { skewMs, data } = host;
    const twin = hosts.find(({ id }) => id === host.id && id !== "") ?? host;
    const isForeign = host.cluster !== "" && host.cluster !== cluster && !host.isRemoved;
    const away = `run systemctl disable --now muster there, and move ${data} away`;
    return platformProblems(host).concat(about(
      host,
      twin !== host && `it is the same machine as ${twin.destination}: name it once`,
      host.id !== "" && host.cluster === "" && namespaceProblem(host),
      Math.abs(skewMs) > MACHINE_CLOCK_SKEW_MS &&
        `its clock is ${formatAge(Math.abs(skewMs))} ${skewMs > 0 ? "ahead of" : "behind"} this ` +
          "computer's: run timedatectl set-ntp true on the one that is wrong",
      host.isOccupied && `${data} is not empty: move everything but volumes out of it`,
      host.isRemoved &&
        `${data} has the data of a removed member: move everything but volumes out of it`,
      isForeign &&
        `${data} has the data of another cluster, ${host.cluster}. To extend that cluster, run ` +
          `muster login ${host.destination} and muster machine add; to reuse the host, ${away}`,
    ));
  });
}

function namespaceProblem({ namespaces, getsProfile }: Host): string | false {
  if (namespaces === "forbidden") {
    return "user namespaces are forbidden, and isolation needs them: set the sysctl " +
      "user.max_user_namespaces to 15000 and, if it exists, kernel.unprivileged_userns_clone to 1";
  }
  return namespaces === "apparmor" && !getsProfile &&
    "AppArmor forbids user namespaces, and Muster's profile needs apparmor_parser: install the " +
      "package apparmor";
}

/** Why a unit cannot be pointed at the package. */
export function unitProblems(host: Host): string[] {
  return about(
    host,
    !/^\/usr\/local\/bin\/muster( |$)|^(\/\S*\/)?muster[\w.-]*( .*[^\\])?$/.test(host.command) &&
      "the ExecStart of muster.service must start with /usr/local/bin/muster: see " +
        "docs/deployment.md",
  );
}

/** Why a node would not start if an upgrade from `running` made isolation its default. */
export function isolationProblems(host: Host, running: string): string[] {
  const words = `${host.command} ${host.settings["FLAGS"] ?? ""} `;
  const deploys = host.settings["DEPLOYS"] === "true" || / --deploys(=true)? /.test(words);
  const hasChosen = "ISOLATE" in host.settings || / --isolate[= ]/.test(words);
  return about(
    host,
    deploys && !hasChosen && compareVersions(running, ISOLATES_BY_DEFAULT) < 0 &&
      "its applications are not isolated: first set MUSTER_ISOLATE=true in /etc/muster/muster.env " +
        "(see docs/reference/deployment.md#isolate-an-existing-node), or MUSTER_ISOLATE=false",
  );
}

/** Why a node of `version` would not start on a host where it needs our AppArmor profile. */
export function profileProblems(host: Host, version: string): string[] {
  // Older versions isolate only if told to, as every new host is.
  const isolates = (flagOf(host, "isolate") ?? String(host.cluster === "")) !== "false";
  // A member that runs without the profile does not depend on it.
  const dependsOnIt = isolates && host.namespaces === "apparmor" &&
    (host.cluster === "" || host.hasProfile);
  return about(
    host,
    dependsOnIt && compareVersions(version, HAS_APPARMOR_PROFILE) < 0 &&
      `AppArmor forbids the user namespaces that isolation needs, and Muster ${version} has no ` +
        "profile for that: run apt install bubblewrap apparmor-profiles, copy " +
        "/usr/share/apparmor/extra-profiles/bwrap-userns-restrict to /etc/apparmor.d, and run " +
        `systemctl reload apparmor. Images need Muster ${HAS_APPARMOR_PROFILE} or later there`,
  );
}

/** Orders two versions, ignoring pre-release suffixes. */
export function compareVersions(a: string, b: string): number {
  return compare(releaseOf(a), releaseOf(b));
}

/** Why a node of `version` cannot run beside these members: only consecutive versions can. */
export function versionProblems(version: string, members: ReadonlyMap<string, string>): string[] {
  return [...members].flatMap(([name, running]) => {
    const [older = "", newer = ""] = [version, running].sort(compareVersions);
    const { major, minor } = releaseOf(older);
    const { major: nextMajor, minor: nextMinor } = releaseOf(newer);
    const follows = nextMajor === major
      ? nextMinor <= minor + 1
      : nextMajor === major + 1 && !nextMinor;
    if (follows) return [];
    const fix = older === running
      ? `upgrade to the version after ${major}.${minor} first`
      : "use a newer muster";
    return `${name} runs ${running}, and ${version} would skip a version: ${fix}`;
  });
}

/** A build ID has a hash as its suffix, which must not count as a pre-release. */
function releaseOf(version: string): ReturnType<typeof parse> {
  return parse(/^\d+\.\d+\.\d+/.exec(version)?.[0] ?? "0.0.0");
}
