/**
 * Detects the events that the console's charts show as *marks*: deploys, failovers, outages, and
 * members that stop or return.
 */
import { formatAge, isLive } from "../../../base/core/mod.ts";
import type { NodeEvent } from "../../../base/wire/mod.ts";
import type { AppRecord, Rollout } from "../../../hosting/apps/mod.ts";
import type { OutageChange } from "../../health/mod.ts";
import type { Mark } from "../mark.ts";
import { appOf } from "./sampler.ts";
import type { HistorySources } from "./sources.ts";

/** The metrics of this member's programs for which the master should look for an outage. */
const PROGRAM_FAULTS = [
  "muster_program_crash_looping",
  "muster_program_unready",
  "muster_http_failing",
];

/** The subject of the marks about a missing master. No member's or program's name has a space. */
const NO_MASTER = "no master";

const MEMBER_CHANGES = {
  down: { tone: "bad", verb: "went down" },
  stopped: { tone: "neutral", verb: "was stopped" },
  back: { tone: "good", verb: "came back" },
} as const;

/** The mark of a member's change. Both the member and those that watch it record one. */
export function memberMark(name: string, change: keyof typeof MEMBER_CHANGES, time: number): Mark {
  const { tone, verb } = MEMBER_CHANGES[change];
  const label = `${name} ${change}`;
  return { time, kind: "member", tone, label, text: `${name} ${verb}`, subject: name };
}

/** The mark at the start or the end of a program's outage. */
export function outageMark({ program, since, endedAt }: OutageChange): Mark {
  const app = appOf(program);
  const about = { kind: "outage", subject: program, ...app && { app } } as const;
  if (endedAt === undefined) {
    const label = `${program} down`;
    return { ...about, time: Math.floor(since), tone: "bad", label, text: `${program} went down` };
  }
  const text = `${program} recovered after ${formatAge(endedAt - since)}`;
  return { ...about, time: Math.floor(endedAt), tone: "good", label: "recovered", text };
}

/** Makes marks from a member's events, its parts' state and the applications' records. */
export class MarkWatch {
  readonly #member: string;
  readonly #sources: HistorySources;
  readonly #add: (mark: Mark) => void;
  /** Since when this member has had no master. It is marked once a second check has seen that. */
  #masterless: { readonly since: number; isMarked?: true } | undefined;
  /** The records already read. A change replaces the record object, so each is read only once. */
  readonly #read = new WeakSet<AppRecord>();
  #master: string | undefined;

  constructor(member: string, sources: HistorySources, add: (mark: Mark) => void) {
    this.#member = member;
    this.#sources = sources;
    this.#add = add;
    this.#master = sources.consensus.leader;
  }

  /** Marks a change of the master or of another member. */
  hear(event: NodeEvent, time: number): void {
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
    const { consensus, apps, health } = this.#sources;
    if (consensus.isLeading && apps.records.size > 0) health.alarm();
  }

  /** Marks the rollouts and failovers of the records that have changed. */
  readRecords(): void {
    for (const record of this.#sources.apps.records.values()) {
      if (this.#read.has(record)) continue;
      this.#read.add(record);
      for (const mark of marksOf(record)) this.#add(mark);
    }
  }

  /** Marks a time without a master, and has the master look at programs that may be down. */
  checkOutages(time: number): void {
    const { consensus, workers, apps, health } = this.#sources;
    const about = { kind: "outage", subject: NO_MASTER } as const;
    const masterless = this.#masterless;
    if (consensus.leader === undefined) {
      this.#masterless = masterless ? { ...masterless, isMarked: true } : { since: time };
      if (masterless === undefined || masterless.isMarked) return;
      const text = "No master could be reached";
      return this.#add({ ...about, time: masterless.since, tone: "bad", label: NO_MASTER, text });
    }
    this.#masterless = undefined;
    if (masterless?.isMarked) {
      const text = "A master was reached again";
      this.#add({ ...about, time, tone: "good", label: "recovered", text });
    }
    const hasFault = Iterator.from(workers.metrics?.() ?? [])
      .some(([name, value]) => value === 1 && PROGRAM_FAULTS.includes(name));
    if (hasFault || apps.lacksInstances()) health.alarm();
  }

  /** Whether a program is down or the master is missing, as of the last check. */
  get hasOutages(): boolean {
    return this.#masterless !== undefined || Boolean(this.#sources.health.programsDown);
  }

  /** How many things are down now, as fields of the figures of the whole cluster. */
  counts(): Record<string, number> {
    const { membership, health: { programsDown } } = this.#sources;
    const down = [...membership.metrics()]
      .filter(([name, value]) => name === "muster_member_up" && value === 0);
    return {
      membersDown: down.length,
      withoutMaster: Number(this.#masterless?.isMarked === true),
      ...programsDown !== undefined && { programsDown },
    };
  }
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
