/** The files of an unprivileged node, in directories that belong to ids of its pool. */
import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { eventually } from "../../../support/eventually.ts";
import { testAsNode } from "../processes/image_node.ts";

await testAsNode(import.meta, "a node handles a directory that it may not enter", async (node) => {
  await node.inPool(`mkdir -p volumes/a/top/inner volumes/b/full/kept data/muster.isolation/roots
    cd volumes/a/top; echo hello >file; ln -s file link; chown -hR 70:71 .; chmod 0 inner; chmod 700 .`);
  const files = SYSTEM_FILES.forIsolation!(node.processes);
  const top = `${node.folder}/volumes/a/top`;
  const parent = `${node.folder}/volumes/b`;
  assertThrows(() => files.info(`${top}/file`), Deno.errors.PermissionDenied);

  assertEquals((await files.list(top)).sort(), ["file", "inner", "link"]);
  const confined = files.confinedTo!(top);
  const buffer = new Uint8Array(3);
  assertEquals(await confined.readAt(`${top}/file`, 1, buffer), 3);
  assertEquals(new TextDecoder().decode(buffer), "ell");
  assertEquals(await confined.readAt(`${top}/link`, 0, buffer), 0);
  assertEquals((await confined.snapshot(10)).info(`${top}/inner`)?.owner, 70);

  await files.setMode(top, 0o2500);
  await files.syncDirectory(top);
  const before = files.info(top);
  await assertRejects(() => files.rename(top, `${parent}/full`), Error, "not empty");
  await files.rename(top, `${parent}/moved`);
  const after = files.info(`${parent}/moved`);
  assertEquals([after?.inode, after?.mode], [before?.inode, 0o2500]);

  await files.remove(`${parent}/moved`);
  assertEquals(await files.list(parent), ["full"]);
});

await testAsNode(
  import.meta,
  "a file that not even the pool may read is not empty",
  async (node) => {
    await node.inPool("mkdir -p data/muster.isolation/roots");
    const path = `${node.folder}/source/marker`;
    await eventually("root's file", () => SYSTEM_FILES.info(path)?.size === 1);
    const confined = SYSTEM_FILES.forIsolation!(node.processes).confinedTo!(
      `${node.folder}/source`,
    );
    await assertRejects(() => confined.readAt(path, 0, new Uint8Array(1)), Error, "denied");
  },
  async (node, folder) => {
    Deno.mkdirSync(`${folder}/source`, { mode: 0o755 });
    Deno.writeTextFileSync(`${folder}/source/marker`, "x", { mode: 0o600 });
    assertEquals((await node.status).code, 0);
  },
);
