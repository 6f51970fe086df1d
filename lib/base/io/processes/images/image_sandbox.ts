/**
 * Starts programs in container images without a daemon or privileges. It uses overlayfs for the
 * root, bubblewrap (`bwrap`) for isolation, and pasta for a private network.
 */
import {
  ClusterError,
  formatAddress,
  type ImageFeature,
  type ImageRoot,
  type Isolation,
  type OwnNetwork,
  type ProgramStart,
  shellQuoted,
  type TerminalWindow,
} from "../../../core/mod.ts";
import { failureOf, type Launch } from "../launch.ts";
import type { SandboxHost } from "../sandbox_host.ts";
import { CONFINEMENT, HOME } from "../sandbox_mounts.ts";
import { OUTER } from "../sandbox_scripts.ts";
import { shellLine } from "../shell_words.ts";
import { Bridges, LOOPBACK } from "./bridges.ts";
import { entryOf, NOT_FOUND } from "./entry.ts";
import { CREATE_FIFOS, innerLaunches } from "./exec_shell.ts";
import { closingScript, hostsScript, translationScript } from "./host_names.ts";
import { hostShell, HostTools, SYSTEM_PATH } from "./host_tools.ts";
import {
  awaitScript,
  configureScript,
  forwardedPorts,
  type Forwards,
  pastaScript,
  RESOLVER_FILES,
} from "./network.ts";
import { outerNamespace, PROCESS_ONE_OPTIONS } from "./process_one.ts";
import { removeCommand, type Root, rootOf } from "./root.ts";
import { oneUserFilter } from "./seccomp.ts";
import { CREATE_TERMINALS, terminalsMount, terminalsOf } from "./terminals.ts";
import { checkPool, enterPool } from "./user_pool.ts";
import { OPEN_INNER_NAMESPACE } from "./users.ts";
import { MEMORY_NOTE, MOUNT_MEMORY, WritableLayers } from "./writable_layers.ts";

/** Prints why this host cannot give a sandbox a private network, or nothing if it can. */
const NETWORK_CHECK_SCRIPT = `if ! command -v pasta >/dev/null; then
  echo 'pasta is missing. Install it, as in apt install passt'
elif ! command -v ip >/dev/null; then
  echo 'ip is missing. Install it, as in apt install iproute2'
elif ! [ -c /dev/net/tun ] || ! (: <>/dev/net/tun); then
  echo 'the node cannot open /dev/net/tun. It needs mode 0666, and the systemd unit must allow it'
fi`;

/** Advice for the errors with which the trial run of a sandbox can fail. */
const FIXES: readonly { readonly pattern: RegExp; readonly fix: string }[] = [
  { pattern: /(unshare|setsid|mount): not found/, fix: "Install util-linux and mount" },
  { pattern: /nft: (command )?not found/, fix: "Install nftables, as in apt install nftables" },
  {
    pattern: /rules\.nft|netlink/i,
    fix: "The kernel needs the modules nft_chain_nat, nft_nat, nft_ct and nft_reject_ipv4",
  },
  {
    pattern: /^(unshare|setpriv):/,
    fix: "With AppArmor, as on Ubuntu, the node needs its own profile: run muster machine " +
      "upgrade, or see docs/reference/deployment.md#apparmor",
  },
  {
    pattern: /^mount:/,
    fix: "An overlay needs Linux 5.11, and --data on a file system such as ext4 or XFS",
  },
];

/**
 * Runs programs in images. The process tree is that of a plain `Sandbox`, but the first shell
 * enters new namespaces and mounts the overlay before it starts `bwrap`:
 *
 *     sh (OUTER) ── bwrap ── bwrap (pid 1) ── sh (inner) ── the program
 *     sh (keeper) ── pasta
 *
 * The inner shell reports how the program ended, and the first shell (`OUTER`) ends the same way.
 * `process_one.ts` has the tree for a program that is process 1.
 *
 * The keeper is a shell that cleans up. It has its own session, so that the network outlasts the
 * stop signal. It reads a FIFO that the first shell and process 1 hold open. When both have ended,
 * the keeper stops pasta and removes the writable layer, even if the node has died.
 */
export class ImageSandbox {
  /** The writable layers of its processes. */
  readonly layers: WritableLayers;
  readonly #host: SandboxHost;
  readonly #directory: string;
  readonly #trials = new Map<string, Promise<void>>();
  #tools: HostTools | undefined;

  /** It keeps its files in `directory`, and creates none until it is used. */
  constructor(host: SandboxHost, directory: string) {
    this.#host = host;
    this.#directory = directory;
    this.layers = new WritableLayers(directory);
  }

  /**
   * Checks with a trial run that this host supports one of these fields of an application.
   * Only a success is remembered, so a repaired host needs no restart.
   */
  enable(field: ImageFeature): Promise<void> {
    const trial = this.#trials.get(field) ?? this.#runTrial(field).catch((cause) => {
      this.#trials.delete(field);
      const what = field === "compose" ? "Compose files" : `applications with "${field}"`;
      const message = `This host cannot run ${what}: ${cause.message}`;
      throw new ClusterError("NOT_SUPPORTED", message, { cause });
    });
    this.#trials.set(field, trial);
    return trial;
  }

  /** How to start a program in a new sandbox. */
  launch(
    start: ProgramStart,
    isolation: Isolation,
    image: ImageRoot,
    window?: TerminalWindow,
  ): Launch {
    if (this.#tools === undefined) throw new Error("images have not been enabled");
    const { network, hostname } = image;
    const { facts, env: { TZ } } = this.#host;
    const pool = isolation.hasImageUsers ? enterPool(this.#host) : undefined;
    // A terminal needs script(1) as the program's parent.
    const isProcessOne = (image.isProcessOne ?? pool !== undefined) && !window && !image.tools;
    // The layer of a probe (a brief check) does not count towards the application's disk usage.
    const layer = this.layers.place(start.isProbe ? undefined : image.owner);
    const { scratch } = layer;
    const root = rootOf(this.#host, isolation, image, scratch, start.secrets);
    const cwd = image.cwd ?? start.cwd ?? isolation.release;
    // `image.cwd` is unset if the application has "runtime" instead of "image" in `services.json`.
    // The image then supplies only the system, and the code comes from the release.
    const isRuntime = image.cwd === undefined;
    // Some servers listen only at `HOSTNAME`. Older versions of pasta reach that address only
    // through the translation that comes with host names.
    const HOSTNAME = pool && network?.hosts?.().length ? hostname : undefined;
    const env = {
      ...TZ && { TZ },
      ...HOSTNAME && { HOSTNAME },
      ...image.env,
      ...isRuntime && { HOME },
    };
    const inside = { ...start, cwd, env: withNodeAddress(start.env, network) };
    const decided = { ...image, env, isProcessOne };
    const { words, preamble, inner } = entryOf(inside, decided, this.#tools, window, scratch);
    const bridges = new Bridges();
    // With a terminal, stderr is reserved for telling the node the terminal's device name.
    const note = window ? "" : `echo ${shellQuoted(MEMORY_NOTE)} >&2`;
    const hasTerminals = (window ?? inner) !== undefined;
    const prepare = [
      ...layer.isInMemory ? [MOUNT_MEMORY, note] : [],
      ...inner ? [CREATE_FIFOS] : [],
      ...hasTerminals ? [CREATE_TERMINALS] : [],
      root.prepare,
    ].join("\n");
    const forwards = openForwards(network, bridges);
    const scripts = this.#scripts({ ...root, prepare }, network, forwards, pool);
    const shell = ["/bin/sh", "-c", 'eval "$MUSTER_PREPARE"', "muster-isolate"];
    const command = [
      ...shell,
      ...isProcessOne ? outerNamespace(NOT_FOUND) : [],
      String(facts.bwrap),
      ...bwrapOptions(decided, pool !== undefined),
      ...root.options,
      ...hasTerminals ? terminalsMount(scratch) : [],
      ...words,
    ];
    // The scripts are passed as variables, because as arguments they would clutter `ps`.
    const variables = {
      ...scripts,
      PATH: SYSTEM_PATH,
      MUSTER_SCRATCH: scratch,
      MUSTER_HOSTNAME: hostname ?? "",
    };
    const options = { clearEnv: true, env: variables, cwd: "/" } as const;
    this.layers.add(layer);
    const release = () => {
      bridges.close();
      return this.layers.release(layer);
    };
    return {
      command,
      options,
      preamble: root.input + preamble,
      release,
      isProcessOne,
      pool,
      ...window && { terminals: (leader) => terminalsOf(leader, scratch) },
      ...inner && { inner: (leader) => innerLaunches(inner, { leader, scratch, pool }) },
    };
  }

  /**
   * The scripts that start a sandbox, by the environment variable that carries each.
   * `MUSTER_PREPARE` runs first, on the host. It starts the keeper, which runs `MUSTER_KEEP`, and
   * then runs `MUSTER_ENTER` in the new namespaces. Once that has configured a new network, it
   * writes a line to the FIFO, which tells the keeper to start pasta.
   */
  #scripts(
    root: Root,
    network: OwnNetwork | undefined,
    forwards: Forwards,
    pool: readonly string[] | undefined,
  ): Record<string, string> {
    // A sandbox that joins the network of a running process (`sharedWith`) starts no pasta.
    const created = network?.sharedWith === undefined ? network : undefined;
    const hosts = network?.hosts?.() ?? [];
    const filter = oneUserFilter().map((byte) => `\\${byte.toString(8)}`).join("");
    const pasta = created && pastaScript(created, forwards, this.#host.facts.uid === "0");
    const remove = `${removeCommand(pool)} "$MUSTER_SCRATCH"`;
    return {
      // The first `setsid` does not fork, so the keeper has left our group before the layer fills.
      MUSTER_PREPARE: `set -e
umask 022
mkdir -p -m 700 "$MUSTER_SCRATCH"
cd "$MUSTER_SCRATCH"
mkfifo alive
exec 6<>alive
setsid setsid --fork sh -c 'eval "$MUSTER_KEEP"' muster-keeper $$ <alive >/dev/null 6>&-
exec ${enterCommand(network, pool)} sh -c 'eval "$MUSTER_ENTER"' "$0" "$@"`,
      // The removal is tried twice, since the sandbox's last processes may still be writing.
      MUSTER_KEEP: `cd /
${pasta ? `if read -r _; then { ${pasta}; } & fi` : ""}
exec 2>/dev/null
while read -r _; do :; done
trap '' TERM
kill -TERM 0
${remove} || { sleep 1; ${remove}; }
kill -KILL 0`,
      MUSTER_ENTER: `set -e
${created ? closingScript(created) : ""}
${created ? `${configureScript(created)}\n${translationScript(created)}\necho >&6` : ""}
${root.prepare}
${pool ? OPEN_INNER_NAMESPACE : `printf ${shellQuoted(filter)} >seccomp; exec 7<seccomp`}
${network ? RESOLVER_FILES : ""}
${hostsScript(hosts)}
${root.mount}
${created ? awaitScript(forwards) : ""}
cd /
unset MUSTER_PREPARE MUSTER_KEEP MUSTER_ENTER MUSTER_SCRATCH MUSTER_HOSTNAME OLDPWD
set +e
${OUTER}`,
    };
  }

  /** Runs the host's shell in an empty image. */
  async #runTrial(field: ImageFeature): Promise<void> {
    const hasImageUsers = field === "users" || field === "compose";
    if (hasImageUsers) await checkPool(this.#host);
    const hasNames = field === "names" || field === "compose";
    const hasNetwork = field === "image" || hasNames;
    const named = { names: ["trial"], isOwn: false, ports: [{ port: 80, inside: 81, relay: 81 }] };
    const hosts = () => hasNames ? [named] : [];
    const problem = hasNetwork ? (await hostShell(NETWORK_CHECK_SCRIPT, [])).trim() : "";
    if (problem !== "") throw new Error(problem);
    this.#tools ??= await HostTools.find();
    const directory = this.#directory;
    await Deno.mkdir(`${directory}/empty`, { recursive: true });
    const image: ImageRoot = {
      layers: { directory, names: ["empty"] },
      user: { uid: 1000, gid: 1000 },
      env: {},
      cwd: "/",
      tools: [],
      ...hasNetwork && { network: { reachable: () => [], hosts, listen: 80 } },
    };
    const isolation = { release: directory, home: directory, volumes: [], hasImageUsers };
    const start = { command: ["echo ok"], isolation };
    const failure = await failureOf(this.launch(start, isolation, image));
    if (failure === undefined) return;
    const cause = failure.replaceAll(/\s+/g, " ");
    const fix = FIXES.find(({ pattern }) => pattern.test(cause))?.fix;
    throw new Error(fix === undefined ? cause : `${cause}. ${fix}`);
  }
}

/** The scripts open the keeper's FIFO as descriptor 6, and the seccomp filter as 7. */
function bwrapOptions({ user, hostname, isProcessOne }: ImageRoot, hasUsers: boolean): string[] {
  const identity = ["--uid", String(user.uid), "--gid", String(user.gid)];
  return [
    ...CONFINEMENT,
    ...hasUsers ? [] : ["--unshare-user", ...identity, "--seccomp", "7"],
    ...hostname === undefined ? [] : ["--unshare-uts", "--hostname", hostname],
    ...isProcessOne ? PROCESS_ONE_OPTIONS : ["--sync-fd", "6"],
  ];
}

/** The command that enters the namespaces in which the overlay is mounted, before `bwrap` runs. */
function enterCommand(network: OwnNetwork | undefined, pool?: readonly string[]): string {
  if (network?.sharedWith === undefined) {
    const unshare = pool ? `${shellLine(pool)} unshare` : "unshare --user --map-root-user";
    return `${unshare} --mount${network ? " --net" : ""}`;
  }
  // `sharedWith` is the id of the process whose network is joined. If it has no namespaces of its
  // own yet, this fails instead of joining the host's network: the pool has no right to that, and
  // Linux does not let a process enter the user namespace that it is already in.
  const nsenter = pool ? `${shellLine(pool)} nsenter` : "nsenter --user --preserve-credentials";
  return `${nsenter} -t ${network.sharedWith} --net unshare --mount`;
}

/**
 * Returns the ports that pasta must forward from a new network to the host. pasta reaches only
 * 127.0.0.1, so this opens a bridge (a TCP relay) for each other loopback address.
 */
function openForwards(network: OwnNetwork | undefined, bridges: Bridges): Forwards {
  if (network === undefined || network.sharedWith !== undefined) return new Map();
  const addresses = forwardedPorts(network);
  return new Map(addresses.map((each) => [each.inside ?? each.port, bridges.portFor(each)]));
}

/** Rewrites `MUSTER_CLUSTERIP` to the address at which the sandbox's network reaches the node. */
function withNodeAddress(
  env: ProgramStart["env"] = {},
  network?: OwnNetwork,
): Record<string, string> {
  const node = network?.reachable().find((each) => formatAddress(each) === env["MUSTER_CLUSTERIP"]);
  return node === undefined
    ? env
    : { ...env, MUSTER_CLUSTERIP: `${LOOPBACK}:${node.inside ?? node.port}` };
}
