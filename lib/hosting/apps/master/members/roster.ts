import {
  type Clock,
  isJsonObject,
  isLive,
  type Millis,
  type NodeId,
} from "../../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  integer,
  nullable,
  object,
  type Shape,
  string,
} from "../../../../base/core/shapes/mod.ts";
import { isObserver, type Member } from "../../../../cluster/membership/swim/mod.ts";
import { COPY_NOTE_CHARACTERS } from "../../../../base/wire/mod.ts";
import { workerRange } from "../../../workers/configuration/mod.ts";
import { isReleaseFiles } from "../../files/mod.ts";
import type { AppDependencies } from "../../dependencies.ts";
import {
  APPS,
  FAILURE_CHARACTERS,
  KEPT_INSTALLS,
  MEMBER_DOWN_MS,
  MEMBER_SILENT_MS,
  OUTPUT_LINE_CHARACTERS,
  OUTPUT_LINES,
  REPORT_WAIT_MS,
  REPORTED_PROGRAMS,
  REPORTED_TAGS_CHARACTERS,
} from "../../limits.ts";
import { PORT_PROBLEM_CHARACTERS, PORT_PROBLEMS } from "../../peers/mod.ts";
import type { AppReport } from "../../rollout/mod.ts";
import { DEPLOYS_TAG, ISOLATES_TAG, SYNC_SERVICE, type SyncRequest } from "../../sync.ts";
import { AwakeTime } from "./awake_time.ts";

/** A member that accepts deploys. */
export interface Host {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Where others dial it. */
  readonly address: string;
  /** Its tags, as it reported them, or else as gossip has them. */
  readonly tags: Readonly<Record<string, string>>;
  /** Whether it may vote. */
  readonly isTrusted: boolean;
  /** Whether it isolates; `undefined` until it has reported to this master. */
  readonly isolates?: boolean | undefined;
  /** Whether it is up and reports. */
  readonly isPresent: boolean;
  /** Whether it stopped gracefully. It then counts toward no majority. */
  readonly hasLeft: boolean;
  /** The time since its last report, or since this master first saw it, without our stalls. */
  readonly silentMs: Millis;
  /** Identifies its process; `undefined` until it has reported to this master. */
  readonly boot: string | undefined;
  /** What it last reported. */
  readonly reports: readonly AppReport[];
  /** What it last reported to be wrong with proxy ports. */
  readonly portProblems?: readonly string[] | undefined;
}

function text(characters: number): Shape<string> {
  return expect(
    "a short string",
    (value) => typeof value === "string" && value.length <= characters,
  );
}

const tags = expect(
  "tags",
  (value) =>
    isJsonObject(value) && Object.values(value).every((each) => typeof each === "string") &&
    JSON.stringify(value).length <= REPORTED_TAGS_CHARACTERS,
);

const workers = expect(
  "a range of workers",
  (value) =>
    Array.isArray(value) && value.length === 2 && value.every(Number.isInteger) &&
    workerRange(value.join("..")) !== undefined,
);

const programReport = object({ name: text(256), isReady: boolean }, {
  isStandby: boolean,
  isFailing: boolean,
  copy: object({ id: text(64), isPrimary: boolean, isReady: boolean, canTakeOver: boolean }, {
    isFailing: boolean,
    lagBytes: integer(0),
    needsRestart: boolean,
    note: text(COPY_NOTE_CHARACTERS),
    noteCode: text(64),
  }),
  override: object({}, { isStopped: boolean, workers }),
});

const syncRequest = object({
  boot: text(64),
  sequence: integer(0),
  tags,
  stamp: nullable(string),
  waitMs: integer(0, REPORT_WAIT_MS),
  reports: array(
    object({
      app: text(64),
      release: nullable(integer(1)),
      isCurrent: boolean,
      installed: array(text(64), KEPT_INSTALLS),
    }, {
      outcome: object({ key: text(128) }, {
        error: text(FAILURE_CHARACTERS),
        output: array(text(OUTPUT_LINE_CHARACTERS), OUTPUT_LINES),
        built: object({ files: expect("files", isReleaseFiles), platform: text(64) }),
      }),
      problem: text(OUTPUT_LINE_CHARACTERS),
      isInMaintenance: boolean,
      pause: integer(0),
      programs: array(programReport, REPORTED_PROGRAMS),
    }),
    // A member that was away may still have applications that others have replaced.
    2 * APPS,
  ),
}, { portProblems: array(text(PORT_PROBLEM_CHARACTERS), PORT_PROBLEMS) });

/** The master looks for each application's report at every tick. */
const INDEXES = new WeakMap<readonly AppReport[], ReadonlyMap<string, AppReport>>();

/** What a member last reported about an application. */
export function reportOn({ reports }: Pick<Host, "reports">, app: string): AppReport | undefined {
  const index = INDEXES.get(reports) ?? new Map(reports.map((each) => [each.app, each]));
  INDEXES.set(reports, index);
  return index.get(app);
}

/**
 * The members that accept deploys, from gossip and from their reports to this master. Any member
 * can forge gossip about another, so a report outweighs it.
 */
export class Roster {
  /** The time in which members could be heard. */
  readonly awake: AwakeTime;
  readonly #below: Pick<AppDependencies, "membership" | "consensus">;
  readonly #heard = new Map<NodeId, { at: Millis; request?: Omit<SyncRequest, "stamp"> }>();
  /** The applications of which a member reports a stopped program, if there are any. */
  readonly #stops = new Map<NodeId, readonly string[]>();

  /** Starts without reports. */
  constructor(clock: Clock, below: Pick<AppDependencies, "membership" | "consensus">) {
    this.awake = new AwakeTime(clock);
    this.#below = below;
  }

  /** Validates and records a report. */
  hear(from: NodeId, body: unknown): SyncRequest {
    syncRequest(body, SYNC_SERVICE.name);
    const { stamp: _stamp, ...request } = body as SyncRequest;
    const last = this.#heard.get(from)?.request;
    if (last?.boot !== request.boot || last.sequence < request.sequence) {
      this.#heard.set(from, { at: this.awake.now(), request });
      const stops = request.reports.filter(({ programs }) =>
        programs?.some(({ override }) => override?.isStopped)
      );
      if (stops.length > 0) this.#stops.set(from, stops.map(({ app }) => app));
      else this.#stops.delete(from);
    }
    return body as SyncRequest;
  }

  /** Whether any member reports a program of this application as stopped. */
  hasStops(app: string): boolean {
    return this.#stops.values().some((apps) => apps.includes(app));
  }

  /** Whether a member may vote. In a secured cluster its token decides, whatever its tags say. */
  isTrusted(id: NodeId): boolean {
    const { membership, consensus } = this.#below;
    const described = this.#heard.get(id)?.request ?? membership.record(id);
    return described !== undefined && !isObserver(described) && consensus.electorate.mayVote(id);
  }

  /** One member, if it accepts deploys. */
  host(id: NodeId): Host | undefined {
    const member = this.#below.membership.member(id);
    return member && this.#hostOf(member);
  }

  /** All members that accept deploys, by name. */
  hosts(): Host[] {
    const members = this.#below.membership.members();
    const names = new Set(members.filter(({ state }) => isLive(state)).map(({ name }) => name));
    // A machine that was set up again has a new id, and its old one never returns.
    return members.flatMap((member) => {
      const host = this.#hostOf(member);
      const isReplaced = !isLive(member.state) && names.has(member.name) && !host?.isPresent;
      return host === undefined || isReplaced ? [] : [host];
    }).sort((a, b) => a.name < b.name ? -1 : 1);
  }

  /**
   * Whether every present member has reported to this master. After an election, that takes at most
   * `MEMBER_SILENT_MS`.
   */
  hasAllReports(): boolean {
    return this.hosts().every(({ isPresent, boot }) => !isPresent || boot !== undefined);
  }

  /** Forgets the members that the cluster has forgotten. Call it at each tick. */
  prune(): void {
    this.awake.now();
    for (const id of this.#heard.keys()) {
      if (this.#below.membership.record(id) !== undefined) continue;
      this.#heard.delete(id);
      this.#stops.delete(id);
    }
  }

  #hostOf({ id, name, address, tags, state, removed }: Member): Host | undefined {
    const isTagged = DEPLOYS_TAG in tags;
    if (isTagged && !this.#heard.has(id)) this.#heard.set(id, { at: this.awake.now() });
    const { at, request } = this.#heard.get(id) ?? {};
    if (at === undefined || removed) return undefined;
    const silentMs = this.awake.since(at);
    if (!isTagged && silentMs >= MEMBER_SILENT_MS) return undefined;
    const isPresent = isLive(state)
      ? silentMs < MEMBER_SILENT_MS
      : request !== undefined && silentMs < MEMBER_DOWN_MS;
    const { [ISOLATES_TAG]: isolates, ...ownTags } = request?.tags ?? tags;
    return {
      id,
      name,
      address,
      tags: ownTags,
      isolates: request && isolates !== undefined,
      isTrusted: this.isTrusted(id),
      isPresent,
      hasLeft: state === "left",
      silentMs,
      boot: request?.boot,
      reports: request?.reports ?? [],
      portProblems: request?.portProblems,
    };
  }
}
