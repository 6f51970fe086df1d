import { Ending, type JsonObject, type Message } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import { outputRoom } from "../output/output_room.ts";
import type { ClusterAccess } from "./with_client.ts";

/** The callbacks of a membership watch. */
export interface MemberWatcher {
  /** Receives the initial member list. */
  begun(members: JsonObject): void | Promise<void>;
  happened(event: JsonObject): void | Promise<void>;
}

/**
 * Watches the connected member until a signal arrives, `forMs` passes or the output closes. Throws
 * `UNREACHABLE` if the connection is lost.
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
  // The time spent connecting counts towards `forMs`.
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
