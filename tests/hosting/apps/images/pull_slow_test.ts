/** One member's pull with the real skopeo, from a registry on loopback. */
import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type Processes } from "../../../../lib/base/core/mod.ts";
import { SystemClock } from "../../../../lib/base/io/clock_and_entropy.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { parseReference } from "../../../../lib/hosting/apps/config/mod.ts";
import type { Layer, MemberFiles } from "../../../../lib/hosting/apps/files/mod.ts";
import { pullImage, type PullSetting } from "../../../../lib/hosting/apps/images/pull.ts";
import type { ReleaseImage } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { NEEDS_BUBBLEWRAP } from "../../../support/bubblewrap.ts";
import { HubRegistry } from "../../../support/hub_registry.ts";
import { hasCommands, layer } from "../../../support/images.ts";
import { inFolder } from "../../../support/in_folder.ts";

const NEEDS_SKOPEO = { ignore: NEEDS_BUBBLEWRAP.ignore || !hasCommands("skopeo") };

/** A store that has no layer, on a disk with that much room. */
function emptyStore(folder: string, roomBytes: number): MemberFiles {
  const disk = {
    files: { ...SYSTEM_FILES, room: () => roomBytes },
    clock: new SystemClock(),
    temporary: () => `${folder}/${crypto.randomUUID()}`,
    discard: (path: string) => Deno.remove(path, { recursive: true }),
    checkRoom(bytes: number) {
      if (bytes > roomBytes) throw new ClusterError("NO_SPACE", "The disk is too full");
    },
  };
  return {
    disk: () => disk,
    storedLayers: () => [],
    missingLayers: (_app: string, layers: Layer[]) => layers,
    importLayers() {},
  } as unknown as MemberFiles;
}

/** Sandboxes whose scripts look for `/etc/containers` in `directory`. */
async function sandboxesWith(directory: string, data: string): Promise<Processes> {
  const processes = new SystemProcesses();
  await processes.isolate(data, { visible: [directory], hidden: [] });
  const startCommand: Processes["startCommand"] = (start, output) => {
    const command = start.command.map((word) => word.replaceAll("/etc/containers", directory));
    return processes.startCommand({ ...start, command }, output);
  };
  return { startCommand } as Processes;
}

Deno.test("a pull of an image behind an index", NEEDS_SKOPEO, (t) =>
  inFolder(async (folder) => {
    await using hub = new HubRegistry();
    const reference = parseReference(hub.push("shop:1", { layers: [layer([])] }));
    await Deno.mkdir(`${folder}/data`);
    await Deno.mkdir(`${folder}/containers/registries.conf.d`, { recursive: true });
    const processes = await sandboxesWith(`${folder}/containers`, `${folder}/data`);
    const pull = (roomBytes: number, options: Partial<PullSetting> = {}) =>
      pullImage({
        files: emptyStore(`${folder}/data`, roomBytes),
        processes,
        app: "shop",
        siblings: [],
        reference,
        login: undefined,
        known: [],
        downloads: "all",
        signal: new AbortController().signal,
        progress() {},
        ...options,
      });

    const known: ReleaseImage[] = [];

    await t.step("takes two GETs of a manifest", async () => {
      const gets = await hub.manifestGetsOf(async () => known.push((await pull(Infinity)).image));
      assertEquals(gets, 2);
      assertEquals(hub.downloads.splice(0).length, 2);
    });

    await t.step("is refused before any download on a nearly full disk", async () => {
      await assertRejects(() => pull(1), ClusterError, "too full");
      assertEquals(hub.downloads, []);
    });

    await t.step("checks a deployed tag through skopeo if that has rules for it", async () => {
      const lookUp = () => pull(Infinity, { known, downloads: "none" });
      assertEquals(await hub.manifestGetsOf(lookUp), 0);
      const rule = `[[registry]]\nlocation = "${hub.address}"\nblocked = true`;
      await Deno.writeTextFile(`${folder}/containers/registries.conf.d/shop.conf`, rule);
      // skopeo itself reads the real directory, so it still reaches the registry.
      assertEquals(await hub.manifestGetsOf(lookUp), 1);
    });
  }));
