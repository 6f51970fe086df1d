import { type IsolationOptions, shellQuoted } from "../../core/mod.ts";
import { pathFrom, withoutSecrets } from "./environment.ts";

/** Directories that some distributions link out of `/etc`. Their private files are hidden too. */
const LINKED_DIRECTORIES: readonly string[] = [
  ...["/etc/ssl/certs", "/etc/pki/ca-trust", "/etc/ca-certificates", "/etc/crypto-policies"],
  ...["/etc/alternatives", "/etc/fonts", "/var/lib/ca-certificates"],
];
/** What every sandbox can read. */
const SYSTEM_PATHS: readonly string[] = [
  ...["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/etc", "/sys"],
  ...["/var/lib/gems", "/var/cache/fontconfig", ...LINKED_DIRECTORIES],
];
/** Public files that libraries read, and that may be links to anywhere: see `LinkedFiles`. */
export const LINKED_FILES: readonly string[] = [
  ...["resolv.conf", "hosts", "hostname", "host.conf", "nsswitch.conf", "gai.conf", "services"],
  ...["protocols", "localtime", "timezone", "os-release", "machine-id", "mime.types"],
  ...["ld.so.cache", "ssl/cert.pem", "ssl/ca-bundle.pem", "ssl/certs/ca-certificates.crt"],
].map((name) => `/etc/${name}`);
/** Where a node's configuration is kept, whatever the modes of its files. */
const CONFIGURATION: readonly string[] = [
  ...["/etc/muster", "/usr/local/etc/muster", "/etc/default/muster", "/etc/sysconfig/muster"],
  "/etc/systemd",
];
/** The only variables of the node that a sandbox gets. */
const INHERITED: readonly string[] = ["PATH", "LANG", "LC_ALL", "TZ"];

/**
 * Prints facts as a kind, a name and a value, each ended by NUL. A shell looks, because Deno's
 * permissions may cover only the data directory.
 */
const SURVEY = `say() { printf '%s\\0%s\\0%s\\0' "$1" "$2" "$3"; }
${INHERITED.map((name) => `say env ${name} "$${name}"`).join("\n")}
PATH=$PATH:/usr/bin:/bin
present() { [ -e "$2" ] && say "$1" "$2" "$(readlink -f -- "$2")"; }
resolved() { say "$1" "$2" "$(readlink -f -- "$2" || printf %s "$2")"; }
for tool in bwrap setpriv bash; do say fact $tool "$(command -v $tool)"; done
for path in /proc/$$/fd/*; do [ ! -e "$path" ] || say descriptor "\${path##*/}" open; done
say fact ambient "$(grep '^CapAmb:.*[1-9a-f]' /proc/self/status)"
say fact uid "$(id -u)"; say fact gid "$(id -g)"; say fact user "$(id -un)"
say fact passwd "$(cat /etc/passwd)"; say fact group "$(cat /etc/group)"
set -- /etc /usr/local/etc ${LINKED_DIRECTORIES.map((path) => `${path}/`).join(" ")}
find "$@" ! -type l ! -perm -004 -prune -print | while IFS= read -r path; do
  if [ -r "$path" ] || [ -x "$path" ]; then present private "$path"; fi
done`;

/** Absolute paths as they were given, each with what it resolves to. */
export type ResolvedPaths = ReadonlyMap<string, string>;

type Fact = "bwrap" | "setpriv" | "bash" | "ambient" | "uid" | "gid" | "user" | "passwd" | "group";

/** What a sandbox is built from. */
export interface SandboxHost {
  /** The system's directories that exist. */
  readonly system: ResolvedPaths;
  /** Whether the node may read `LINKED_FILES`. If not, `system` has `resolv.conf`. */
  readonly copiesLinks: boolean;
  /** The paths in `/etc` that the node's user may read, but not everybody. */
  readonly private: ResolvedPaths;
  /** The operator's further paths. */
  readonly visible: ResolvedPaths;
  /** Those of them that do not exist yet. */
  readonly missing: readonly string[];
  /** The node's own files. */
  readonly hidden: ResolvedPaths;
  /** The file of the node's pool of user ids: see `images/user_pool.ts`. */
  readonly userPool: string | undefined;
  /** The variables that programs inherit. */
  readonly env: Readonly<Record<string, string>>;
  /** The descriptors above 2 that the node has inherited, and that its children inherit too. */
  readonly descriptors: readonly number[];
  /** The paths of tools, our ambient capabilities and our account, as far as they exist. */
  readonly facts: Readonly<Partial<Record<Fact, string>>>;
}

/** Looks at this machine, once for all sandboxes of a node. */
export async function surveyHost(
  { visible, hidden, userPool }: IsolationOptions,
): Promise<SandboxHost> {
  const ask = (how: string, paths: readonly string[]) =>
    paths.map((path) => `${how} ${shellQuoted(pathFrom(Deno.cwd(), path))}`);
  const copiesLinks = Deno.permissions.querySync({ name: "read" }).state === "granted";
  const script = [
    SURVEY,
    ...ask("present system", [...SYSTEM_PATHS, ...copiesLinks ? [] : ["/etc/resolv.conf"]]),
    ...ask("present found", visible),
    ...ask("resolved visible", visible),
    ...ask("resolved hidden", [...CONFIGURATION, ...hidden]),
  ].join("\n");
  const options = { env: withoutSecrets, stdin: "null", stderr: "null" } as const;
  const { stdout } = await new Deno.Command("sh", { args: ["-c", script], ...options }).output();
  const rows = [...new TextDecoder().decode(stdout).matchAll(/([^\0]*)\0([^\0]*)\0([^\0]*)\0/g)];
  const all = (wanted: string) =>
    new Map(
      rows.flatMap(([, kind, name = "", value]) => kind === wanted && value ? [[name, value]] : []),
    );
  return {
    system: all("system"),
    copiesLinks,
    private: all("private"),
    visible: all("visible"),
    missing: [...all("visible").keys()].filter((path) => !all("found").has(path)),
    hidden: all("hidden"),
    userPool: userPool && pathFrom(Deno.cwd(), userPool),
    env: Object.fromEntries(all("env")),
    descriptors: [...all("descriptor").keys()].map(Number).filter((number) => number > 2),
    facts: Object.fromEntries(all("fact")),
  };
}
