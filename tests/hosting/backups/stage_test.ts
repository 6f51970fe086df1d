import { assert, assertEquals } from "@std/assert";
import { LEASE_STEP_MS, LEASE_TTL_MS } from "../../../lib/base/core/limits.ts";
import {
  BACKUP_PAUSE_MS,
  COMPARED_BLOCK_BYTES,
} from "../../../lib/hosting/backups/member/consistency/limits.ts";
import { stageMoment } from "../../../lib/hosting/backups/member/consistency/moment.ts";
import { type Pass, Stage } from "../../../lib/hosting/backups/member/consistency/stage.ts";
import { inFolder, namesIn } from "../../support/in_folder.ts";

/** Writes what restic and `prepare` would have, for a read of these files long after their change. */
function recordBulk(home: string, names: readonly string[]): void {
  Deno.mkdirSync(`${home}/copies/work`, { recursive: true });
  const directories = [[".", Deno.statSync(`${home}/data`).ino]];
  const before = { since: Date.now() + 60_000, mapped: [], directories };
  Deno.writeTextFileSync(`${home}/copies/work/before.json`, JSON.stringify(before));
  const lines = names.map((name) => {
    const { size, mtime, ctime } = Deno.statSync(`${home}/data/${name}`);
    return `${JSON.stringify({ path: `/data/${name}`, size, mtime, ctime })}\n`;
  });
  Deno.writeTextFileSync(`${home}/copies/work/listing`, lines.join(""));
}

Deno.test("a pause skips quiet files and the start of a log, until one has changed", () =>
  inFolder((home) => {
    const write = (name: string, text: string) =>
      Deno.writeTextFileSync(`${home}/data/${name}`, text);
    const staged = (name: string) => Deno.readTextFileSync(`${home}/copies/files/${name}`);
    Deno.mkdirSync(`${home}/data`);
    for (const name of ["photo", "quiet"]) write(name, "old");
    recordBulk(home, ["photo", "quiet"]);
    const start = "a".repeat(2 * COMPARED_BLOCK_BYTES);
    write("log", start);
    const stage = new Stage(home);
    const update = (checks?: Pass["checks"]) => {
      stage.update({ isSettled: () => false, checks, room: { bytes: Infinity } });
      return checks?.map((check) => check());
    };
    update();

    write("log", `${start} appended`);
    assertEquals(update([]), [true, true]);
    write("log", `b${start} appended`);
    write("quiet", "changed");
    assertEquals(update([]), [false, false]);
    write("log", `c${start} appended`);
    assertEquals(update([]), []);

    stage.finish();
    assertEquals(namesIn(`${home}/copies/files`), ["log", "quiet"]);
    assertEquals([staged("log"), staged("quiet")], [`c${start} appended`, "changed"]);
    return Promise.resolve();
  }));

Deno.test("a program keeps a lock with the default TTL through the longest pause", () => {
  // The pause may begin just before the renewal, which is due after a third of the TTL.
  assert(LEASE_TTL_MS / 3 + BACKUP_PAUSE_MS < LEASE_TTL_MS - LEASE_STEP_MS);
});

Deno.test("programs are not paused if the passes of a pause cannot fit into it", () =>
  inFolder((folder) => {
    let now = 0;
    using stack = new DisposableStack();
    performance.now = () => now += 0.6 * BACKUP_PAUSE_MS;
    stack.defer(() => Reflect.deleteProperty(performance, "now"));
    // Without a sandbox, a pause needs two passes.
    for (const isIsolated of [true, false]) {
      const home = `${folder}/${isIsolated}`;
      Deno.mkdirSync(`${home}/data`, { recursive: true });
      recordBulk(home, []);
      let pauses = 0;
      const [overlay] = stageMoment([home], Infinity, {
        isIsolated,
        mapped() {
          Deno.writeTextFileSync(`${home}/data/log`, "entry", { append: true });
          return [];
        },
        pause: () => ++pauses > 0,
        resume: () => true,
      });
      assertEquals(pauses, isIsolated ? 1 : 0);
      assertEquals(overlay?.tear?.cause, isIsolated ? undefined : "slow");
    }
    return Promise.resolve();
  }));
