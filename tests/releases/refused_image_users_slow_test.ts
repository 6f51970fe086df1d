// Release 82234e66 has no pool of user ids, so it would miss the files of an image's users.
import { assertEquals, assertThrows } from "@std/assert";
import { pathToFileURL } from "node:url";
import { SqliteStore } from "../../lib/base/io/disk/sqlite_store.ts";
import { markerText } from "../../lib/hosting/apps/volumes/messages.ts";
import { inFolder } from "../support/in_folder.ts";
import { HAS_RELEASES, mainOf } from "../support/release.ts";

const ignore = !HAS_RELEASES;

async function released(path: string) {
  return await import(new URL(path, pathToFileURL(await mainOf("82234e66"))).href);
}

Deno.test("release 82234e66 neither uses nor receives such a volume", { ignore }, async () => {
  const { parseMarker, parseVolumeRequest } = await released(
    "lib/hosting/apps/volumes/messages.ts",
  );
  const plain = { id: "a", epoch: 1 };
  const marker = { ...plain, hasImageUsers: true } as const;
  assertEquals(parseMarker(markerText(plain)), plain);
  assertEquals(parseMarker(markerText(marker)), undefined);
  const request = { op: "receive", app: "shop", name: "data", marker };
  assertThrows(() => parseVolumeRequest(request), Error, "hasImageUsers");
});

Deno.test(
  "release 82234e66 refuses a data directory only once it has held such a volume",
  { ignore },
  () =>
    inFolder(async (folder) => {
      const old = await released("lib/base/io/disk/sqlite_store.ts");
      new SqliteStore(folder).close();
      new old.SqliteStore(folder).close();
      const store = new SqliteStore(folder);
      store.markImageUsers();
      // Neither a write that needs format 2 nor a restart lowers the mark.
      const entries = [{ index: 1, table: "apps" }];
      store.persist({ vote: { term: 1, votedFor: null }, entries });
      store.close();
      new SqliteStore(folder).close();
      assertThrows(() => new old.SqliteStore(folder), Error, "its format is 3");
    }),
);
