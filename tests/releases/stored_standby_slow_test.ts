// Upgrade test for standbys. This version must promote the copy that release 82234e66 stored.
import { assertEquals } from "@std/assert";
import { execFileSync } from "node:child_process";
import { NEEDS_RSYNC } from "../hosting/apps/standby/rounds/pair.ts";
import { inFolder } from "../support/in_folder.ts";
import { untilPasses } from "../support/polling.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";
import { VersionedCluster } from "../support/versioned_cluster.ts";
import { append, JOURNAL, untilStandbyIsCurrent, volumeOf } from "./journal.ts";

const CREATE_FILES = `mkdir -p a/b empty; head -c 300000 /dev/urandom > a/b/upload
  echo secret > 'two words'; chmod 600 'two words'; ln -s a/b/upload link`;
const LIST_FILES = `find . -mindepth 1 -printf '%p %y %m %l\\n' | sort
  find . -type f -printf '%p %Ts ' -exec sha256sum {} ';' | sort`;

Deno.test("a standby that release 82234e66 filled is promoted with its files", {
  ignore: !HAS_RELEASES || NEEDS_RSYNC.ignore,
  timeout: 300_000,
}, (t) =>
  inFolder(async (dir) => {
    const released = await mainOf("82234e66");
    await using site = new VersionedCluster(dir, released, "--isolate");
    const inVolume = (member: string, script: string): string => {
      const cwd = `${dir}/${member}/volumes/journal/files/data`;
      return execFileSync("sh", ["-ec", script], { cwd, encoding: "utf8" });
    };
    const awaitPrograms = (member: string): Promise<void> =>
      site.until("ps", new RegExp(`${member}.*ready|ready.*${member}`));

    await site.foundWithVoters();
    await site.ok(`deploy ${site.write("journal", JOURNAL)} --volume-on grace`);
    await append(site, "one");
    inVolume("grace", CREATE_FILES);
    const files = inVolume("grace", LIST_FILES);
    const heir = await untilStandbyIsCurrent(site, "journal");
    // Without its holder, the standby gets no round from this version.
    await site.cluster.kill(site.nodes.get("grace")!);

    await t.step("this version promotes it", async () => {
      await site.upgradeStopped();
      await untilPasses(() => site.ok(`volume adopt journal/files ${heir}`));
      await awaitPrograms(heir);
      assertEquals(inVolume(heir, LIST_FILES), files);
      assertEquals(await append(site, "two"), "one two");
    });

    await t.step("the old holder sets its copy aside, and can hold the volume again", async () => {
      await site.start("grace", undefined);
      await untilPasses(async () =>
        assertEquals((await volumeOf(site, "journal")).previousCopies?.length, 1)
      );
      for (const member of ["grace", heir]) {
        await untilPasses(() => site.ok(`volume move journal/files ${member}`));
        await awaitPrograms(member);
        await append(site, member);
      }
      assertEquals(await append(site, "three"), `one two grace ${heir} three`);
    });
  }));
