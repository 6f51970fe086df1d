import { isLive, type Metric, type NodeId } from "../../../../base/core/mod.ts";
import { privatePortsOf } from "../../config/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
import {
  type AssessedApp,
  type Availability,
  availabilityOf,
  type CopyCount,
  type FailureRisk,
  risksOf,
} from "../../placement/mod.ts";
import type { AvailabilityView, PlacementView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import type { Placer } from "../members/mod.ts";
import { usedPorts } from "../checks/mod.ts";

type Assessed = Pick<AssessedApp, "uses"> & { programs: (Availability & PlacementView)[] };

const MODES: Readonly<Record<CopyCount["mode"], string>> = {
  each: "on every eligible member",
  replicas: "replicas",
  singleton: "a singleton",
  volume: "follows its volume",
  copies: "beside each copy of its volume",
  cron: "on a schedule, on one eligible member at a time",
};

/** The availability of all applications, for one request or scrape. Each is assessed once. */
export class Assessment {
  readonly #apps: ReadonlyMap<string, AppRecord>;
  readonly #placer: Placer;
  readonly #critical: readonly NodeId[];
  readonly #assessed = new Map<string, Assessed>();

  /** `critical` are the members that the quorum cannot lose. */
  constructor(apps: ReadonlyMap<string, AppRecord>, placer: Placer, critical: readonly NodeId[]) {
    this.#apps = apps;
    this.#placer = placer;
    this.#critical = critical;
  }

  /** Describes one application. */
  view(record: AppRecord): AvailabilityView {
    const live = releaseOf(record, record.live)?.application;
    return {
      placement: this.#assess(record.name).programs,
      risks: risksOf(record.name, (app) => this.#assess(app))
        .map((risk) => ({
          ...risk,
          text: riskText(record.name, risk, (name) => this.#hasCopies(name)),
        })),
      privatePorts: live === undefined
        ? []
        : privatePortsOf(live).concat(usedPorts(record, this.#apps).usedPorts ?? []),
    };
  }

  /** The same for Prometheus. */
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
    }
  }

  #hasCopies(name: string): boolean {
    const [app = "", program] = name.split("/");
    return this.#assess(app).programs.some((each) =>
      each.program === program && each.mode === "copies"
    );
  }

  #assess(app: string): Assessed {
    const known = this.#assessed.get(app);
    const record = this.#apps.get(app);
    if (known !== undefined || record === undefined) return known ?? { programs: [], uses: [] };
    const input = this.#placer.liveInput(record);
    const programs = input.programs.map((program) => {
      const availability = availabilityOf(input, program, this.#critical);
      const { on, plan: { minHealthyMs = 0 } } = program;
      return { ...availability, on, minHealthyMs, summary: summaryOf(availability) };
    });
    const assessed = { programs, uses: releaseOf(record, record.live)?.application.uses ?? [] };
    this.#assessed.set(app, assessed);
    return assessed;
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

function summaryOf({ mode, wanted, missing }: CopyCount): string {
  if (mode === "cron") return MODES.cron;
  return `${MODES[mode]}, ${wanted === 0 ? "stopped" : `${wanted - missing} of ${wanted} up`}`;
}

function riskText(
  app: string,
  { effect, programs, uses }: FailureRisk,
  hasCopies: (program: string) => boolean,
): string {
  const verbOf = (names: readonly string[]): string => {
    const isOne = names.length === 1;
    if (effect === "stops") return isOne ? "stops" : "stop";
    if (names.every(hasCopies)) return `${isOne ? "fails" : "fail"} over after a pause`;
    return `${isOne ? "is" : "are"} rescheduled after a pause`;
  };
  const own = programs.map((program) => `${app}/${program}`);
  return [
    ...own.length > 0 ? [`${own.join(", ")} ${verbOf(own)}`] : [],
    ...uses.length > 0 ? [`${app} needs ${uses.join(", ")}, which ${verbOf(uses)}`] : [],
  ].join("; ");
}
