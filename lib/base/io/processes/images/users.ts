/**
 * Lets a sandbox have its image's separate users and file owners, as rootless Podman does.
 *
 * The sandbox is built in the *user pool* (`user_pool.ts`), the node's user namespace with 65,536
 * ids, which thus owns the sandbox's mounts and network. Before anything of the image is loaded,
 * bubblewrap (`bwrap`) moves into an *inner* user namespace with the same ids. That owns nothing,
 * so the image's root has power only over the files that it sees and over its own processes.
 */
import { type ImageRoot, type ImageUser, shellQuoted } from "../../../core/mod.ts";
import { startScript } from "../sandbox_scripts.ts";
import { shellLine } from "../shell_words.ts";
import type { HostTools } from "./host_tools.ts";
import { bwrapCapabilities } from "./user_pool.ts";

/** Podman's defaults. Docker adds `audit_write`, `mknod` and `net_raw`, which need the host. */
const CAPABILITIES: readonly string[] = [
  ...["chown", "dac_override", "fowner", "fsetid", "kill", "net_bind_service"],
  ...["setfcap", "setgid", "setpcap", "setuid", "sys_chroot"],
];

/**
 * Creates the inner namespace, and opens it as descriptor 9. It runs in the pool, in the sandbox's
 * temporary directory. An id map must be set in one write. `dd` writes a block at once, whereas
 * some versions of `printf` write each line separately.
 */
export const OPEN_INNER_NAMESPACE = `mkfifo inner
unshare --user sh -c 'echo; exec sleep 60' >inner &
read -r _ <inner
printf '0 0 1\\n1 1 65535\\n' >ids
for map in uid_map gid_map; do dd if=ids status=none >/proc/$!/$map; done
exec 9</proc/$!/ns/user
kill -KILL $!
wait`;

/** Closes that descriptor inside the sandbox, since `bwrap` leaves it open. */
export const CLOSE_INNER_NAMESPACE = "exec 9<&-";

/** The options of `bwrap` that follow the mount of `/dev`, and precede an application's mounts. */
export const USERS_OPTIONS: readonly string[] = [
  ...["--userns2", "9", ...bwrapCapabilities(CAPABILITIES)],
  ...["--perms", "1777", "--tmpfs", "/dev/shm", "--mqueue", "/dev/mqueue"],
];

/** Lets every user open the standard streams, as programs do that log to `/dev/stdout`. */
export function shareStreams(tools: HostTools): string {
  // Standard error is copied to descriptor 8, so that the messages of `chmod` can be dropped.
  const streams = [0, 1, 8].map((descriptor) => `/proc/self/fd/${descriptor}`).join(" ");
  return `${shellLine(tools.command("chmod"))} 666 ${streams} 8>&2 2>/dev/null`;
}

/**
 * Lets only root and a user's group open the terminal. In a running sandbox, other users could
 * otherwise read what the operator types. Root stays its owner, so that the node can resize it.
 */
export function grantTerminal({ uid, gid }: ImageUser, tools: HostTools): string {
  const change = (tool: "chgrp" | "chmod", to: string) =>
    shellLine([...tools.command(tool), to, "/proc/self/fd/0"]);
  return uid === 0
    ? change("chmod", "600")
    : `${change("chgrp", `+${gid}`)} && ${change("chmod", "660")}`;
}

/** A `startScript` that the image's root runs, and whose command runs as `user`. */
export function startAs(
  { uid, gid, groups = [] }: ImageUser,
  command: readonly string[],
  cwd: string,
  env: Readonly<Record<string, string>>,
  tools: HostTools,
): string {
  // Without a `+`, `setpriv` would prefer an account of the image whose name is that number.
  const setpriv = [
    ...tools.command("setpriv"),
    `--reuid=+${uid}`,
    `--regid=+${gid}`,
    `--groups=+${[...new Set([gid, ...groups])].join(",+")}`,
    `--bounding-set=-all,+${CAPABILITIES.join(",+")}`,
    ...["--inh-caps=-all", "--ambient-caps=-all", "--"],
  ];
  return startScript(command, cwd, env, tools.command("env"), setpriv);
}

/**
 * Gives directories of the writable layer the owner and mode that they have in the image, which
 * they would otherwise hide. A link in a layer is not followed. It runs in the layer's parent.
 */
export function copyOwnersScript(paths: readonly string[], layers: ImageRoot["layers"]): string {
  return `(upper=$PWD/upper
cd -P ${shellQuoted(layers.directory)}
layers=$PWD
for path in ${shellLine(paths)}; do
  [ -d "$upper$path" ] || continue
  for name in ${shellLine(layers.names.toReversed())}; do
    cd -P "$layers/$name$path" 2>/dev/null && [ "$PWD" = "$layers/$name$path" ] || continue
    [ -O . ] && [ -G . ] || chown --reference=. "$upper$path"
    chmod --reference=. "$upper$path"
    break
  done
done)`;
}
