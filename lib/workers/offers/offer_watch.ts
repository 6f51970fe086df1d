import type { Clock, Timer } from "../../core/mod.ts";
import type { Connection } from "../../transport/mod.ts";
import { OFFER_LOOK_MS, OFFER_SILENT_LOOKS } from "../limits.ts";

/**
 * Notices an offering client whose machine has vanished, long before its connection times out. Its
 * event loop may only be blocked, so it is not disconnected, and is passed over only while others
 * can take its calls.
 *
 * @param isReplaceable whether others offer all of its services.
 * @param passOver told when it is to get no calls, and when it is to get them again.
 */
export function watchOfferer(
  clock: Clock,
  connection: Connection,
  isReplaceable: () => boolean,
  passOver: (isPassedOver: boolean) => void,
): void {
  const { link } = connection;
  // A person who types lines answers no pings.
  if (link.traffic === undefined || link.mode === "lines") return;
  let [receivedBytes, silentLooks] = [0, 0];
  let state: "serving" | "passed over" | "needed" = "serving";
  let timer: Timer;
  const look = (): void => {
    timer = clock.setTimer(OFFER_LOOK_MS, look);
    const before = receivedBytes;
    receivedBytes = link.traffic?.receivedBytes ?? 0;
    silentLooks = receivedBytes > before ? 0 : silentLooks + 1;
    if (silentLooks === OFFER_SILENT_LOOKS / 2) connection.send({ type: "ping" });
    const wasPassedOver = state === "passed over";
    if (silentLooks < OFFER_SILENT_LOOKS) state = "serving";
    else if (state === "serving" && isReplaceable()) state = "passed over";
    // Only once in each silence: two busy clients would keep giving way to each other.
    else if (wasPassedOver && !isReplaceable()) state = "needed";
    if (wasPassedOver !== (state === "passed over")) passOver(!wasPassedOver);
  };
  timer = clock.setTimer(OFFER_LOOK_MS, look);
  connection.onClosed.push(() => timer.cancel());
}
