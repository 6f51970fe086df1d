import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { makeDataFolder, openDataFolder, replaceFileBy } from "../../../../lib/base/io/disk/mod.ts";
import { NO_FULL_DISK, onFullDisk } from "../../../support/full_disk.ts";
import { namesIn } from "../../../support/in_folder.ts";

const WHY = "the disk is full: free some space on it, and try again";

Deno.test({
  name: `on a full disk every file and folder says so, and what was there stays${NO_FULL_DISK}`,
  ignore: NO_FULL_DISK !== "",
  fn: () =>
    onFullDisk(async (disk) => {
      const file = `${disk}/contexts.json`;
      // An empty file takes no room.
      Deno.writeTextFileSync(file, "");
      const data = `${disk}/data`;
      const table: [() => Promise<unknown>, string, string][] = [
        [() => replaceFileBy(file, "new"), "NOT_PERMITTED", `Cannot use the file ${file}: ${WHY}`],
        [
          () => makeDataFolder(data, () => {}),
          "STORE_FAILED",
          `Cannot create the data directory ${data}: ${WHY}`,
        ],
        [
          () => openDataFolder(data),
          "STORE_FAILED",
          `Cannot use the data directory ${data}: ${WHY}`,
        ],
      ];
      for (const [write, expected, text] of table) {
        const { code, message } = await assertRejects(write, ClusterError);
        assertEquals([code, message], [expected, text]);
      }
      assertEquals(Deno.readTextFileSync(file), "");
      assertEquals(namesIn(disk), ["contexts.json", "data", "filling"]);
    }),
});

Deno.test({
  name: `a data folder whose disk runs full says so${NO_FULL_DISK}`,
  ignore: NO_FULL_DISK !== "",
  fn: () =>
    onFullDisk(async (disk) => {
      Deno.truncateSync(`${disk}/filling`, 100_000);
      const store = await openDataFolder(`${disk}/data`);
      const fill = () => {
        for (let index = 1; index < 1_000; index++) {
          const entry = { index, command: "x".repeat(10_000) };
          store.persist({ entries: [entry] });
        }
        return Promise.resolve();
      };
      const { message } = await assertRejects(async () => await fill(), ClusterError);
      assertEquals(message, `Cannot use the data directory ${disk}/data: ${WHY}`);
      store.close();
    }),
});

Deno.test({
  name: `a data folder that was filled to the last byte says at its next start why${NO_FULL_DISK}`,
  ignore: NO_FULL_DISK !== "",
  fn: () =>
    onFullDisk(async (disk) => {
      Deno.truncateSync(`${disk}/filling`, 100_000);
      const data = `${disk}/data`;
      const store = await openDataFolder(data);
      store.saveIdentity({ id: "a" });
      store.close();
      Deno.truncateSync(`${disk}/filling`, 0);
      const rest = new Uint8Array(4_096);
      const file = Deno.openSync(`${disk}/filling`, { append: true });
      try {
        while (true) file.writeSync(rest);
      } catch {
        // Nothing is free any more.
      } finally {
        file.close();
      }
      const names = namesIn(data);
      const { message } = await assertRejects(() => openDataFolder(data), ClusterError);
      assertEquals(message, `Cannot use the data directory ${data}: ${WHY}`);
      assertEquals(namesIn(data), names);
    }),
});
