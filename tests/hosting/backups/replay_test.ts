import { assertEquals, assertRejects, assertThrows } from "@std/assert";
import { RECENT_RESTORE_MS } from "../../../lib/hosting/backups/limits.ts";
import { chooseLatest, chooseTime } from "../../../lib/hosting/backups/master/replay_choice.ts";
import { namesIn } from "../../support/in_folder.ts";
import { createMember } from "./round_trip/member.ts";
import { SETUPS } from "./round_trip/mod.ts";

const LOST = { isCurrent: false, periods: [{ from: 100, to: 200 }, { from: 300, to: 500 }] };
const CURRENT = { isCurrent: true, periods: [{ from: 400, to: 600 }] };
const WITHOUT_BASE = { isCurrent: false, periods: [] };
const ISOLATED = SETUPS.findLast(({ isIsolated }) => isIsolated);

Deno.test("a time means the latest history that has it, or is refused with the nearest", () => {
  const histories = [LOST, CURRENT];
  assertEquals(chooseTime(histories, 200), { history: LOST, at: 200 });
  assertEquals(chooseTime(histories, 400), { history: CURRENT, at: 400 });
  assertThrows(() => chooseTime(histories, 201), Error, ".200Z and 1970-01-01T00:00:00.300Z");
  assertThrows(() => chooseTime(histories, 601), Error, "is 1970-01-01T00:00:00.600Z");
  assertThrows(() => chooseTime([WITHOUT_BASE], 1), Error, "no backup with an archive");
});

Deno.test("latest means the lost writes only soon after a restore", () => {
  assertEquals(chooseLatest([CURRENT], undefined), { history: CURRENT, at: 600 });
  assertEquals(chooseLatest([LOST, CURRENT], 0), { history: LOST, at: 500 });
  assertEquals(chooseLatest([LOST], RECENT_RESTORE_MS), { history: LOST, at: 500 });
  const both = ".500Z for the data before that, or --at 1970-01-01T00:00:00.600Z";
  assertThrows(() => chooseLatest([LOST, CURRENT], undefined), Error, both);
  assertThrows(() => chooseLatest([LOST, CURRENT], RECENT_RESTORE_MS + 1), Error, both);
  assertThrows(() => chooseLatest([LOST, WITHOUT_BASE, CURRENT], 0), Error, both);
});

Deno.test("a replay has no volume, network or secrets, and leaves only its result", {
  ignore: ISOLATED === undefined,
}, async () => {
  await using member = await createMember(ISOLATED!);
  const base = await member.save('echo stored > "$MUSTER_BACKUP_DIR/file"');
  const { path, output } = await member.replay(
    base,
    `cd "$MUSTER_REPLAY_DIR"; cp base/file out
    test ! -e '${member.live}'; test -z "$PASSWORD"
    test "$(readlink /proc/self/ns/net)" != '${Deno.readLinkSync("/proc/self/ns/net")}'
    echo "$MUSTER_REPLAY_TIME $MUSTER_REPLAY_LAST"`,
  );
  assertEquals(output, "7 END");
  assertEquals(Deno.readTextFileSync(`${member.live}/${path}/file`), "stored\n");
  const link = 'cd "$MUSTER_REPLAY_DIR"; rmdir out; ln -s base out';
  await assertRejects(() => member.replay(base, link), Error, 'removed "out"');
  assertEquals(namesIn(member.live), [path]);
  assertEquals(namesIn(`${member.live}/../../../.muster-tmp`), []);
});
