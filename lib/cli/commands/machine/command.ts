import { checkTags } from "../../../base/core/mod.ts";
import { CONTEXT_FLAG } from "../../access/cluster_access.ts";
import { tagsOf, TIMEOUT_FLAG } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import { RECOVERY_FLAGS } from "../../arguments/repository_flags.ts";
import type { Command } from "../../command.ts";
import { aboutFlags, EXIT, UsageError } from "../../exit_code.ts";
import { checkDestination } from "../../ssh/mod.ts";
import { checkSelector } from "./addresses.ts";
import { isPackageName, isPlainTag } from "./host.ts";
import { NAMED_HOSTS } from "./limits.ts";
import { reboot } from "./reboot.ts";
import { remove } from "./remove.ts";
import { Session } from "./session.ts";
import { add, init } from "./set_up.ts";
import { upgrade } from "./upgrade.ts";

const NEW_HOST_FLAGS: readonly Flag[] = [
  { name: "tag", value: "K=V", isRepeatable: true, summary: "tag for these hosts' nodes" },
  {
    name: "address",
    value: "ADDR[,…]",
    isRepeatable: true,
    summary: "IP address, network or interface that members use (a private address)",
  },
];
const SOFTWARE_FLAGS: readonly Flag[] = [
  {
    name: "install",
    value: "PACKAGE[,…]",
    isRepeatable: true,
    summary: "system packages for these hosts and all later ones",
  },
  {
    name: "enable",
    value: "SERVER[,…]",
    isRepeatable: true,
    summary: "run a package's own server, such as redis-server (new ones are disabled)",
  },
  {
    name: "package",
    value: "FILE",
    isRepeatable: true,
    summary: "Muster's .tar.gz for an architecture (built from this program)",
  },
  { ...TIMEOUT_FLAG, summary: "how long a node may take to start, and to become healthy (2m)" },
];
const FORGET_FLAG: Flag = {
  name: "forget",
  value: "PACKAGE[,…]",
  isRepeatable: true,
  summary: "take system packages off the cluster's list; they stay installed",
};

const INIT: Omit<Command, "run"> = {
  name: "machine init",
  summary: "create a secured cluster on empty hosts, and log in",
  usage: ["machine init [USER@]HOST… [FLAGS]"],
  flags: [
    ...NEW_HOST_FLAGS,
    ...SOFTWARE_FLAGS,
    { name: "name", value: "NAME", summary: "name of the login (the start of the cluster's id)" },
    ...RECOVERY_FLAGS,
    { ...FORGET_FLAG, summary: "system packages of the backup that are not to be installed" },
  ],
  // MUSTER_NAME and MUSTER_TAG are meant for a node on this computer.
  ignoresVariables: true,
  details: "Installs a systemd unit that accepts deploys and isolates them. The hosts must reach " +
    "each other on TCP ports 8001 and 9001. With --from, the cluster is restored from a backup, " +
    "and runs nothing until muster resume. The credentials come from restic's variables, such as " +
    "RESTIC_PASSWORD. If you have a default login, it then stays the default.",
  examples: [["muster machine init root@ada root@grace root@alan --install nodejs", ""], [
    "muster machine init root@ada root@grace root@alan --from /mnt/backups",
    "",
  ]],
  arguments: [1, NAMED_HOSTS],
};

const ADD: Omit<Command, "run"> = {
  name: "machine add",
  summary: "join empty hosts to the cluster that you are logged in to",
  usage: ["machine add [USER@]HOST… [FLAGS]"],
  flags: [
    { name: "observer", summary: "less trusted hosts, which never vote or get the CA key" },
    ...NEW_HOST_FLAGS,
    ...SOFTWARE_FLAGS,
    FORGET_FLAG,
    CONTEXT_FLAG,
  ],
  details: "The hosts get the cluster's system packages and applications. --install also adds " +
    "packages to the present hosts. While images keep arriving, --timeout starts again. With " +
    "--observer, the hosts run an application only after muster deploy --approve NODE.",
  examples: [
    ["muster machine add root@grace root@alan --install postgresql,patroni,python3-etcd", ""],
    ["muster machine add root@edsger --tag role=worker", ""],
  ],
  arguments: [1, NAMED_HOSTS],
};

const UPGRADE: Omit<Command, "run"> = {
  name: "machine upgrade",
  summary: "install this version of Muster on the hosts, one at a time",
  usage: ["machine upgrade [[USER@]HOST…] [FLAGS]"],
  flags: [
    ...SOFTWARE_FLAGS,
    FORGET_FLAG,
    { name: "force", summary: "restart hosts although the cluster or a program is not healthy" },
    CONTEXT_FLAG,
  ],
  details: "The master is last. If the new build does not start or become healthy, that host " +
    "gets the previous one back, and the command stops. Hosts that have this build are not " +
    "restarted.",
  examples: [
    ["muster machine upgrade", "all members"],
    ["muster machine upgrade root@ada root@grace root@alan", "hosts that were set up by hand"],
  ],
  arguments: [0, NAMED_HOSTS],
};

const REBOOT: Omit<Command, "run"> = {
  name: "machine reboot",
  summary: "drain and reboot the hosts, one at a time",
  usage: ["machine reboot [NODE…] [FLAGS]"],
  flags: [
    {
      name: "force",
      summary: "go on although the cluster is not healthy, or a program fails to move",
    },
    {
      ...TIMEOUT_FLAG,
      summary: "how long a host may take to drain, to boot, and to catch up (15m)",
    },
    CONTEXT_FLAG,
  ],
  details: "NODE is a member's name, or its [USER@]HOST. Databases' primaries and volumes with a " +
    "standby move first. The command warns of programs that cannot move, which are down " +
    "meanwhile. It stops at a host that does not come back healthy.",
  examples: [
    ["muster machine reboot", "all members, the master last"],
    ["muster machine reboot ada", "a host that muster status names after a kernel update"],
  ],
  arguments: [0, Infinity],
};

const REMOVE: Omit<Command, "run"> = {
  name: "machine remove",
  summary: "drain a member, remove it, and disable its unit",
  usage: ["machine remove NODE [FLAGS]"],
  flags: [{ name: "force", summary: "do not drain it first" }, {
    name: "yes",
    summary: "if it is down, recover or give up its volumes without asking",
  }, CONTEXT_FLAG],
  details: "NODE is a member's name, id or address, or its [USER@]HOST. A running member that " +
    "holds a volume without a standby is refused. If the member is down, the command shows which " +
    "standby, backup or copy replaces each volume, and what is lost. It then asks for " +
    "confirmation, and recovers the volumes. The host keeps its data directory.",
  examples: [["muster machine remove alan", ""]],
  arguments: [1, 1],
};

/** `muster machine …`: manages servers over SSH. */
export const machineCommand: Command = {
  name: "machine",
  summary: "set up, add, upgrade, reboot or remove servers over SSH",
  usage: ["machine init|add|upgrade|reboot|remove [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "Uses your ssh configuration and host keys, as root or with sudo. Hosts need Linux " +
    "with systemd and glibc. All hosts are checked before any is changed, and an interrupted " +
    "command can be repeated.",
  examples: [
    ["muster machine init root@ada root@grace root@alan", "a new cluster"],
    ["muster machine upgrade", "to the version of this program"],
  ],
  arguments: [0, 0],
  subcommands: {
    init: () => Promise.resolve(inSession(INIT, init)),
    add: () => Promise.resolve(inSession(ADD, add)),
    upgrade: () => Promise.resolve(inSession(UPGRADE, upgrade)),
    reboot: () => Promise.resolve(inSession(REBOOT, reboot)),
    remove: () => Promise.resolve(inSession(REMOVE, remove)),
  },
  run: () => Promise.resolve(EXIT.usage),
};

function inSession(
  command: Omit<Command, "run">,
  work: (session: Session) => Promise<void>,
): Command {
  return {
    ...command,
    async run(args, context) {
      if (command !== REMOVE && command !== REBOOT) checkArguments(args);
      await using session = new Session(args, context);
      await work(session);
      return EXIT.done;
    },
  };
}

function checkArguments(args: ParsedArguments): void {
  const hosts = args.positionals.map(checkDestination);
  const repeated = hosts.find((host, at) => hosts.indexOf(host) < at);
  if (repeated !== undefined) throw new UsageError(`${repeated} is named twice`);
  args.texts("address").forEach(checkSelector);
  const name = [...args.texts("install"), ...args.texts("forget")].find((n) => !isPackageName(n));
  if (name !== undefined) throw new UsageError(`"${name}" is not the name of a system package`);
  const server = args.texts("enable").find((each) => !isPackageName(each));
  if (server !== undefined) throw new UsageError(`"${server}" is not the name of a server`);
  const tag = args.rawTexts("tag").find((text) => !isPlainTag(text));
  if (tag !== undefined) {
    throw new UsageError(`Invalid --tag "${tag}": use letters, digits and _ . , : / @ + = -`);
  }
  try {
    checkTags(tagsOf(args, "tag"));
  } catch (error) {
    throw aboutFlags(error);
  }
}
