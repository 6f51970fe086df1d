/** Runs the tests of `sources.ts` in private network, PID and mount namespaces. */
import { hasCommands } from "../../../support/images.ts";
import { NEEDS_MOUNTS } from "../../../support/mount_namespace.ts";
import { outputOf } from "../../../support/output_of.ts";
import { NEEDS_RUNTIMES } from "./needs.ts";

const ROOT = new URL("../../../../", import.meta.url).pathname;
const ignore = NEEDS_RUNTIMES.ignore || NEEDS_MOUNTS.ignore ||
  !hasCommands("skopeo", "docker-registry", "podman", "openssl", "ip");
/** A command prefix that gives a loopback-only network, and an empty `/etc/containers`. */
const ISOLATED = [
  "unshare",
  "-npf",
  "--kill-child",
  "--mount-proc",
  "sh",
  "-ec",
  `ip link set lo up
   ip address add 10.77.0.1/32 dev lo
   mount -t tmpfs -o mode=755 none /etc/containers
   IN_OWN_NAMESPACES=1 "$@" >&2`,
  "sh",
];

Deno.test(
  "images come from registries, archives and Dockerfiles",
  { ignore, timeout: 400_000 },
  async () => {
    const scenario = [
      Deno.execPath(),
      "test",
      "-A",
      "--no-check",
      "tests/hosting/apps/images/sources.ts",
    ];
    await outputOf([...ISOLATED, ...scenario], ROOT);
  },
);
