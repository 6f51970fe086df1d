/** Runs `database_scenario.ts` in a network of its own, since a server has fixed ports. */
import { assertStringIncludes } from "@std/assert";
import { succeeds } from "../../../hosting/apps/images/needs.ts";
import { NEEDS_OWN_TUN } from "../../../hosting/apps/images/own_tun.ts";
import { hasCommands } from "../../../support/images.ts";
import { canUnshare } from "../../../support/namespace.ts";
import { outputOf } from "../../../support/output_of.ts";

const ignore = NEEDS_OWN_TUN.ignore || !canUnshare() ||
  !hasCommands("restic", "docker-compose", "docker-registry", "nft", "pg_ctlcluster", "skopeo") ||
  !succeeds("/usr/bin/python3 -c 'import etcd, patroni.quorum'");

Deno.test(
  "a project's restore returns all its databases",
  { ignore, timeout: 600_000 },
  async () => {
    const isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
    const scenario = [Deno.execPath(), "run", "-A", "database_scenario.ts"];
    assertStringIncludes(
      await outputOf([...isolated, ...scenario], import.meta.dirname!),
      "Passed",
    );
  },
);
