// Rounds that would harm the standby's copy.
import { Buffer } from "node:buffer";
import { assertEquals, assertRejects } from "@std/assert";
import { Captures } from "../../../../../lib/hosting/apps/standby/rounds/capture.ts";
import { inject } from "../../deploy_world.ts";
import { breakAtCommit, contentsOf, type Pair, pairTest as test } from "./pair.ts";

const MANY = "mkdir many; seq 40 | split -l 1 - many/";

/** Has one side's tools run a script first, which sees their arguments. */
function wrapTools(pair: Pair, side: "holder" | "standby", scripts: Record<string, string>): void {
  const tools = { from: `${pair.directory}/tools`, to: "/run/tools" };
  Deno.mkdirSync(tools.from);
  for (const [name, script] of Object.entries(scripts)) {
    const text = `#!/bin/sh\n${script}\nPATH=/usr/bin:/bin exec ${name} "$@"\n`;
    Deno.writeTextFileSync(`${tools.from}/${name}`, text, { mode: 0o755 });
  }
  const { processes } = pair;
  const startCommand: typeof processes.startCommand = (program, output) => {
    const mounts = [...program.isolation!.mounts!, tools];
    const env = { ...program.env, PATH: `${tools.to}:/usr/bin:/bin` };
    const isolation = { ...program.isolation!, mounts };
    return processes.startCommand({ ...program, env, isolation }, output);
  };
  Object.assign(pair[side], { processes: { startCommand } });
}

test("the round before is kept if a volume is emptied, and not if it only changes", async (pair) => {
  await pair.shell(`${MANY}; echo 1 >db; echo 1 >db-wal; echo 1 >db-shm; ln db twin`);
  await pair.send();
  await pair.shell("mv many moved; rm moved/aa moved/ab db-wal db-shm");
  await pair.send();
  // As in `git gc`.
  await pair.shell("mkdir loose; seq 100 | split -l 1 - loose/");
  await pair.send();
  await pair.shell("cat loose/* >../pack; rm -r loose; cat ../pack >>moved/ac; rm ../pack");
  await pair.send();
  assertEquals(pair.kept, []);

  const before = await contentsOf(`${pair.live}/files`);
  await pair.shell("rm -r moved");
  await pair.send();
  await pair.shell(": >db");
  await pair.send();
  await pair.send();
  await pair.assertCopy();
  assertEquals(pair.kept, ["files emptied", "files emptied"]);
  assertEquals(await contentsOf(`${pair.directory}/kept-0`), before);
  assertEquals(Deno.readTextFileSync(`${pair.directory}/kept-1/db`), "1\n");
});

test("a journal that several passes delete does not make its volume look emptied", async (pair) => {
  await pair.shell("echo 1 | tee db >db-journal");
  await pair.send();
  const tree = pair.copy;
  using _busy = inject(Captures.prototype, "capture", (capture) => {
    return async function (this: Captures, order, passes) {
      await pair.shell("rm db-journal");
      await passes.pass(false);
      await pair.shell("echo 2 >db-journal; rm db-journal");
      return await capture.call(this, order, passes);
    };
  });
  await pair.send();
  await pair.assertCopy();
  // A draft would be a new tree, and cost as much as the volumes have files.
  assertEquals(pair.copy, tree);
});

test("a volume that keeps losing its few files is kept only at first, or if it loses many", async (pair) => {
  const fillAndEmpty = async (script: string) => {
    for (const each of [script, "rm -r *"]) {
      await pair.shell(each);
      await pair.send();
    }
  };
  for (let job = 0; job < 5; job++) await fillAndEmpty("echo job >spooled");
  assertEquals(pair.kept.length, 3);
  await fillAndEmpty(MANY);
  assertEquals(pair.kept.length, 4);
});

test("the standby commits nothing that the holder's disk has not synced", async (pair) => {
  const { startCommand } = pair.holder.processes;
  pair.holder.processes.startCommand = async (...args) => {
    const command = await startCommand(...args);
    const write = (bytes: Uint8Array) => {
      const text = Buffer.from(bytes).toString("latin1");
      // The program lacks such a method, so the call fails.
      return command.write(Buffer.from(text.replace('"sync', '"fail'), "latin1"));
    };
    return { ...command, write };
  };
  // After a handover, the files of its last round count as the standby's copy.
  await assertRejects(() => pair.send({ isFinal: true }), Error, "'call'");
  // These files are in the draft, so the next round does not send them.
  await assertRejects(() => pair.send({ fence: undefined, onChunk: breakAtCommit }));
  await assertRejects(() => pair.send(), Error, "'call'");
  assertEquals(await pair.store.read(), undefined);
});

test("after a crash the round before is kept, and shares no file with the next", async (pair) => {
  // Copying a large file takes long enough for tar to notice any change of its links.
  await pair.shell("head -c 9000000 /dev/zero >large; ln -s large link");
  await pair.shell(
    "echo whole >upload; mkdir fixed; echo same >fixed/other; echo 1 >fixed/own; chmod 500 fixed",
  );
  await pair.send({ followsCrash: true });
  assertEquals(pair.kept, []);
  const before = await contentsOf(`${pair.live}/files`);
  await pair.shell(": >upload; echo 2 >fixed/own; echo new >later");
  await pair.send({ followsCrash: true });
  await pair.assertCopy();
  assertEquals(pair.kept, ["files crash"]);

  pair.standby.files.room = () => 8_192;
  await pair.shell("touch next");
  await pair.send({ followsCrash: true });
  assertEquals(pair.kept[1], "files crash: they would take over half of its free space");

  pair.standby.files.room = () => Infinity;
  wrapTools(pair, "standby", { tar: "echo broken >&2; exit 2" });
  await pair.shell("touch last");
  await pair.send({ followsCrash: true });
  await pair.assertCopy();
  assertEquals(pair.kept[2], "files crash: cannot copy them: broken");
  await pair.shell("echo promoted >>fixed/other", pair.copy);
  assertEquals(await contentsOf(`${pair.directory}/kept-0`), before);
});
