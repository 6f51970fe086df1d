import { isLive, type Metric, type NodeId } from "../../../../base/core/mod.ts";
import {
  type Application,
  defaultVolumesOf,
  privatePortsOf,
  standbyOptionsOf,
} from "../../config/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
import { afterRollout, holderCandidates, type Placement, risksOf } from "../../placement/mod.ts";
import type { AvailabilityView, StandbyView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import type { Placer } from "../members/mod.ts";
import { usedPorts } from "../checks/mod.ts";
import {
  type Assessed,
  assessRelease,
  canTakeOver,
  type ReleaseState,
  riskText,
} from "./assessed.ts";
import { type ClusterTraits, type HostLoss, hostLossOf } from "./host_loss.ts";

const NEW_STANDBY: StandbyView = { member: null, state: "filling", ageMs: null, pausedMs: null };

/**
 * Works out where each application's programs run, and what the loss of each member would do to
 * them. An instance serves one request or metrics scrape, and caches its result for each
 * application.
 */
export class Assessment {
  readonly #apps: ReadonlyMap<string, AppRecord>;
  readonly #placer: Placer;
  readonly #critical: readonly NodeId[];
  readonly #standbyOf: (record: AppRecord) => StandbyView | undefined;
  readonly #assessed = new Map<string, Assessed>();

  /** `critical` lists the members whose loss would leave the cluster without a master. */
  constructor(
    apps: ReadonlyMap<string, AppRecord>,
    placer: Placer,
    critical: readonly NodeId[],
    standbyOf: (record: AppRecord) => StandbyView | undefined,
  ) {
    this.#apps = apps;
    this.#placer = placer;
    this.#critical = critical;
    this.#standbyOf = standbyOf;
  }

  /** Describes one application. */
  view(record: AppRecord): AvailabilityView {
    const live = releaseOf(record, record.live)?.application;
    return {
      placement: this.#assess(record.name).programs,
      risks: risksOf(record.name, (app) => this.#assess(app))
        .map((risk) => ({
          ...risk,
          text: riskText(record.name, risk, (app) => this.#assess(app)),
        })),
      privatePorts: live === undefined
        ? []
        : privatePortsOf(live).concat(usedPorts(record, this.#apps).usedPorts ?? []),
    };
  }

  /** What losing a host would do after `application` is deployed. `record` has its volumes. */
  forecast(
    record: AppRecord,
    application: Application,
    placement: Placement | undefined,
    cluster: Omit<ClusterTraits, "critical">,
  ): HostLoss {
    const input = afterRollout(this.#placer.nextInput(record, application), placement);
    const standby = this.#standbyAfter(record, application);
    const planned = this.#assessRelease({ application, input, standby });
    const assess = (app: string) => app === record.name ? planned : this.#assess(app);
    const traits = { ...cluster, critical: this.#critical };
    return hostLossOf(record.name, assess, traits, record.live === null);
  }

  /** Whether a program of an application has no instance, or a volume lacks a copy. */
  lacksInstances(app: string): boolean {
    return this.#assess(app).programs
      .some(({ mode, wanted, missing }) =>
        missing > 0 && (missing === wanted || mode === "copies")
      );
  }

  /** Describes all applications for Prometheus. */
  *metrics(): Iterable<Metric> {
    for (const [app, record] of this.#apps) {
      const { placement, risks } = this.view(record);
      for (const { program, mode, wanted, missing } of placement) {
        if (mode === "cron") continue;
        yield ["muster_app_replicas_wanted", wanted, { app, program }];
        yield ["muster_app_replicas_missing", missing, { app, program }];
      }
      for (const { member: { name }, effect } of risks) {
        yield ["muster_app_depends_on_member", 1, { app, name, effect }];
      }
      const { release } = this.#assess(app);
      if (release?.standby === undefined || release.input.awaitsHosts) continue;
      const { ageMs, isInSync } = release.standby;
      if (isInSync !== undefined) yield ["muster_standby_in_sync", Number(isInSync), { app }];
      yield ["muster_standby_ready", Number(canTakeOver(release)), { app }];
      if (ageMs !== null) yield ["muster_standby_age_seconds", ageMs / 1_000, { app }];
    }
  }

  /**
   * The state of the standby (the second copy of the volumes) after a deploy. It starts empty
   * again if the release has other volumes, or if the standby's member could no longer run it.
   */
  #standbyAfter(record: AppRecord, application: Application): StandbyView | undefined {
    if (!application.standby) return undefined;
    const { application: live, standby = NEW_STANDBY } = this.#assess(record.name).release ?? {};
    const hasSameVolumes = defaultVolumesOf(live).join() === defaultVolumesOf(application).join();
    const candidates = holderCandidates(this.#placer.nextInput(record, application));
    const isStillFit = standby.member === null || candidates.includes(standby.member.id);
    const { isInSync = true, ...after } = hasSameVolumes && isStillFit ? standby : NEW_STANDBY;
    // A standby for which responses begin to wait is expected to get in sync.
    return standbyOptionsOf(application)?.wait ? { ...after, isInSync } : after;
  }

  #assess(app: string): Assessed {
    const known = this.#assessed.get(app);
    if (known !== undefined) return known;
    const record = this.#apps.get(app);
    const application = record && releaseOf(record, record.live)?.application;
    if (record === undefined || application === undefined) return { programs: [], uses: [] };
    const input = this.#placer.liveInput(record);
    const standby = application.standby && this.#standbyOf(record);
    const assessed = this.#assessRelease({ application, input, standby });
    this.#assessed.set(app, assessed);
    return assessed;
  }

  #assessRelease(release: ReleaseState): Assessed {
    return assessRelease(release, this.#critical, this.#apps);
  }
}

/** The members without any one of which there would be no master. */
export function criticalVoters({ consensus, membership }: AppDependencies): NodeId[] {
  const isExternal = consensus.stateIn !== undefined;
  const roles = ["master", isExternal ? "member" : "voter"];
  const living = membership.members()
    .filter(({ id, state }) => isLive(state) && roles.includes(consensus.roleOf(id)));
  const needed = isExternal ? 1 : Math.floor(consensus.view.voters.length / 2) + 1;
  return living.length > needed ? [] : living.map(({ id }) => id);
}
