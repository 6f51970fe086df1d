/** Test options that skip a test on a machine that cannot run container images. */
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { hasCommands } from "../../../support/images.ts";

/** Succeeds if a user namespace can mount an overlay, and BusyBox is statically linked. */
const OVERLAY_CHECK = `directory=$(mktemp -d)
trap 'chmod -R u+rwx "$directory"; rm -r "$directory"' EXIT
cd "$directory"
mkdir lower upper work root
cp /bin/busybox lower
unshare -Urm sh -ec 'mount -t overlay -o userxattr,lowerdir=lower,upperdir=upper,workdir=work none root
  unshare --root root /busybox true'`;

/** For tests of `runtime`, which runs a release's files on an image's root file system. */
export const NEEDS_RUNTIMES = { ignore: NEEDS_BUBBLEWRAP.ignore || !succeeds(OVERLAY_CHECK) };

/** For tests of `image`, which also needs pasta to give each sandbox its own network. */
export const NEEDS_IMAGES = {
  ignore: NEEDS_RUNTIMES.ignore || !hasCommands("pasta", "ip") ||
    !succeeds("test -c /dev/net/tun; : <>/dev/net/tun"),
};

/** Whether a shell script runs without an error. */
export function succeeds(script: string): boolean {
  return new Deno.Command("sh", { args: ["-ec", script] }).outputSync().success;
}
