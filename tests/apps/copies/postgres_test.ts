import { assertStringIncludes } from "@std/assert";
import { NEEDS_BUBBLEWRAP } from "../../support/bubblewrap.ts";
import { outputOf } from "../../support/npm_package.ts";

const ROOT = new URL("../../../", import.meta.url).pathname;
const NEEDS = "unshare --net --mount true && command -v ip pg_ctlcluster && " +
  "/usr/bin/python3 -c 'import etcd, patroni.quorum'";
const ignore = NEEDS_BUBBLEWRAP.ignore ||
  !new Deno.Command("sh", { args: ["-c", NEEDS] }).outputSync().success;

Deno.test(
  "muster postgres loses no row with its primary's host",
  { ignore, timeout: 400_000 },
  async () => {
    const proof = ["run", "-A", "scripts/prove/postgres.ts", "--only", "kill-primary"];
    assertStringIncludes(await outputOf([Deno.execPath(), ...proof], ROOT), "Passed");
  },
);
