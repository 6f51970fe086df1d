import { type Millis, needToDeploy, withoutFormatting } from "../../../base/core/mod.ts";
import {
  boolean,
  expect,
  integer,
  matching,
  object,
  reply,
  type Shape,
  singleService,
} from "../../../base/core/shapes/mod.ts";
import { GREP_CHARACTERS, LOG_PAGE_LINES, LOG_POLL_MS } from "../limits.ts";

/** What an application is called. Its log's directory has that name. */
export const LOGGED_APP: RegExp = /^[a-z0-9][a-z0-9_-]{0,62}$/;

/** A line of an application's log. */
export interface StoredLine {
  /** Its position in this member's log of the application. */
  readonly seq: number;
  /** When the member read it, in Unix milliseconds. */
  readonly at: Millis;
  /** `APP/NAME` of a program or hook, or `APP/` for a note that lines are missing. */
  readonly program: string;
  /** The worker's number; 0 is the access log. */
  readonly worker?: number;
  /** The release of a hook or cron run. */
  readonly release?: number;
  /** The id of a cron run. */
  readonly run?: string;
  /** The level of a `log` message or a note by the node; absent for raw output. */
  readonly level?: string;
  /** The trace id of the call that it concerns. */
  readonly trace?: string;
  /** The line, masked. */
  readonly text: string;
}

/** Selects lines. A note that lines are missing is selected by its time alone. */
export interface LogFilter {
  /** The application. */
  readonly app: string;
  /** A program or hook, without `APP/`. */
  readonly program?: string | undefined;
  /** A worker's number. */
  readonly worker?: number | undefined;
  /** The id of a cron run. */
  readonly run?: string | undefined;
  /** The earliest time, in Unix milliseconds. */
  readonly since?: Millis | undefined;
  /** The latest time, likewise. */
  readonly until?: Millis | undefined;
  /** A string that the text contains. */
  readonly grep?: string | undefined;
  /** Whether `grep` matches in either case. */
  readonly ignoreCase?: boolean | undefined;
}

/** A request for one page. Without `after` and `before`, it asks only for `end` and `isKnown`. */
export interface LogRequest extends LogFilter {
  /** Reads forwards from this position; 0 is the oldest line. */
  readonly after?: number | undefined;
  /** Reads backwards from this position. */
  readonly before?: number | undefined;
  /** The most lines to return. */
  readonly lines?: number | undefined;
  /** How long to wait if nothing follows `after`. */
  readonly waitMs?: Millis | undefined;
}

/** The reply. A page may be empty although later ones are not. */
export interface LogPage {
  /** In the order of reading. */
  readonly lines: readonly StoredLine[];
  /** The next request's `after`, or its `before`, which is 0 once everything has been read. */
  readonly next: number;
  /** The position after the newest line. */
  readonly end: number;
  /** Whether the member has a log of the application. */
  readonly isKnown: boolean;
}

const word = matching("a name without spaces", /^[!-~]{1,256}$/);
const logRequest: Shape<LogRequest> = object({
  app: matching("the name of an application", LOGGED_APP),
}, {
  program: word,
  worker: integer(0),
  run: word,
  since: integer(0),
  until: integer(0),
  grep: expect<string>(
    `a string of at most ${GREP_CHARACTERS} characters`,
    (value) => typeof value === "string" && value.length <= GREP_CHARACTERS,
  ),
  ignoreCase: boolean,
  after: integer(0),
  before: integer(0),
  lines: integer(1, LOG_PAGE_LINES),
  waitMs: integer(0, LOG_POLL_MS),
});

/** @internal The service that reads one member's stored logs. */
export const LOGS_SERVICE = singleService("muster.logs", { from: "anyone" }, {
  request: logRequest,
  reply: reply<LogPage>(),
  rights: [{
    description: "`operate`, or `deploy` for the application",
    needs: (request) => [{ action: "operate", or: needToDeploy(request) }],
  }],
});

/** Returns a test of a line's time and text. Colors count only if `grep` has an escape too. */
export function lineTest(
  { since = 0, until = Infinity, grep = "", ignoreCase }: Omit<LogFilter, "app">,
): (line: Pick<StoredLine, "at" | "text">) => boolean {
  const wanted = ignoreCase ? grep.toLowerCase() : grep;
  const has = (text: string) => (ignoreCase ? text.toLowerCase() : text).includes(wanted);
  const isRaw = grep === "" || grep.includes("\x1b");
  return ({ at, text }) =>
    at >= since && at <= until && has(isRaw ? text : withoutFormatting(text));
}
