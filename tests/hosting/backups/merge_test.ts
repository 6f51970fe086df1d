import { assert, assertEquals } from "@std/assert";
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { inFolder, namesIn } from "../../support/in_folder.ts";
import { outputOf } from "../../support/output_of.ts";

const MODULE = new URL("../../../lib/hosting/backups/member/consistency/mod.ts", import.meta.url);
const DATABASE = "SQLite format 3\0".padEnd(512, "x");

/** Writes a restored snapshot with these files, given in Latin-1, and merges it. */
async function merge(folder: string, files: Record<string, string>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    Deno.mkdirSync(dirname(`${folder}/${path}`), { recursive: true });
    Deno.writeFileSync(`${folder}/${path}`, Uint8Array.from(text, (each) => each.charCodeAt(0)));
  }
  const code = encodeURIComponent(`(await import(${JSON.stringify(MODULE)})).main(["merge"])`);
  // Like the compiled binary, the child runs without `--allow-all`, which some Deno APIs need.
  const run = [Deno.execPath(), "run", "--no-config", "-RW", `data:text/javascript,${code}`];
  await outputOf(run, folder);
}

Deno.test("the copies in a backup of 0.8.0 replace whatever restic read later", () =>
  inFolder(async (folder) => {
    await merge(folder, {
      "copies/paths.json": '["db", "git/packed-refs", "git/refs", "gone/file"]',
      "copies/files/db": DATABASE,
      "copies/files/git/refs/main": "before",
      "copies/files/gone/file": "before",
      "data/db-wal": "\x37\x7f\x06\x82later",
      "data/db-shm": "\x18\xe2\x2d",
      "data/db-journal": "only named like one",
      "data/git/packed-refs": "later",
      "data/git/refs/new": "later",
    });
    assertEquals(namesIn(`${folder}/data`), ["db", "db-journal", "git", "gone"]);
    assertEquals(namesIn(`${folder}/data/git`), ["refs"]);
    assertEquals(namesIn(`${folder}/data/git/refs`), ["main"]);
  }));

Deno.test("an overlay changes nothing outside its volume", () =>
  inFolder(async (folder) => {
    Deno.mkdirSync(`${folder}/data`);
    Deno.symlinkSync("../outside", `${folder}/data/link`);
    await merge(folder, {
      "copies/deleted.json": '["../outside/file", "link/file"]',
      "copies/files/link/file": "staged",
      "outside/file": "private",
    });
    assertEquals(Deno.readTextFileSync(`${folder}/outside/file`), "private");
    assert(
      existsSync(`${folder}/data/link/file`) && !Deno.lstatSync(`${folder}/data/link`).isSymlink,
    );
  }));
