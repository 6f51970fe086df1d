import { assertEquals } from "@std/assert";
import {
  CommandExecutor,
  type Tables,
} from "../../../../lib/cluster/state/store/command_executor.ts";
import { KeySpace } from "../../../../lib/cluster/state/store/key_space.ts";
import {
  HISTORY_BYTES,
  HISTORY_REVISIONS,
  HISTORY_SLACK_REVISIONS,
  STATE_BYTES,
  VERSION_BYTES,
} from "../../../../lib/cluster/state/store/limits.ts";
import { proposeCompaction, type State } from "../../../../lib/cluster/state/store/mod.ts";

Deno.test("a state is full at its last byte, with what a command writes and what is kept of its answer", () => {
  // A key of one character, and a number of one digit.
  const written = VERSION_BYTES + 3 + 1;
  const table: [free: number, writes: boolean, readBytes: number, isFull: boolean][] = [
    [0, false, 0, false],
    [-1, false, 0, true],
    [written, true, 0, false],
    [written - 1, true, 0, true],
    [written + 7, true, 7, false],
    [written + 6, true, 7, true],
  ];
  for (const [free, writes, readBytes, isFull] of table) {
    const tables = { keys: new KeySpace(), bytes: STATE_BYTES - free } as unknown as Tables;
    const executor = new CommandExecutor(1, tables);
    if (writes) executor.batch.put("a", 1, undefined);
    executor.readBytes = readBytes;
    const { code, details } = executor.checkSpace()?.error ?? {};
    const full = ["NO_SPACE", { limit: STATE_BYTES }];
    assertEquals([code, details], isFull ? full : [undefined, undefined], `${free} bytes free`);
  }
});

Deno.test("history is compacted by its revisions or its bytes, whichever forgets more", () => {
  const most = HISTORY_REVISIONS + HISTORY_SLACK_REVISIONS;
  const compacted = 5;
  const table: [revisions: number, bytes: number, leaving: number, to: number | undefined][] = [
    [most - 1, HISTORY_BYTES, 9, undefined],
    [most, HISTORY_BYTES, 9, compacted + HISTORY_SLACK_REVISIONS],
    [100, HISTORY_BYTES + 1, 55, 55],
    [most, HISTORY_BYTES + 1, 9, compacted + HISTORY_SLACK_REVISIONS],
    [most, HISTORY_BYTES + 1, most, most],
    // One large revision alone cannot be forgotten.
    [0, HISTORY_BYTES + 1, compacted, undefined],
  ];
  for (const [revisions, historyBytes, leaving, to] of table) {
    const asked: number[] = [];
    const state = {
      status: () => ({
        revision: compacted + revisions,
        compactedRevision: compacted,
        historyBytes,
      }),
      revisionLeaving: (bytes: number) => {
        asked.push(bytes);
        return leaving;
      },
    } as unknown as State;
    const command = to === undefined ? undefined : { type: "compact" as const, revision: to };
    assertEquals(
      proposeCompaction(state),
      command,
      `${revisions} revisions, ${historyBytes} bytes`,
    );
    assertEquals(asked, historyBytes > HISTORY_BYTES ? [HISTORY_BYTES / 2] : []);
  }
});
