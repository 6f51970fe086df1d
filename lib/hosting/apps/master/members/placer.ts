import {
  type Clock,
  isLive,
  type Json,
  type Millis,
  type NodeId,
} from "../../../../base/core/mod.ts";
import type { MembershipService } from "../../../../cluster/membership/mod.ts";
import { jsonEquals } from "../../../../cluster/state/store/mod.ts";
import type { AppTable } from "../../app_table.ts";
import { type Application, type AppProgram, programsOf } from "../../config/mod.ts";
import { awaitsHosts, noteRedundancy } from "../../first_host.ts";
import { RESCHEDULE_MS, RESTART_GRACE_MS } from "../../limits.ts";
import {
  type Candidate,
  loadOf,
  place,
  type Placement,
  type PlacementInput,
} from "../../placement/mod.ts";
import {
  type AppRecord,
  holdersOf,
  isAdmitted,
  type NamedMember,
  placementOf,
  releaseOf,
  rolloutOf,
} from "../../records.ts";
import { type Host, reportOn, type Roster } from "./roster.ts";

/** What a placer reads. */
export interface PlacerDependencies {
  /** The master's clock. */
  readonly clock: Clock;
  /** The member list. */
  readonly membership: MembershipService;
  /** The members that accept deploys. */
  readonly roster: Roster;
  /** The release table. */
  readonly table: { readonly copy: AppTable };
}

/** Gives the placement function what the master knows. None of that needs to survive a failover. */
export class Placer {
  readonly #dependencies: PlacerDependencies;
  readonly #since: Millis;
  /** Decisions that are being committed. They count as load, so that replacements spread out. */
  readonly #decided = new WeakMap<AppRecord, AppRecord>();

  /** Starts with the master's term. */
  constructor(dependencies: PlacerDependencies) {
    this.#dependencies = dependencies;
    this.#since = dependencies.clock.now();
  }

  /** Places the live release and that of a rollout. Returns the same record if nothing moves. */
  step(record: AppRecord): AppRecord {
    const placements: Record<number, Placement> = {};
    const [live, next] = [record.live, rolloutOf(record)?.to ?? null]
      .map((target) => releaseOf(record, target));
    const current = live && place(this.liveInput(record));
    if (live && current) placements[live.number] = current;
    if (next !== undefined && next !== live) {
      const previous = record.placements?.[next.number];
      const coming = place(this.nextInput({ ...record, placements }, next.application, previous));
      if (coming) placements[next.number] = coming;
    }
    const isSame = jsonEquals(placements as Json, (record.placements ?? {}) as Json);
    const decided = noteRedundancy(isSame ? record : { ...record, placements });
    this.#decided.set(record, decided);
    return decided;
  }

  /** The input for the live release, which `explain` takes too. */
  liveInput(record: AppRecord): PlacementInput {
    const live = releaseOf(record, record.live);
    const hasRelease = (host: Host) => {
      const { installed = [], release = null } = reportOn(host, record.name) ?? {};
      return installed.includes(live?.files.id ?? "") &&
        (release === live?.number || release === rolloutOf(record)?.to?.release);
    };
    return this.#input(record, live?.application, placementOf(record, record.live), hasRelease);
  }

  /** The input for what is being rolled out, or would be. */
  nextInput(record: AppRecord, application: Application, previous?: Placement): PlacementInput {
    const takesPart = (host: Host) =>
      rolloutOf(record)?.members.some(({ id, state }) =>
        id === host.id && state !== "away" && state !== "failed"
      ) ?? host.isPresent;
    const programs = this.#programsOf(releaseOf(record, record.live)?.application);
    const live = { programs, placement: placementOf(record, record.live) };
    const input = this.#input(record, application, previous, takesPart);
    // A release that has failed on one member must not be given to the next.
    const hasFailed = ({ id }: NamedMember) =>
      rolloutOf(record)?.members.some((each) => each.id === id && each.state === "failed");
    const isFrozen = Object.values(previous ?? {}).some(({ members }) => members?.some(hasFailed));
    const members = isFrozen
      ? this.#input(record, application, previous, () => false).members
      : input.members;
    return { ...input, members, live, isRolling: true };
  }

  #input(
    record: AppRecord,
    application: Application | undefined,
    previous: Placement | undefined,
    hasRelease: (host: Host) => boolean,
  ): PlacementInput {
    const { roster, table } = this.#dependencies;
    const loadOn = (host: Host) => this.#loadOn(host, record.name);
    const files = rolloutOf(record) ? undefined : releaseOf(record, record.live)?.files.id;
    const candidateOf = (host: Host): Candidate => {
      const { id, name, tags, isTrusted } = host;
      const report = reportOn(host, record.name);
      const presence = this.#presenceOf(host);
      return {
        id,
        name,
        tags,
        isTrusted,
        isAdmitted: isAdmitted(record, host),
        presence,
        isSilent: presence !== "up" && this.#isAlive(id),
        hasRelease: hasRelease(host),
        cannotInstall: files !== undefined && report?.problem !== undefined && !report.isCurrent &&
          !report.installed.includes(files),
        hasProblem: report?.problem !== undefined,
        programs: report?.programs ?? [],
        // It takes all applications to count, and is rarely needed.
        get load() {
          return loadOn(host);
        },
      };
    };
    const list = () => {
      const known = roster.hosts().map(candidateOf);
      return [...known, ...this.#unheardOf(previous, known)];
    };
    let members: Candidate[] | undefined;
    return {
      programs: this.#programsOf(application),
      // Every report leads here for each application, and most need no members.
      get members() {
        return members ??= list();
      },
      get awaitsHosts() {
        return awaitsHosts(record, roster.hosts());
      },
      holders: holdersOf(record, application).map(({ id }) => id),
      drained: [...table.copy.drains.keys()],
      keepingSites: [...table.copy.drains.values()].flatMap((each) =>
        each.keepSites ? each.id : []
      ),
      hasStops: roster.hasStops(record.name),
      previous,
      isRolling: rolloutOf(record) !== undefined,
    };
  }

  /** Silence counts from this master's first look, so an election moves nothing. */
  #presenceOf({ id, isPresent, boot, silentMs }: Host): Candidate["presence"] {
    const { roster, membership } = this.#dependencies;
    if (isPresent) return boot === undefined ? "away" : "up";
    const { state, since = 0 } = membership.member(id) ?? {};
    const limitMs = state === "dead" ? RESCHEDULE_MS : RESTART_GRACE_MS;
    const goneMs = state === "dead" || state === "left" ? roster.awake.since(since) : silentMs;
    return silentMs >= RESCHEDULE_MS && goneMs >= limitMs ? "lost" : "away";
  }

  /**
   * The members with replicas that the roster lacks only for now: the master has just started, or
   * the member has, and has yet to say that it accepts deploys.
   */
  #unheardOf(placement: Placement | undefined, known: readonly Candidate[]): Candidate[] {
    const { roster, membership } = this.#dependencies;
    const names = new Map<NodeId, string>();
    for (const { members = [] } of Object.values(placement ?? {})) {
      for (const { id, name } of members) names.set(id, name);
    }
    for (const { id } of known) names.delete(id);
    return [...names].flatMap(([id, name]) => {
      const { removed, since = this.#since } = membership.member(id) ?? {};
      if (removed || roster.awake.since(Math.max(since, this.#since)) >= RESCHEDULE_MS) return [];
      const unknown = { isTrusted: false, isAdmitted: true, hasRelease: false, hasProblem: false };
      const isSilent = this.#isAlive(id);
      return { id, name, tags: {}, presence: "away", isSilent, load: 0, programs: [], ...unknown };
    });
  }

  #isAlive(id: NodeId): boolean {
    return isLive(this.#dependencies.membership.record(id)?.state ?? "dead");
  }

  #loadOn(host: Host, except: string): number {
    let load = 0;
    for (const stored of this.#dependencies.table.copy.apps.values()) {
      const record = this.#decided.get(stored) ?? stored;
      if (record.name === except || !isAdmitted(record, host)) continue;
      const target = rolloutOf(record)?.to ?? record.live;
      const programs = this.#programsOf(releaseOf(record, target)?.application);
      load += loadOf(programs, host, placementOf(record, target));
    }
    return load;
  }

  /** Leaves out those with `once`: between deploys, nothing of them can fail or has to move. */
  #programsOf(application: Application | undefined): AppProgram[] {
    return application ? programsOf(application).filter(({ isOnce }) => !isOnce) : [];
  }
}

/** The drains of members that were removed, or whose name has passed on, as after a restore. */
export function obsoleteDrains(
  drains: Iterable<NamedMember>,
  membership: MembershipService,
): NamedMember[] {
  return [...drains].filter(({ id, name }) => {
    const member = membership.member(id);
    return member?.removed ??
      membership.members().some((each) => each.name === name && each.state === "alive");
  });
}
