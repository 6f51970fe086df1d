import { parseDate } from "../../../hosting/logs/protocol/mod.ts";
import {
  LEASE_MIN_MS,
  messageOf,
  type Millis,
  parsePeriod as parse,
  parseSize,
} from "../../../base/core/mod.ts";
import {
  DEFAULT_HISTORY_BYTES,
  DEFAULT_HISTORY_MS,
  DEFAULT_QUEUE_OPTIONS,
  MAX_DELAY_MS,
  MAX_JOBS,
  MAX_RUN_MS,
  type QueueOptions,
} from "../../../messaging/queues/protocol/mod.ts";
import { integerOf } from "../../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../../arguments/flags.ts";
import { UsageError } from "../../exit_code.ts";
import { formatBytes } from "../../terminal/mod.ts";

const UNITS = [["d", 86_400_000], ["h", 3_600_000], ["m", 60_000], ["s", 1_000], [
  "ms",
  1,
]] as const;

/** The error for a flag's value. */
export function invalidFlag(args: ParsedArguments, name: string, expected: string): UsageError {
  return new UsageError(
    `Invalid ${args.sourceOf(name)} "${args.text(name)}": expected ${expected}`,
  );
}

/** A duration in the largest unit that shows it exactly. */
export function periodText(durationMs: Millis): string {
  const [unit, ms] = UNITS.find(([, ms]) => durationMs >= ms && durationMs % ms === 0) ?? ["s", 1];
  return `${durationMs / ms}${unit}`;
}

function parsePeriod(text: string): Millis {
  try {
    return parse(text);
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

/** The duration of a flag, which may be zero or in days. */
export function periodOf(
  args: ParsedArguments,
  name: string,
  least = 0,
  most: Millis = MAX_DELAY_MS,
): Millis | undefined {
  const text = args.text(name);
  if (text === undefined) return undefined;
  const durationMs = parsePeriod(text);
  if (durationMs >= least && durationMs <= most) return durationMs;
  throw invalidFlag(args, name, `${periodText(least)} to ${periodText(most)}`);
}

/** Whether a flag is on the command line: its variable may be meant for another command. */
export function isTyped(args: ParsedArguments, name: string): boolean {
  return args.sourceOf(name) === `--${name}`;
}

/** The time of a flag, which needs an offset. */
export function timeOf(args: ParsedArguments, name: string): Millis | undefined {
  const text = args.text(name);
  if (text === undefined) return undefined;
  try {
    const date = parseDate(text);
    if (date !== undefined && !date.isLocal && date.at >= 0) return date.at;
  } catch {
    // The message below also covers a zone that has no known offset.
  }
  throw invalidFlag(
    args,
    name,
    "a date and time with an offset, like 2026-01-31T09:00Z or 2026-01-31T11:00+02:00",
  );
}

/** How a type of value is parsed and formatted. */
interface Format {
  readonly value?: string;
  read(args: ParsedArguments, name: string): unknown;
  show(value: unknown): string;
}

function count(most: number): Format {
  return { value: "N", read: (args, name) => integerOf(args, name, 1, most), show: String };
}

function period(least?: Millis, most?: Millis): Format {
  return {
    value: "DURATION",
    read: (args, name) => periodOf(args, name, least, most),
    show: periodText,
  };
}

const SWITCH: Format = { read: (args, name) => args.isOn(name), show: String };
const SERVICE: Format = { value: "SERVICE", read: (args, name) => args.text(name), show: String };
const RESOURCE: Format = { ...SERVICE, value: "RESOURCE" };
const MODE: Format = { ...SERVICE, value: "MODE" };

const PATTERNS: Format = {
  value: "PATTERNS",
  read: (args, name) => args.text(name)?.split(/, */),
  show: String,
};

const SIZE: Format = {
  value: "SIZE",
  read(args, name) {
    const bytes = parseSize(args.text(name) ?? "");
    if (bytes === undefined) throw invalidFlag(args, name, "a size like 500M or 4G");
    return bytes;
  },
  show: formatBytes,
};

const RATE: Format = {
  value: "RATE",
  read(args, name) {
    const [, limit, number, unit] =
      /^([1-9]\d*)\/([1-9]\d*)?(ms|[smhd])$/.exec(args.text(name) ?? "") ?? [];
    if (limit === undefined) throw invalidFlag(args, name, "a rate like 10/s or 500/15m, or none");
    return { limit: Number(limit), perMs: parsePeriod(`${number ?? 1}${unit}`) };
  },
  show: ({ limit, perMs }: NonNullable<QueueOptions["rate"]>) => `${limit}/${periodText(perMs)}`,
};

const OPTIONS: Record<
  keyof Required<QueueOptions>,
  [flag: string, format: Format, summary: string]
> = {
  to: ["to", SERVICE, "call this service with each job"],
  transactional: ["transactional", SWITCH, "commit each job together with its database changes"],
  onePhase: ["one-phase", RESOURCE, "commit faster, in this database alone"],
  replies: ["replies", MODE, "enqueue XATMI replies: success, first-failure or last-failure"],
  topics: ["topics", PATTERNS, "store the events that match these, separated by commas"],
  attempts: ["attempts", count(1_000_000), "failures after which a job is dead"],
  backoffMs: ["backoff", period(), "wait after the first failure; it doubles each time"],
  maxBackoffMs: ["max-backoff", period(), "the longest wait between attempts"],
  concurrency: ["concurrency", count(1_000_000), "jobs running at once, cluster-wide"],
  rate: ["rate", RATE, "job starts per period, cluster-wide, like 10/s"],
  runTimeoutMs: ["run-timeout", period(1, MAX_RUN_MS), "the longest run of one attempt"],
  leaseMs: [
    "lease",
    period(LEASE_MIN_MS, MAX_RUN_MS),
    "silence after which a consumer loses its jobs",
  ],
  dedupWindowMs: ["dedup-window", period(), "how long an --id is a duplicate"],
  unique: ["unique", SWITCH, "an --id holds while its job waits or runs (true)"],
  keepIds: [
    "keep-ids",
    SWITCH,
    "and while it is dead or has a result (true without the last two flags)",
  ],
  keepResultsMs: ["keep-results", period(1_000), "how long results are kept"],
  keepResultsBytes: ["keep-results-bytes", SIZE, "space for results"],
  historyMs: ["history", period(), "how long finished jobs keep their body, steps and attempts"],
  historyBytes: ["history-bytes", SIZE, "space for history"],
  groupConcurrency: ["group-concurrency", count(1_000_000), "jobs of one group running at once"],
  groupRate: ["group-rate", RATE, "job starts of one group per period, like 10/s"],
  maxJobs: ["max-jobs", count(MAX_JOBS), "refuse puts beyond this many jobs"],
  maxBytes: ["max-bytes", SIZE, "refuse puts beyond this size"],
  maxIds: ["max-ids", count(MAX_JOBS), "refuse new ids beyond this many remembered ones"],
};
const NAMES = Object.keys(OPTIONS) as (keyof QueueOptions)[];

/** What an option means while it is not set, where that is not `none`. */
const UNSET: Partial<Record<keyof QueueOptions, string>> = {
  keepIds: "false",
  historyMs: `${periodText(DEFAULT_HISTORY_MS)}, for workflows only`,
  historyBytes: formatBytes(DEFAULT_HISTORY_BYTES),
};

/** A queue's options by their flags, as they are typed. */
export function optionTexts(options: QueueOptions): Record<string, string> {
  return Object.fromEntries(NAMES.map((option) => {
    const [flag, { show }] = OPTIONS[option];
    const value = options[option] ?? null;
    return [flag, value === null ? UNSET[option] ?? "none" : show(value)];
  }));
}

/** The flags of `queue create` and `queue alter`. */
export const OPTION_FLAGS: readonly Flag[] = Object.values(OPTIONS).map((
  [name, { value }, summary],
) =>
  value === undefined
    ? { name, summary }
    : { name, value, summary: `${summary} (${optionTexts(DEFAULT_QUEUE_OPTIONS)[name]})` }
);

/** The options that were given. */
export function optionsOf(args: ParsedArguments): Partial<QueueOptions> {
  return Object.fromEntries(NAMES.flatMap((option) => {
    const [flag, { read }] = OPTIONS[option];
    const text = args.text(flag);
    if (text === undefined) return [];
    return [[
      option,
      text === "none" && (DEFAULT_QUEUE_OPTIONS[option] ?? null) === null ? null : read(args, flag),
    ]];
  }));
}
