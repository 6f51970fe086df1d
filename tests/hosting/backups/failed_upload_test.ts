/** Tests that a restic which hangs after a failed upload is stopped. Its process is a fake. */
import { assertEquals, assertRejects } from "@std/assert";
import { Restic, type ResticHost } from "../../../lib/hosting/backups/repository/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const REASON = "unexpected HTTP response (507): 507 Insufficient Storage";

type Events = { bytes(stream: string, bytes: Uint8Array): Promise<void> };

/** Starts a backup that prints one error and does not exit. Resolves once that has been read. */
async function hangAfter(line: string) {
  const clock = new ManualClock();
  const printed = Promise.withResolvers<void>();
  const exit = Promise.withResolvers<{ code: number }>();
  let isStopped = false;
  const startCommand = async ({ isProbe }: { isProbe?: boolean }, { bytes }: Events) => {
    if (isProbe) {
      await bytes("out", new TextEncoder().encode("/usr/bin/restic\n"));
      return { ended: Promise.resolve({ code: 0 }), end() {}, stop() {} };
    }
    const end = () => bytes("err", new TextEncoder().encode(`${line}\n`)).then(printed.resolve);
    return { ended: exit.promise, end, stop: () => isStopped = true };
  };
  const files = { createDirectory() {}, remove() {} };
  const host = { clock, files, processes: { startCommand }, directory: "/backups" };
  const access = { repository: "rest:http://127.0.0.1/", password: "secret", env: {} };
  const { signal } = new AbortController();
  const restic = new Restic(host as unknown as ResticHost, access, signal);
  const result = restic.backUp({ directory: "/", paths: ["files"] }, [], () => {});
  await printed.promise;
  return { clock, result, isStopped: () => isStopped, exit: () => exit.resolve({ code: 1 }) };
}

Deno.test("restic is stopped if it does not exit after a failed upload", async () => {
  for (const kind of ["data", "index"]) {
    const line = `Save(<${kind}/01b36686af>) failed: ${REASON}`;
    const { clock, result, isStopped, exit } = await hangAfter(line);
    clock.advance(9_000);
    assertEquals(isStopped(), false, "It had no time to remove its lock");
    clock.advance(10_000);
    assertEquals(isStopped(), true);
    exit();
    await assertRejects(() => result, Error, line);
  }
});

Deno.test("a restic that exits after a failed upload leaves no timer", async () => {
  const { clock, result, exit } = await hangAfter(`Save(<data/01b36686af>) failed: ${REASON}`);
  exit();
  await assertRejects(() => result, Error, "exited with status 1");
  assertEquals(clock.due, []);
});

Deno.test("restic is not stopped after an error from which it can recover", async () => {
  const lines = [
    `Save(<data/01b36686af>) returned error, retrying after 1.2s: Put failed: ${REASON}`,
    `Save(<lock/9037b8e961>) failed: ${REASON}`,
  ];
  for (const line of lines) {
    const { clock, result, isStopped, exit } = await hangAfter(line);
    clock.advance(20_000);
    assertEquals(isStopped(), false, line);
    exit();
    await assertRejects(() => result, Error, "exited with status 1");
  }
});
