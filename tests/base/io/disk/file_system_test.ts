import { assertEquals, assertRejects } from "@std/assert";
import type { Processes } from "../../../../lib/base/core/mod.ts";
import { SYSTEM_FILES } from "../../../../lib/base/io/disk/file_system.ts";
import { canFlush } from "../../../../lib/base/io/disk/flush.ts";
import { inFolder } from "../../../support/in_folder.ts";

Deno.test("there is no bulk mode if the system refuses another thread", async () => {
  const { Worker } = globalThis;
  Reflect.set(globalThis, "Worker", function () {
    throw new Error("Resource temporarily unavailable (os error 11)");
  });
  try {
    assertEquals(await SYSTEM_FILES.inBulk?.(), undefined);
  } finally {
    globalThis.Worker = Worker;
  }
});

Deno.test({
  name: "a node that isolates leaves a deferred directory to the flush too",
  ignore: !await canFlush(),
  fn: () =>
    inFolder(async (folder) => {
      const files = SYSTEM_FILES.forIsolation!({} as Processes);
      // Only a directory that is opened is found to be missing.
      await assertRejects(() => files.syncDirectory(`${folder}/absent`), Deno.errors.NotFound);
      await files.syncDirectory(`${folder}/absent`, { isDeferred: true });
    }),
});
