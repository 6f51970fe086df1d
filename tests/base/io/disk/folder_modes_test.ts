import { assertEquals } from "@std/assert";
import { makeDataFolder, openDataFolder } from "../../../../lib/base/io/disk/mod.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";

Deno.test({
  name: "only the node's user can read the state in a data directory",
  ignore: Deno.build.os === "windows",
}, async () => {
  await inFolder(async (folder) => {
    const data = `${folder}/data`;
    const store = await openDataFolder(data);
    store.saveIdentity({ id: "a" });
    const modeOf = (path: string) => (Deno.statSync(path).mode ?? 0) & 0o777;
    assertEquals(modeOf(data), 0o700);
    const databases = namesIn(data).filter((name) => name.startsWith("muster.db"));
    assertEquals(new Set(databases.map((name) => modeOf(`${data}/${name}`))), new Set([0o600]));
    store.close();
    await makeDataFolder(`${folder}/restored`, () => {});
    assertEquals(modeOf(`${folder}/restored`), 0o700);
  });
});
