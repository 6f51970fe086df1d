import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { hasCommands } from "../../../support/images.ts";

/** Mounts an overlay in a user namespace, and runs BusyBox in it, which must be static for that. */
const OVERLAY = `directory=$(mktemp -d)
trap 'chmod -R u+rwx "$directory"; rm -r "$directory"' EXIT
cd "$directory"
mkdir lower upper work root
cp /bin/busybox lower
unshare -Urm sh -ec 'mount -t overlay -o userxattr,lowerdir=lower,upperdir=upper,workdir=work none root
  unshare --root root /busybox true'`;

/** Options for a test of applications with `runtime`. */
export const NEEDS_RUNTIMES = { ignore: NEEDS_BUBBLEWRAP.ignore || !succeeds(OVERLAY) };

/** Options for a test of applications with `image`. */
export const NEEDS_IMAGES = {
  ignore: NEEDS_RUNTIMES.ignore || !hasCommands("pasta", "ip") ||
    !succeeds("test -c /dev/net/tun; : <>/dev/net/tun"),
};

/** Whether a shell script runs without an error. */
export function succeeds(script: string): boolean {
  return new Deno.Command("sh", { args: ["-ec", script] }).outputSync().success;
}
