// Release cdff3962 knows no leases, so it must never run or manage an application with a standby.
import { assertStringIncludes, assertThrows } from "@std/assert";
import { pathToFileURL } from "node:url";
import { readApplication } from "../../lib/hosting/apps/config/mod.ts";
import { inFolder } from "../support/in_folder.ts";
import { MAIN } from "../support/main_module.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "./versioned_cluster.ts";

const ignore = !HAS_RELEASES;
const SHOP = {
  standby: true,
  volumes: { db: { path: "db" } },
  programs: { app: { command: "cat" } },
};

Deno.test(
  "release cdff3962 reads neither the field standby nor its stored programs",
  { ignore },
  async () => {
    const main = pathToFileURL(await mainOf("cdff3962"));
    const released = await import(new URL("lib/apps/config/mod.ts", main).href);
    const file = { name: "shop", ...SHOP };
    assertThrows(() => released.readApplication(file), TypeError, "standby");
    assertThrows(() => released.programsOf(readApplication(file)), TypeError, "needsStandby");
  },
);

Deno.test(
  "a voter of release cdff3962 holds a deploy with standby back",
  { ignore },
  () =>
    inFolder(async (folder) => {
      await using site = new VersionedCluster(folder, MAIN);
      await site.found();
      site.main = await mainOf("cdff3962");
      await site.join("old", "--voter");
      site.main = MAIN;
      const { err } = await site.run(`deploy ${site.write("shop", SHOP)}`);
      assertStringIncludes(err, '"standby" needs this version');
      assertStringIncludes(err, "upgrade or remove old");
    }),
);
