import { assertEquals, assertStringIncludes } from "@std/assert";
import { formatAddress } from "../../lib/base/core/mod.ts";
import { openDataFolder } from "../../lib/base/io/disk/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { startNode } from "../../lib/node/mod.ts";
import { eventually } from "../support/eventually.ts";
import { found, joinThrough, NOBODY, run, startProgram } from "../support/cli_harness.ts";
import { inFolder } from "../support/in_folder.ts";
import { MuteNode } from "../support/mute_node.ts";

Deno.test("a backup through any member, restored into a folder, is the state of a new cluster", async () => {
  await inFolder(async (folder) => {
    const master = await found({ name: "a" });
    const plain = await joinThrough(master, { name: "b" });
    for (let key = 0; key < 300; key++) await master.kv.put(`key/${key}`, "x".repeat(key * 4));
    await eventually("b knows the master", () => plain.master === master.id, [plain]);
    const file = `${folder}/state.backup`;
    const made = await run(["backup", file, "--clusterip", plain.address, "--json"]);
    assertEquals(made.code, 0, made.err);
    await master.kv.put("later", 1);
    const stale = await run(["backup", `${folder}/stale`, "--stale", "--clusterip", plain.address]);
    assertEquals(stale.code, 0, stale.err);
    const oldCluster = master.cluster;
    await plain.leave();
    await master.leave();

    const data = `${folder}/data`;
    const restored = await run(["restore", file, "--data", data]);
    assertEquals(restored.code, 0, restored.err);
    const again = await run(["restore", file, "--data", data, "--json"]);
    assertEquals(again.code, 1);
    assertStringIncludes(again.err, "already belongs to a node");
    const store = await openDataFolder(data);
    const node = await startNode({ ...systemPorts(), store }, {
      port: 0,
      join: [NOBODY],
      profile: "local",
    });
    assertEquals(node.master, node.id);
    assertEquals(node.cluster === oldCluster, false);
    assertEquals((await node.kv.list("", { limit: 1_000 })).entries.length, 300);
    assertEquals((await node.kv.get("key/299"))?.value, "x".repeat(1_196));
    assertEquals(await node.kv.get("later"), undefined);
    await node.kv.put("anew", 1);
    await node.leave();
  });
});

Deno.test("a piped backup goes to stdout, and its summary to stderr", async () => {
  await inFolder(async (folder) => {
    await using node = await found({ name: "a" });
    await node.kv.put("color", "blue\n");
    for (const output of ["-", "/dev/stdout"]) {
      const { code, out, err } = await run(["backup", output, "--clusterip", node.address]);
      assertEquals([code, err], [0, `wrote ${output}: the state of revision 2`]);
      Deno.writeTextFileSync(`${folder}/piped`, `${out}\n`);
      const data = `${folder}/${output.length}`;
      const restored = await run(["restore", `${folder}/piped`, "--data", data]);
      assertEquals([restored.code, restored.err], [0, ""]);
      const piped = await run(["restore", "-", "--data", `${data}-`], { input: `${out}\n` });
      assertEquals([piped.code, piped.err], [0, ""]);
    }
  });
});

Deno.test("a backup that was cut short or changed is refused, and no folder is made of it", async () => {
  await inFolder(async (folder) => {
    const master = await found();
    await master.kv.put("key", "value");
    const file = `${folder}/state.backup`;
    await run(["backup", file, "--clusterip", master.address]);
    await master.leave();
    const whole = Deno.readTextFileSync(file);
    const lines = whole.trim().split("\n");
    const broken: [text: string, says: string][] = [
      [lines.slice(0, -1).join("\n"), "truncated"],
      [whole.replace('"value"', '"other"'), "corrupt"],
      [lines.toSpliced(1, 1).join("\n"), "part 0"],
      [whole.slice(0, -20), "not a JSON object"],
      ["", "has no backup header"],
      [whole.replace('"format":2', '"format":9'), "format is 9"],
    ];
    for (const [text, says] of broken) {
      Deno.writeTextFileSync(file, text);
      const { code, err } = await run(["restore", file, "--data", `${folder}/data`]);
      assertEquals(code, 1, says);
      assertStringIncludes(err, says);
    }
    const gone = await run(["restore", `${file}.old`, "--data", `${folder}/data`]);
    assertEquals(
      [gone.code, gone.err],
      [1, `muster: Cannot use the file ${file}.old: there is no such file or directory`],
    );
    assertEquals([...Deno.readDirSync(folder)].map(({ name }) => name), ["state.backup"]);
  });
});

Deno.test("a failed backup keeps the previous file and leaves no temporary one", async () => {
  await inFolder(async (folder) => {
    const file = `${folder}/state.backup`;
    const missing = await run(["backup", file, "--clusterip", "127.0.0.1:1"]);
    assertEquals([missing.code, [...Deno.readDirSync(folder)]], [3, []]);
    await using node = await found({ name: "a" });
    const at = ["--clusterip", node.address];
    assertEquals((await run(["backup", file, ...at])).code, 0);
    const good = Deno.readTextFileSync(file);
    assertEquals((await run(["backup", file, "--clusterip", "127.0.0.1:1"])).code, 3);
    assertEquals(Deno.readTextFileSync(file), good);
    // A signal in the middle ends it in order.
    await using mute = new MuteNode();
    mute.cluster = systemPorts().ids.next();
    const address = formatAddress(mute.address);
    const begun = startProgram(["backup", file, "--clusterip", address, "--timeout", "1m"]);
    await mute.isAsked;
    begun.signal();
    const { code, err } = await begun.done;
    assertEquals([code, err.includes("cancelled")], [1, true], err);
    // One whose member falls silent was not made, and "may have been done" would be a false hope.
    const late = ["--clusterip", address, "--timeout", "200ms"];
    const said = (await run(["backup", file, ...late])).err;
    assertEquals([said.includes("may have"), said.includes("no backup was written")], [
      false,
      true,
    ]);
    assertEquals(Deno.readTextFileSync(file), good);
    assertEquals([...Deno.readDirSync(folder)].map(({ name }) => name), ["state.backup"]);
    await node.kv.put("more", 1);
    assertEquals((await run(["backup", file, ...at])).code, 0);
    assertEquals(Deno.readTextFileSync(file).includes('"more"'), true);
  });
});

Deno.test({
  name: "without file permission a backup sends no request, and the error names the permission",
  permissions: { net: true, read: true, write: false },
  async fn() {
    const { code, err } = await run(["backup", "/tmp/some-backup", "--clusterip", "127.0.0.1:1"]);
    assertEquals(code, 1);
    assertStringIncludes(err, "--allow-write=/tmp/some-backup");
  },
});
