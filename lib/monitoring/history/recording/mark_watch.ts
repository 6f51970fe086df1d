/**
 * Detects the events that the console's charts show as *marks*: deploys, failovers, outages, and
 * members that stop or return.
 */
import { isLive } from "../../../base/core/mod.ts";
import type { NodeEvent } from "../../../base/wire/mod.ts";
import type { AppRecord, OutageCause, Rollout } from "../../../hosting/apps/mod.ts";
import { UNREADY_GRACE_MS } from "../limits.ts";
import type { Mark } from "../mark.ts";
import { appOf } from "./sampler.ts";
import type { HistorySources } from "./sources.ts";

/** How many things are down. The history stores these among the figures of the whole cluster. */
export type OutageCounts = Record<"membersDown" | "withoutMaster" | "programsDown", number> & {
  /** The programs that no member serves. Only the master knows this, so it is absent on others. */
  programsUnserved?: number;
};

/** Something that is down, and the texts of the marks at its start and end. */
interface Outage {
  readonly since: number;
  readonly label: string;
  readonly began: string;
  readonly ended: string;
  readonly app?: string | undefined;
  /** Whether the program may just be starting, as after a planned restart. */
  mayBeStarting?: boolean;
  /** Set once its start has been marked. */
  isMarked?: true;
}

/** A deployed program that, as far as the master knows, no member serves. */
interface Unserved {
  readonly since: number;
  /** Set once it counts as down, and not as starting or unknown. */
  isDown?: true;
  /** Set once its start is marked. The master marks it only if the program's members are lost. */
  isMarked?: true;
}

/** The key of the outage that is not a program's. No program's name has a space. */
const NO_MASTER = "no master";

/** The metrics that say that a program is down, with what a mark says about it. */
const PROGRAM_FAULTS: ReadonlyMap<string, string> = new Map([
  ["muster_program_crash_looping", "kept crashing"],
  ["muster_program_unready", "had no ready worker"],
  ["muster_http_failing", "answered every request with a 5xx"],
]);

/** The changes in `program` events that planned work does not cause. */
const WORKER_FAULTS: readonly string[] = ["crashed", "failing", "hung"];

const MEMBER_CHANGES = {
  down: { tone: "bad", verb: "went down" },
  stopped: { tone: "neutral", verb: "was stopped" },
  back: { tone: "good", verb: "came back" },
} as const;

/** The mark of a member's change. Both the member and those that watch it record one. */
export function memberMark(name: string, change: keyof typeof MEMBER_CHANGES, time: number): Mark {
  const { tone, verb } = MEMBER_CHANGES[change];
  return { time, kind: "member", tone, label: `${name} ${change}`, text: `${name} ${verb}` };
}

/** Makes marks from a member's events, its parts' state and the applications' records. */
export class MarkWatch {
  readonly #member: string;
  readonly #sources: HistorySources;
  readonly #add: (mark: Mark) => void;
  readonly #outages = new Map<string, Outage>();
  /** `undefined` unless this member is the master. */
  #unserved: Map<string, Unserved> | undefined;
  /** The records already read. A change replaces the record object, so each is read only once. */
  readonly #read = new WeakSet<AppRecord>();
  /** The programs in which a worker has failed since the last check. */
  readonly #faulty = new Set<string>();
  #master: string | undefined;

  constructor(member: string, sources: HistorySources, add: (mark: Mark) => void) {
    this.#member = member;
    this.#sources = sources;
    this.#add = add;
    this.#master = sources.consensus.leader;
  }

  /** Marks a change of the master or of another member, and notes the failure of a worker. */
  hear(event: NodeEvent, time: number): void {
    if (event.event === "program" && WORKER_FAULTS.includes(event.change)) {
      this.#faulty.add(event.program);
    }
    if (event.event === "master" && event.master !== null) {
      if (this.#master !== undefined && this.#master !== event.master) {
        const text = `${event.name} became the master`;
        this.#add({ time, kind: "failover", tone: "neutral", label: "new master", text });
      }
      this.#master = event.master;
    }
    if (event.event !== "member" || event.previous === undefined) return;
    const { name, state, role } = event.member;
    if (name === this.#member || isLive(state) === isLive(event.previous)) return;
    // Programs that embed a node may join and leave all day, so their leaving gets no mark.
    if (state === "left" && role === "member") return;
    const change = isLive(state) ? "back" : state === "dead" ? "down" : "stopped";
    this.#add(memberMark(name, change, time));
  }

  /** Marks the rollouts and failovers of the records that have changed. */
  readRecords(): void {
    for (const record of this.#sources.apps.records.values()) {
      if (this.#read.has(record)) continue;
      this.#read.add(record);
      for (const mark of marksOf(record)) this.#add(mark);
    }
  }

  /** Marks the outages that have lasted since the previous check, and those that have ended. */
  checkOutages(time: number): void {
    const found = new Map(this.#findOutages(time));
    this.#faulty.clear();
    for (const [key, outage] of this.#outages) {
      const current = found.get(key);
      if (current === undefined) this.#endOutage(key, outage, time);
      else if (!outage.isMarked) this.#confirmOutage(outage, current, time);
    }
    for (const [key, outage] of found) if (!this.#outages.has(key)) this.#outages.set(key, outage);
    this.#checkUnserved(time, this.#sources.apps.outages?.());
  }

  /** Forgets an outage, and marks its end if its start was marked. */
  #endOutage(key: string, { app, ended, isMarked }: Outage, time: number): void {
    this.#outages.delete(key);
    if (!isMarked) return;
    this.#add({ ...outageOf(app), time, tone: "good", label: "recovered", text: ended });
  }

  /** Marks the start of an outage that a second check has seen, unless it may be a slow start. */
  #confirmOutage(outage: Outage, current: Outage, time: number): void {
    const { app, since, label, began } = outage;
    if (!current.mayBeStarting) outage.mayBeStarting = false;
    if (outage.mayBeStarting && time - since < UNREADY_GRACE_MS) return;
    outage.isMarked = true;
    this.#add({ ...outageOf(app), time: since, tone: "bad", label, text: began });
  }

  /** No member reports the outage of a program whose members are down, so the master does. */
  #checkUnserved(time: number, causes: ReadonlyMap<string, OutageCause> | undefined): void {
    const before = this.#unserved;
    this.#unserved = causes && new Map();
    if (causes === undefined) return;
    const about = (program: string) => outageOf(appOf(program));
    for (const [program, { isMarked }] of before ?? []) {
      if (!isMarked || causes.has(program)) continue;
      const text = `${program} ran again`;
      this.#add({ ...about(program), time, tone: "good", label: "recovered", text });
    }
    for (const [program, cause] of causes) {
      const known = before?.get(program);
      this.#unserved?.set(program, known ?? { since: time });
      if (known === undefined || cause === "unknown") continue;
      if (cause !== "starting" || time - known.since >= UNREADY_GRACE_MS) known.isDown = true;
      if (cause !== "lost" || known.isMarked) continue;
      known.isMarked = true;
      const text = `${program} was not served by any member`;
      this.#add({
        ...about(program),
        time: known.since,
        tone: "bad",
        label: `${program} down`,
        text,
      });
    }
  }

  /** Whether a program is down or the master is missing, as of the last check. */
  get hasOutages(): boolean {
    return this.#outages.size > 0 || Boolean(this.#unserved?.size);
  }

  /** How many things are down now. */
  counts(): OutageCounts {
    const marked = [...this.#outages.values()].filter(({ isMarked }) => isMarked);
    const withoutMaster = Number(this.#outages.get(NO_MASTER)?.isMarked === true);
    const down = [...this.#sources.membership.metrics()]
      .filter(([name, value]) => name === "muster_member_up" && value === 0);
    const unserved = this.#unserved && [...this.#unserved.values()].filter(({ isDown }) => isDown);
    return {
      membersDown: down.length,
      withoutMaster,
      programsDown: marked.length - withoutMaster,
      ...unserved && { programsUnserved: unserved.length },
    };
  }

  *#findOutages(since: number): Iterable<[key: string, outage: Outage]> {
    const { consensus, workers } = this.#sources;
    if (consensus.leader === undefined) {
      const texts = { began: "No master could be reached", ended: "A master was reached again" };
      yield [NO_MASTER, { since, label: NO_MASTER, ...texts }];
    }
    for (const [name, value, { program = "" } = {}] of workers.metrics?.() ?? []) {
      if (value !== 1 || !PROGRAM_FAULTS.has(name)) continue;
      yield [program, {
        since,
        label: `${program} down`,
        began: `${program} ${PROGRAM_FAULTS.get(name)}`,
        ended: `${program} stopped failing`,
        app: appOf(program),
        mayBeStarting: name === "muster_program_unready" && !this.#faulty.has(program),
      }];
    }
  }
}

/** The fields that all marks of an outage have. */
function outageOf(app: string | undefined): Pick<Mark, "kind" | "app"> {
  return { kind: "outage", ...app !== undefined && { app } };
}

function* marksOf({ name: app, rollouts, volumes = {}, standby }: AppRecord): Iterable<Mark> {
  for (const rollout of rollouts) {
    if (rollout.endedAt === null) continue;
    const hasFailed = rollout.step === "failed";
    const outcome = hasFailed ? " failed" : "";
    yield {
      time: Math.floor(rollout.endedAt),
      kind: "deploy",
      tone: hasFailed ? "doubtful" : "neutral",
      label: rollout.kind + outcome,
      text: rolloutText(app, rollout) + outcome,
      app,
    };
  }
  const copySets = Object.values(volumes).map(({ copies }) => copies);
  for (const { at, from, to } of [standby, ...copySets].flatMap((each) => each?.failover ?? [])) {
    const text = `${app} failed over from ${from} to ${to}`;
    yield { time: Math.floor(at), kind: "failover", tone: "bad", label: "failover", text, app };
  }
}

function rolloutText(app: string, { kind, to }: Rollout): string {
  switch (kind) {
    case "deploy":
      return `Deploy of ${app} release ${to?.release}`;
    case "rollback":
      return `Rollback of ${app} to release ${to?.release}`;
    case "secrets":
      return `Restart of ${app} with new secrets`;
    case "undeploy":
      return `Undeploy of ${app}`;
  }
}
