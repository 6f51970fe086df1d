/**
 * Gives a node a `/dev/net/tun` of its own. When tests run as root, a `Host`'s node runs as another
 * user, who may be unable to open the machine's device.
 */
import type { Host } from "../host.ts";
import { NEEDS_IMAGES, succeeds } from "./needs.ts";

const IS_ROOT = Deno.uid() === 0;

/** For tests that call {@linkcode giveOwnTun}. */
export const NEEDS_OWN_TUN = {
  ignore: NEEDS_IMAGES.ignore ||
    (IS_ROOT && !succeeds(`unshare --mount sh -c '${createTun()} && : </dev/net/tun'`)),
};

/** The script that replaces the device. It must run in a mount namespace of its own. */
export function createTun(mode = "666"): string {
  return `mount -t tmpfs none /dev/net && mknod -m ${mode} /dev/net/tun c 10 200`;
}

/** Makes a host's node start in a mount namespace with such a device. */
export function giveOwnTun({ cluster: { prefixes } }: Host, mode?: string): void {
  if (!IS_ROOT) return;
  const prefix = ["unshare", "--mount", "sh", "-c", `${createTun(mode)} && exec "$@"`, "sh"];
  prefixes.set("ada", [...prefix, ...prefixes.get("ada")!]);
}
