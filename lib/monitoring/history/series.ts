/**
 * What the console's history stores, and how it combines values over time and across members. A
 * *subject* is what a chart is about, such as the cluster or one application. Its *figures* are one
 * number for each of its fields, and a *step* is the interval that they cover.
 */
import { isInteger, type Millis } from "../../base/core/mod.ts";

/** The time spans that can be read. Each has its own rows in the file, in this order. */
export const RANGES = {
  "3h": { stepMs: 60_000, rows: 180 },
  "24h": { stepMs: 300_000, rows: 288 },
  "7d": { stepMs: 1_800_000, rows: 336 },
} as const;

/** The name of a time span. */
export type Range = keyof typeof RANGES;

/**
 * How two values of a field combine. A `count` is always added up. The others keep their highest
 * value over time, so that a short outage still shows in a long step. Across members, a `share` is
 * added up and a `peak` keeps the highest.
 */
type Rule = "count" | "share" | "peak";
type Fields = Readonly<Record<string, Rule>>;

const WEB: Fields = {
  requests: "count",
  serverErrors: "count",
  requestP50Ms: "peak",
  requestP99Ms: "peak",
};
const USAGE: Fields = { cpu: "share", memoryBytes: "share" };

/**
 * The fields of each kind of subject. Values are stored and sent by position, so a new field goes
 * last. If a step's subjects do not all fit its row in the file, the last kinds are dropped first.
 */
const FIELDS: ReadonlyMap<string, Fields> = new Map(Object.entries<Fields>({
  cluster: {
    membersDown: "peak",
    withoutMaster: "share",
    programsDown: "peak",
    calls: "count",
    failures: "count",
    p50Ms: "peak",
    p99Ms: "peak",
    commitMs: "peak",
    ...WEB,
    // Only 0.8.0 has recorded it. Its `programsDown` lacks the programs of members that are down.
    programsUnserved: "peak",
  },
  member: { cpu: "peak", memory: "peak", disk: "peak" },
  app: { ...USAGE, ...WEB },
  queue: {
    ready: "peak",
    delayed: "peak",
    waiting: "peak",
    dead: "peak",
    put: "count",
    done: "count",
    failures: "count",
  },
  program: USAGE,
}));

/** A subject's figures, in the order of its fields; `null` where unknown. */
export type Values = (number | null)[];

/** Values by subject: `cluster`, or a kind and a name, such as `app shop`. */
export type Figures = Map<string, Values>;

/** One step of one subject on one member, as `muster.history` returns it. */
export type Step = [time: number, recordedMs: Millis, values: Values];

/** Whether a value names a range. */
export function isRange(value: unknown): value is Range {
  return typeof value === "string" && Object.hasOwn(RANGES, value);
}

/** The start of the oldest step of a range that ends at `now`. */
export function startOf(range: Range, now: number): number {
  const { stepMs, rows } = RANGES[range];
  return (Math.floor(now / stepMs) - rows + 1) * stepMs;
}

/** Whether a value from the disk or from another member is a subject's values. */
export function isValues(value: unknown): value is Values {
  return Array.isArray(value) && value.every((each) => each === null || Number.isFinite(each));
}

/** Whether a value from another member is a step. */
export function isStep(value: unknown): value is Step {
  return Array.isArray(value) && isInteger(value[0]) && isInteger(value[1]) && isValues(value[2]);
}

/** A subject's fields, in order. */
export function fieldsOf(subject: string): [name: string, rule: Rule][] {
  return Object.entries(FIELDS.get(kindOf(subject)) ?? {});
}

/** The subjects with their values, the most important first. */
export function byImportance(figures: Figures): [subject: string, values: Values][] {
  const byKind = Map.groupBy(figures, ([subject]) => kindOf(subject));
  return [...FIELDS.keys()].flatMap((kind) => byKind.get(kind) ?? []);
}

/** Combines a subject's values of two times, or of two sources, such as members, at one time. */
export function combine(subject: string, over: "time" | "sources", a: Values, b: Values): Values {
  return fieldsOf(subject).map(([, rule], index) => {
    const one = a[index] ?? null;
    const other = b[index] ?? null;
    if (one === null || other === null) return one ?? other;
    const isSum = rule === "count" || (rule === "share" && over === "sources");
    return isSum ? one + other : Math.max(one, other);
  });
}

function kindOf(subject: string): string {
  return subject.split(" ", 1)[0] as string;
}
