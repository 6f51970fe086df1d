import {
  ClusterError,
  type Isolation,
  type IsolationOptions,
  type ProgramStart,
  type TerminalWindow,
  utf8Bytes,
} from "../../core/mod.ts";
import { readWholeText } from "../../whole_files/mod.ts";
import { environmentOf } from "./environment.ts";
import { enterPool, ImageSandbox, TOOL_CAPABILITIES } from "./images/mod.ts";
import { failureOf, type Launch } from "./launch.ts";
import { type SandboxHost, surveyHost } from "./sandbox_host.ts";
import { LinkedFiles } from "./sandbox_links.ts";
import { checkWritable, CONFINEMENT, HOME, OWN_PROCESSES, sharedMounts } from "./sandbox_mounts.ts";
import { CREATE, innerScript, OUTER, startScript } from "./sandbox_scripts.ts";

const DROP_IN = "as isolate.conf in docs/deployment.md does";
const OPEN_DESCRIPTORS = "The node has inherited open files, which isolated programs inherit " +
  "too: start it without them, or install bash";
/** What to do about an error of `bwrap`. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [
    /Function not implemented/,
    "bwrap needs openat2, which systemd blocks: turn off DynamicUser and RestrictSUIDSGID, " +
    DROP_IN,
  ],
  [
    /mount(ing)? proc/i,
    "Parts of /proc are covered: remove ProtectKernelTunables, ProtectKernelLogs and " +
    `ProtectHostname from the systemd unit, ${DROP_IN}, ` +
    "or give Docker --security-opt systempaths=unconfined",
  ],
  [
    /namespace|[ug]id map|slave|pivot_root/i,
    "User namespaces are forbidden: allow them with the sysctls user.max_user_namespaces and " +
    "kernel.unprivileged_userns_clone, on Ubuntu with Muster's AppArmor profile (see " +
    "docs/reference/deployment.md#apparmor), or in " +
    "Docker with --security-opt seccomp=unconfined --security-opt apparmor=unconfined",
  ],
];

/**
 * Runs programs under bubblewrap. All these processes share one process group:
 *
 *     sh (OUTER) ── bwrap ─┬─ bwrap (pid 1) ── sh (inner) ── the program
 *                 outside  │  inside
 */
export class Sandbox {
  /** What the operator should know. */
  readonly warnings: readonly string[];
  /** Starts the programs that have an image. */
  readonly images: ImageSandbox;
  readonly #host: SandboxHost;
  readonly #links: LinkedFiles;
  readonly #command: readonly string[];
  readonly #env: Readonly<Record<string, string>>;

  private constructor(host: SandboxHost, directory: string) {
    const { bwrap, setpriv, bash, ambient, uid } = host.facts;
    if (bwrap === undefined) {
      throw refusal("bwrap is not in PATH. Install bubblewrap, as in apt install bubblewrap");
    }
    if (ambient && !setpriv) {
      throw refusal("bwrap refuses this node's capabilities. Install setpriv, from util-linux");
    }
    const user = userOf(host);
    this.#host = host;
    this.images = new ImageSandbox(host, directory);
    this.#links = new LinkedFiles(host, directory);
    this.#command = [
      ...ambient && setpriv ? [setpriv, "--ambient-caps=-all", "--inh-caps=-all"] : [],
      ...[bwrap, ...CONFINEMENT, ...sharedMounts(host), ...accountMounts(host, directory)],
    ];
    this.#env = { ...host.env, HOME, USER: user, LOGNAME: user };
    this.warnings = [
      ...host.missing.map((path) => `--isolate-path ${path} does not exist`),
      ...uid === "0" ? ["Isolation is weaker for root: run the node as another user"] : [],
      ...host.descriptors.length > 0 && bash === undefined ? [OPEN_DESCRIPTORS] : [],
    ];
  }

  /** See `Processes.isolate`. */
  static async open(data: string, options: IsolationOptions): Promise<Sandbox> {
    if (Deno.build.os !== "linux") throw refusal("that needs Linux");
    const directory = `${data}/muster.isolation`;
    const host = await surveyHost({ ...options, hidden: [data, ...options.hidden] });
    const sandbox = new Sandbox(host, directory);
    await sandbox.#try({ release: directory, home: directory, volumes: [] });
    await sandbox.images.layers.sweep(host.userPool ? enterPool(host) : undefined);
    return sandbox;
  }

  /** How to start a program in a new sandbox. Only an image needs to know of its terminal. */
  launch(start: ProgramStart, isolation: Isolation, window?: TerminalWindow): Launch {
    const { release, volumes, image } = isolation;
    for (const directory of [release, ...volumes]) checkWritable(this.#host, directory);
    const launch = image
      ? this.images.launch(start, isolation, image, window)
      : this.#launchOnHost(start, isolation);
    return { ...launch, command: [...closingDescriptors(this.#host), ...launch.command] };
  }

  /** A sandbox with the host's system directories. */
  #launchOnHost(start: ProgramStart, isolation: Isolation): Launch {
    const { release, home, volumes, hidesRoot, mounts = [], keepsProcessIds } = isolation;
    // A tool's home is the directory that it works on, which must stay absent if it has gone.
    const homeSource = home === release ? home : CREATE + home;
    const { cwd = release, env } = environmentOf(start, this.#env);
    const preamble = startScript(start.command, cwd, env);
    const hiddenRoot = hidesRoot && this.#host.facts.uid === "0" ? ["--uid", "65534"] : [];
    const bwrap = isolation.hasImageUsers
      ? [...enterPool(this.#host), ...this.#command, ...TOOL_CAPABILITIES]
      : [...this.#command, "--unshare-user", ...hiddenRoot];
    const command = [
      ...["/bin/sh", "-c", OUTER, "muster-isolate", ...bwrap, "--bind", homeSource, HOME],
      // A fence needs the PID namespace to find every process.
      ...keepsProcessIds && isolation.fence === undefined ? [] : OWN_PROCESSES,
      ...isolation.isOffline ? ["--unshare-net"] : [],
      ...this.#links.mounts(),
      ...[release, ...volumes].flatMap((path) => ["--bind", path, path]),
      ...mounts.flatMap((
        { from, to, isReadOnly },
      ) => [isReadOnly ? "--ro-bind" : "--bind", from, to]),
      ...["--remount-ro", "/", "/bin/sh", "-c", innerScript(), "sh"],
      String(utf8Bytes(preamble) + 1),
    ];
    return { command, options: { clearEnv: true, env: {}, cwd: "/" }, preamble };
  }

  /** Maintains what a launched process sees of the host, until it exits. */
  maintain(child: Deno.ChildProcess): void {
    void this.#links.followUntil(child.status);
  }

  async #try(isolation: Isolation): Promise<void> {
    const launch = this.launch({ command: ["/bin/sh", "-c", "echo ok"] }, isolation);
    const cause = await failureOf(launch);
    if (cause === undefined) return;
    const fix = FIXES.find(([pattern]) => pattern.test(cause))?.[1];
    throw refusal(fix === undefined ? cause : `${cause}. ${fix}`);
  }
}

function refusal(why: string): ClusterError {
  const message = `Cannot isolate programs: ${why}. See docs/isolation.md, or start with ` +
    "--isolate=false, which lets applications read the cluster's keys and each other's data";
  return new ClusterError("NOT_PERMITTED", message);
}

/**
 * The words that close the node's inherited descriptors: an open directory would lead out of the
 * sandbox. Only bash can name a descriptor above 9. `--posix` keeps it from reading `~/.bashrc`,
 * and `env` removes the variables that it adds. A launch must start with a plain shell.
 */
function closingDescriptors({ descriptors, facts: { bash } }: SandboxHost): string[] {
  if (descriptors.length === 0 || bash === undefined) return [];
  const closed = descriptors.map((number) => `${number}<&-`).join(" ");
  const script = `exec ${closed}; exec /usr/bin/env -u SHLVL -u _ "$@"`;
  return ["/bin/sh", "-c", 'exec "$@"', "sh", bash, "--posix", "-c", script, "bash"];
}

function userOf({ facts: { user, uid } }: SandboxHost): string {
  return user === undefined || user === uid ? "muster" : user;
}

/**
 * Gives our user an entry with the sandbox's home directory, which Java and SSH look up there. A
 * dynamic user of systemd, or one from LDAP, would have none without the sockets in `/run`.
 */
function accountMounts(host: SandboxHost, directory: string): string[] {
  const { uid, gid, passwd, group } = host.facts;
  const files = {
    passwd: passwd && `${userOf(host)}:x:${uid}:${gid}::${HOME}:/bin/sh\n${passwd}\n`,
    group: group && `${group}\n${userOf(host)}:x:${gid}:\n`,
  };
  Deno.mkdirSync(directory, { recursive: true, mode: 0o700 });
  return Object.entries(files).flatMap(([name, text]) => {
    if (text === undefined) return [];
    const path = `${directory}/${name}`;
    // An unchanged file is not written, so that a node starts on a full disk.
    Deno.writeTextFileSync(path, "", { append: true });
    if (readWholeText(path) !== text) Deno.writeTextFileSync(path, text);
    return ["--ro-bind", path, `/etc/${name}`];
  });
}
