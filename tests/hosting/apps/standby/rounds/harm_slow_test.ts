// Rounds that would harm the standby's copy, or the programs that they pause.
import { assertEquals, assertRejects } from "@std/assert";
import { RoundStore } from "../../../../../lib/hosting/apps/standby/rounds/mod.ts";
import { contentsOf, fakeFence, NEEDS_RSYNC, Pair } from "./pair.ts";

const MANY = "mkdir many; seq 40 | split -l 1 - many/";

function test(name: string, body: (pair: Pair) => Promise<void>): void {
  Deno.test(name, NEEDS_RSYNC, async () => {
    await using pair = await Pair.create();
    await body(pair);
  });
}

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
  // A restarted standby has to count its files again.
  pair.store = new RoundStore(pair.standby);
  await pair.send();
  await pair.shell(": >db");
  await pair.send();
  await pair.send();
  await pair.assertCopy();
  assertEquals(pair.kept, ["files emptied", "files emptied"]);
  assertEquals(await contentsOf(`${pair.directory}/kept-0`), before);
  assertEquals(Deno.readTextFileSync(`${pair.directory}/kept-1/db`), "1\n");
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

test("the standby commits nothing that the holder's disk has not synced", async (pair) => {
  const log = `${pair.holder.directory}/synced`;
  wrapTools(pair, "holder", {
    sync: `echo "$*" >>'${log}'
      [ ! -e /run/volumes/files/broken ] || { echo "sync: error syncing 'x'" >&2; exit 1; }`,
  });
  const synced = () => Deno.readTextFileSync(log).trim().split("\n").at(-1);
  await pair.shell("echo 1 >quiet");
  await pair.send({ fence: fakeFence({ isEmpty: true }) });
  assertEquals(synced(), "-f /run/volumes/constructor /run/volumes/files");

  await pair.shell("echo 1 >upload; echo 1 >journal");
  const resume = () => pair.shell("rm journal").then(() => true);
  await pair.send({ fence: fakeFence({ pause: () => Promise.resolve({ resume }) }) });
  assertEquals(synced()?.includes(" files/upload"), true);

  const before = await contentsOf(pair.copy);
  await pair.shell("touch broken");
  await assertRejects(() => pair.send(), Error, "cannot sync the holder's files");
  await pair.assertCopy(before);
});

test("programs are not paused again for a round that cannot finish", async (pair) => {
  wrapTools(pair, "holder", { tar: "[ ! -e /run/volumes/files/slow ] || exec sleep 600" });
  await pair.shell("echo 1 >db");
  await pair.send();
  let pauses = 0;
  const fence = fakeFence({
    pause: () => Promise.resolve({ resume: () => Promise.resolve(++pauses > 0) }),
    mappedInodes: () => Promise.resolve(new Set([`${Deno.statSync(`${pair.live}/files/db`).ino}`])),
  });
  const fails = (message: string, pauseMs: number) =>
    assertRejects(() => pair.send({ fence, pauseMs }), Error, message);

  await pair.shell("touch slow");
  for (let round = 0; round < 3; round++) await fails("too short", 50);
  assertEquals(pauses, 1);
  const { clock } = pair.holder.ports;
  const now = clock.now.bind(clock);
  clock.now = () => now() + 120_000;
  for (let round = 0; round < 2; round++) await fails("too short", 50);
  assertEquals(pauses, 2);

  await pair.shell("rm slow");
  pair.standby.files.room = () => 1;
  await fails("the standby's disk is too full", 60_000);
  assertEquals(pauses, 2);
  pair.standby.files.room = () => Infinity;
  await pair.send({ fence });
  await pair.assertCopy();
});
