/** Changes at the worst moment of a round, and unusual hosts. */
import { Buffer } from "node:buffer";
import { assertEquals, assertRejects } from "@std/assert";
import { isJsonObject, type Json } from "../../../../../lib/base/core/mod.ts";
import { contentsOf, fakeFence, NEEDS_RSYNC, Pair } from "./pair.ts";

function test(name: string, body: (pair: Pair) => Promise<void>): void {
  Deno.test(name, NEEDS_RSYNC, async () => {
    await using pair = await Pair.create();
    // No file counts as just changed.
    pair.holder.ports.clock.wallTime = () => Date.now() + 60_000;
    await body(pair);
  });
}

/** Returns an `onChunk` that acts just before the first run of rsync, and just after it. */
function aroundRsync(before: () => unknown, after: () => unknown): (chunk: Json) => unknown {
  const steps = [before, after];
  return (chunk) =>
    isJsonObject(chunk) && (chunk["op"] === "rsync" || "status" in chunk) && steps.shift()?.();
}

function inodesOf(pair: Pair, name: string): Promise<Set<string>> {
  return Deno.stat(`${pair.live}/files/${name}`).then(({ ino }) => new Set([String(ino)]));
}

test("directories may swap, and swap back, while their files are sent", async (pair) => {
  await pair.shell(
    "mkdir -p a/in b/in; echo a >a/in/file; echo b >b/in/file; touch -d @1 */in/* *",
  );
  const swap = () => pair.shell("mv a c; mv b a; mv c b");
  await pair.send({ onChunk: aroundRsync(swap, swap) });
  await pair.assertCopy();
});

test("a directory that always seems renamed is not left for the pause", async (pair) => {
  await pair.shell("mkdir a; head -c 2000000 /dev/urandom >a/file");
  pair.holder.files.room = () => 1_000_000;
  const onChunk = (chunk: Json) => isJsonObject(chunk) && pair.shell("chmod 755 . a");
  await pair.send({ onChunk });
  await pair.assertCopy();
});

test("a link in the draft leads no deletion into the complete round", async (pair) => {
  await pair.shell("echo 1 >kept");
  await pair.send();
  const before = await contentsOf(pair.live);
  await pair.shell("mkdir new");
  // A cron run starts after the round has found the fence empty.
  const onChunk = aroundRsync(
    () => pair.shell("rmdir new; ln -s ../../1/files new"),
    () => pair.shell("rm new; mkdir new; ln -s absent new/kept"),
  );
  const verify = () => Promise.reject(new Error("not committed"));
  await assertRejects(() => pair.send({ fence: fakeFence({ isEmpty: true }), onChunk, verify }));
  await pair.assertCopy(before);
});

test("a listing that misses an unsent file does not complete a round", async (pair) => {
  await pair.shell("seq 300 | xargs touch journal");
  // As if it were moved away between find's stat of its directory and the readdir.
  let isHidden = false;
  const start = pair.processes.startCommand.bind(pair.processes);
  const hide = (command: Uint8Array) =>
    Buffer.from(Buffer.from(command).toString().replace("-mindepth 1", "$& -name journal -o"));
  const startCommand: typeof start = async (program, output) => {
    const running = await start(program, output);
    const write = running.write.bind(running);
    running.write = (bytes) => write(isHidden ? hide(bytes) : bytes);
    return running;
  };
  Object.assign(pair.processes, { startCommand });
  const fence = fakeFence({
    mappedInodes: () => inodesOf(pair, "journal"),
    pause(limitMs) {
      isHidden = false;
      return fakeFence().pause(limitMs);
    },
  });
  await pair.send({ fence, onChunk: aroundRsync(() => {}, () => isHidden = true) });
  await pair.assertCopy();
});

test("a record that is empty or has a later format is left alone", async (pair) => {
  await pair.send();
  const path = `${pair.standby.directory}/round.json`;
  const stored = JSON.parse(Deno.readTextFileSync(path));
  Deno.writeTextFileSync(path, "");
  await assertRejects(() => pair.store.read(), Error, "is damaged");
  assertEquals(stored.format, 1);
  Deno.writeTextFileSync(path, JSON.stringify({ ...stored, format: 3 }));
  await assertRejects(() => pair.store.read(), Error, "upgrade");
  await assertRejects(() => pair.send(), Error, "upgrade");
});

test("read-only directories need no nested user namespace", async (pair) => {
  const start = pair.processes.startCommand.bind(pair.processes);
  const startCommand: typeof start = (program, output) => {
    const command = program.command.map((word) => word.replace("unshare", "false"));
    return start({ ...program, command }, output);
  };
  Object.assign(pair.processes, { startCommand });
  await pair.shell("mkdir -p a/b; touch a/old a/b/old; chmod 555 a a/b");
  await pair.send();
  await pair.shell("chmod 755 a a/b; rm -r a/*; touch a/new a/large; chmod 555 a");
  await pair.shell("head -c 9000000 /dev/urandom >a/large");
  await pair.send();
  await pair.assertCopy();
});
