/** Reads the flags that name a time in the past. */
import { parseDate, parseLogTime } from "../../hosting/logs/protocol/mod.ts";
import { formatAge, isoTime, messageOf, type Millis } from "../../base/core/mod.ts";
import type { CommandContext } from "../context.ts";
import { UsageError } from "../exit_code.ts";

/**
 * Reads the value of `flag`, as Unix milliseconds. A period like `10m` counts back from `now`. A
 * date without an offset gets a warning, since it is often copied from a host in another zone.
 */
export function pastTimeOf(
  flag: string,
  text: string,
  output: Pick<CommandContext["output"], "err">,
  now: Millis,
): Millis {
  let at: Millis;
  try {
    at = parseLogTime(text, now);
  } catch (cause) {
    throw new UsageError(`Invalid ${flag} "${text}": ${messageOf(cause)}`, { cause });
  }
  if (parseDate(text)?.isLocal) {
    const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
    const age = at <= now ? `, ${formatAge(now - at)} ago` : "";
    output.err(
      `Warning: ${flag} has no offset, so it is in this machine's time zone (${timeZone}), and ` +
        `means ${isoTime(at)}${age}. For another zone, add its offset, like +00`,
    );
  }
  return at;
}
