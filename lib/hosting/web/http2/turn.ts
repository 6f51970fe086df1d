import { DEFAULT_URGENCY } from "./fields.ts";

/** An HTTP/2 stream's priority and place in the send queue. Only `Scheduler` changes it. */
export class Turn {
  /** From 0, the most urgent, to 7. */
  urgency = DEFAULT_URGENCY;
  /** Whether the client has said that it can use the response only whole, like a script. */
  isSequential = false;
  /** When its next DATA is due, as a count of the connection's DATA frames. */
  dueFrame = 0;
  /** Bytes of any stream's DATA that were written while this one was scheduled. */
  progressBytes = 0;
  /** Whether it is in the queue. */
  isScheduled = false;
}
