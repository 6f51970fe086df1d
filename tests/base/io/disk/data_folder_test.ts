import { assert, assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ClusterError, type Store } from "../../../../lib/base/core/mod.ts";
import { makeDataFolder, openDataFolder } from "../../../../lib/base/io/disk/mod.ts";
import { inFolder, namesIn } from "../../../support/in_folder.ts";
import { played } from "../../../support/played_runtime.ts";

const IDENTITY = { id: "a", cluster: "b" };
const fill = (store: Store) => store.saveIdentity(IDENTITY);

Deno.test("a data directory is created with its contents, and opens as a node's", async () => {
  await inFolder(async (folder) => {
    Deno.mkdirSync(`${folder}/empty`);
    for (const data of [`${folder}/new/er/data`, `${folder}/empty`, `${folder}/slash/`]) {
      await makeDataFolder(data, fill);
      assert(!namesIn(data).some((name) => name.startsWith(".")), namesIn(data).join());
      const store = await openDataFolder(data);
      assertEquals(store.identity(), IDENTITY);
      store.close();
    }
  });
});

Deno.test("a restore keeps the volumes in its directory, also when it fails", async () => {
  await inFolder(async (data) => {
    Deno.mkdirSync(`${data}/volumes/shop`, { recursive: true });
    await assertRejects(() => makeDataFolder(data, () => Promise.reject(new Error("truncated"))));
    await makeDataFolder(data, fill);
    await assertRejects(() => makeDataFolder(data, fill), ClusterError, 'except "volumes"');
    assertEquals(namesIn(`${data}/volumes`), ["shop"]);
  });
});

Deno.test("a directory without permissions is untouched, and the missing flags are named", async () => {
  await inFolder(async (folder) => {
    const data = `${folder}/data`;
    for (const permitted of [[], ["read"], ["write"]]) {
      using _permissions = played(Deno.permissions, {
        querySync: ({ name }: { name: string }) => ({
          state: permitted.includes(name) ? "granted" : "prompt",
        }),
      });
      const missing = ["read", "write"].filter((name) => !permitted.includes(name))
        .map((name) => `--allow-${name}=${data}`);
      for (const use of [() => openDataFolder(data), () => makeDataFolder(data, fill)]) {
        const { code, message, details } = await assertRejects(use, ClusterError);
        assertEquals([code, details], ["NOT_PERMITTED", { missing }]);
        assertEquals(
          message,
          `Cannot use the data directory ${data}: start with ${missing.join(" ")}`,
        );
      }
    }
    assertEquals(namesIn(folder), []);
  });
});

Deno.test("a failed creation removes a new directory, and leaves an existing one empty", async () => {
  await inFolder(async (folder) => {
    const failing = (store: Store) => {
      fill(store);
      throw new ClusterError("BAD_MESSAGE", "the rest is missing");
    };
    Deno.mkdirSync(`${folder}/empty`);
    for (const data of [`${folder}/new/er/data`, `${folder}/empty`]) {
      await assertRejects(() => makeDataFolder(data, failing), ClusterError, "the rest is missing");
    }
    assertEquals([namesIn(folder), namesIn(`${folder}/empty`)], [["empty"], []]);
  });
});

Deno.test("after a power loss during creation, the database alone is a complete directory", async () => {
  await inFolder(async (folder) => {
    const data = `${folder}/data`;
    Deno.mkdirSync(data);
    const { renameSync } = Deno;
    let moved = 0;
    Deno.renameSync = (from, to) => {
      const isMovedOut = !String(to).includes(".unfinished");
      if (isMovedOut && ++moved > 1) throw new Error("no power");
      renameSync(from, to);
    };
    try {
      await assertRejects(() => makeDataFolder(data, fill), ClusterError, "no power");
    } finally {
      Deno.renameSync = renameSync;
    }
    assertEquals(namesIn(data), ["muster.db"]);
    const store = await openDataFolder(data);
    assertEquals(store.identity(), IDENTITY);
    store.close();
  });
});

Deno.test("a folder in which there is something is refused, and stays as it was", async () => {
  await inFolder(async (folder) => {
    const used = {
      database: ["muster.db", "already belongs to a node"],
      log: ["muster.db-wal", "already belongs to a node"],
      record: ["muster.record", "already belongs to a node"],
      other: ["notes.txt", "it contains notes.txt"],
    };
    for (const [data, [name, says]] of Object.entries(used)) {
      Deno.mkdirSync(`${folder}/${data}`);
      Deno.writeTextFileSync(`${folder}/${data}/${name}`, "something");
      const { code } = await assertRejects(
        () => makeDataFolder(`${folder}/${data}`, fill),
        ClusterError,
        says,
      );
      assertEquals([code, namesIn(`${folder}/${data}`)], ["BAD_REQUEST", [name]]);
    }
    Deno.writeTextFileSync(`${folder}/file`, "something");
    await assertRejects(
      () => makeDataFolder(`${folder}/file`, fill),
      ClusterError,
      "Cannot create",
    );
    assertEquals(Deno.readTextFileSync(`${folder}/file`), "something");
  });
});

Deno.test("a node refuses the leftovers of a killed restore, and a new restore replaces them", async () => {
  await inFolder(async (folder) => {
    const data = `${folder}/data`;
    const killed = await openDataFolder(`${data}/.unfinished-1`);
    fill(killed);
    killed.close();
    // Whoever began to restore does not want a new cluster there.
    const { code, message } = await assertRejects(() => openDataFolder(data), ClusterError);
    assertEquals(code, "STORE_FAILED");
    assertStringIncludes(message, ".unfinished-1");
    assertEquals(namesIn(data), [".unfinished-1"]);
    Deno.mkdirSync(`${data}/lost+found`);
    await makeDataFolder(data, fill);
    assertEquals(namesIn(data), ["lost+found", "muster.db", "muster.record"]);
  });
});

Deno.test("a wrong kind of file at the database's path gets a clearer error than SQLite's", async () => {
  await inFolder(async (folder) => {
    Deno.mkdirSync(`${folder}/muster.db`);
    Deno.writeTextFileSync(`${folder}/muster.db/x`, "x".repeat(5_000));
    const { message } = await assertRejects(() => openDataFolder(folder), ClusterError);
    assertEquals(
      message,
      `Cannot use the data directory ${folder}: muster.db: it is a directory, not a file`,
    );
    assertEquals(namesIn(folder), ["muster.db"]);
  });
});

Deno.test({
  name: "a store whose folder was removed goes on, and says that it is gone",
  ignore: Deno.build.os === "windows",
}, async () => {
  await inFolder(async (folder) => {
    const store = await openDataFolder(`${folder}/data`);
    store.saveIdentity(IDENTITY);
    assertEquals(store.isRemoved, false);
    Deno.removeSync(`${folder}/data`, { recursive: true });
    store.saveIdentity(IDENTITY);
    assertEquals(store.isRemoved, true);
    store.close();
    assertEquals(store.isRemoved, false);
  });
});

Deno.test("a directory in use is waited for, with one immediate warning", async () => {
  await inFolder(async (folder) => {
    const first = await openDataFolder(folder);
    const said: string[] = [];
    const second = await openDataFolder(folder, {
      waits: (message) => {
        said.push(message);
        setTimeout(() => first.close(), 200);
      },
    });
    assertEquals(said, [
      `Another process is using the data directory ${folder}: waiting 5 s for it to exit`,
    ]);
    const end = new AbortController();
    const { message } = await assertRejects(
      () => openDataFolder(folder, { waits: () => end.abort(), signal: end.signal }),
      ClusterError,
    );
    assertStringIncludes(
      message,
      "another process is using it; two nodes cannot share a directory",
    );
    second.close();
  });
});
