import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { openDataFolder, readFile, replaceFileBy } from "../../../../lib/base/io/disk/mod.ts";
import { inFolder } from "../../../support/in_folder.ts";

Deno.test("a file that is not UTF-8 is refused", async () => {
  await inFolder(async (folder) => {
    const path = `${folder}/programs.json`;
    Deno.writeFileSync(path, Uint8Array.of(0xef, 0xbb, 0xbf, 0x22, 0xc3, 0xa9, 0x22));
    assertEquals(await readFile(path), '"é"');
    Deno.writeFileSync(path, Uint8Array.of(0x22, 0xe9, 0x22));
    const { code, message } = await assertRejects(() => readFile(path), ClusterError);
    assertEquals([code, message], [
      "BAD_REQUEST",
      `${path}, line 1: not valid text; save the file as UTF-8`,
    ]);
  });
});

Deno.test("a file, a pipe or a device is read only up to the limit", async () => {
  await inFolder(async (folder) => {
    const [file, pipe] = [`${folder}/file`, `${folder}/pipe`];
    const text = "0123456789".repeat(30_000);
    Deno.writeTextFileSync(file, text);
    await new Deno.Command("mkfifo", { args: [pipe] }).output();
    const [piped] = await Promise.all([
      readFile(pipe, text.length),
      Deno.writeTextFile(pipe, text),
    ]);
    assertEquals([piped, await readFile(file, text.length)], [text, text]);
    await assertRejects(() => readFile(file, text.length - 1), ClusterError, "299999 bytes");
    Deno.truncateSync(file, 2 ** 36);
    for (const path of [file, "/dev/zero"]) {
      await assertRejects(() => readFile(path), ClusterError, `${path}: it is larger than 4 MiB`);
    }
  });
});

Deno.test("what cannot be a file, or a folder, is refused with what it is", async () => {
  await inFolder(async (folder) => {
    const file = `${folder}/file`;
    Deno.writeTextFileSync(file, "");
    const data = `${folder}/data`;
    Deno.mkdirSync(`${data}/muster.record`, { recursive: true });
    const nothing = "The file path is empty";
    const table: [use: () => Promise<unknown>, code: string, message: string][] = [
      [() => readFile(""), "BAD_REQUEST", nothing],
      [() => replaceFileBy("", "text"), "BAD_REQUEST", nothing],
      [() => readFile(folder), "NOT_PERMITTED", "it is a directory, not a file"],
      [
        () => readFile(`${file}/x`),
        "NOT_PERMITTED",
        "it is not a directory, or its parent is not one",
      ],
      [() => openDataFolder(file), "STORE_FAILED", "the path already exists"],
      // What the system says to a file in it is told as well, whichever that is.
      [
        () => openDataFolder(data),
        "STORE_FAILED",
        `Cannot use the data directory ${data}: it is a`,
      ],
    ];
    for (const [use, expected, text] of table) {
      const { code, message } = await assertRejects(use, ClusterError, text);
      assertEquals(code, expected, message);
    }
  });
});
