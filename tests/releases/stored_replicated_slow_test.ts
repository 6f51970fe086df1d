/** Runs `replicated_scenario.ts`, in a network of its own. */
import { assertStringIncludes } from "@std/assert";
import { NEEDS_IMAGES, succeeds } from "../hosting/apps/images/needs.ts";
import { NEEDS_RESTIC } from "../hosting/backups/backup_site.ts";
import { hasCommands } from "../support/images.ts";
import { canUnshare } from "../support/namespace.ts";
import { outputOf } from "../support/output_of.ts";
import { HAS_RELEASES } from "../support/release.ts";

const ignore = !HAS_RELEASES || NEEDS_IMAGES.ignore || NEEDS_RESTIC.ignore || !canUnshare() ||
  !hasCommands("docker-compose", "docker-registry", "nft", "pg_ctlcluster", "skopeo") ||
  !succeeds("/usr/bin/python3 -c 'import etcd, patroni.quorum'");

Deno.test("a replicated service of 4e32e387 opens whole, and its backup is restored", {
  ignore,
  timeout: 600_000,
}, async () => {
  const isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const scenario = [Deno.execPath(), "run", "-A", "replicated_scenario.ts"];
  assertStringIncludes(await outputOf([...isolated, ...scenario], import.meta.dirname!), "Passed");
});
