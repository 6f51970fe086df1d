import { Ending, type JsonObject, type Message } from "../../core/mod.ts";
import type { CommandContext } from "../context.ts";
import { outputRoom } from "../output/output_room.ts";
import type { ClusterAccess } from "./with_client.ts";

/** What a watch is told. */
export interface MemberWatcher {
  /** The members as they are when the watch begins. */
  begun(members: JsonObject): void | Promise<void>;
  /** Something happened. */
  happened(event: JsonObject): void | Promise<void>;
}

/**
 * Watches the asked member until a signal comes, `forMs` have passed, or nobody reads the output
 * any more.
 *
 * @throws {ClusterError} `UNREACHABLE` when the member goes away.
 */
export async function watchMember(
  access: ClusterAccess,
  context: CommandContext,
  forMs: number | undefined,
  watcher: MemberWatcher,
): Promise<void> {
  const ending = new Ending();
  const end = () => ending.come();
  void context.output.closed.then(end);
  const stopListening = context.onEndSignal(end);
  const { clock } = context.ports();
  // Looking for the member is part of its time.
  const timer = forMs === undefined
    ? undefined
    : clock.setTimer(access.startedAt + forMs - clock.now(), end);
  const over = new AbortController();
  const stream = access.client.stream({ type: "watch" });
  try {
    while (true) {
      const next = await ending.before(stream.next());
      if (next === undefined || next.done === true) return;
      await tell(watcher, next.value);
      await ending.before(outputRoom(context, over.signal));
    }
  } finally {
    over.abort();
    timer?.cancel();
    stopListening();
  }
}

async function tell(watcher: MemberWatcher, message: Message): Promise<void> {
  const { type, id: _id, ...rest } = message;
  if (type === "watch") await watcher.begun(rest);
  else if (type === "event") await watcher.happened(rest);
}
