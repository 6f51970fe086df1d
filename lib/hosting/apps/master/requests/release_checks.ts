/**
 * Decides whether an application may switch to a release, by a deploy or a rollback.
 *
 * Isolation means that a member runs programs in a sandbox. An approval lets a member that is not
 * allowed to vote have an application's files and secrets.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { withVersionMarks } from "../../../../base/previous_release/mod.ts";
import { heldError } from "../../../../cluster/state/mod.ts";
import type { SecretVersions } from "../../../secrets/mod.ts";
import {
  type Application,
  hasMigration,
  limitsNetwork,
  needsIsolation,
  usedImagesOf,
  usesEtcd,
  withIsolationMark,
} from "../../config/mod.ts";
import { certifiedHosts } from "../../../routes/mod.ts";
import type { ReleaseFiles } from "../../files/mod.ts";
import { checkVotersIsolate, type ReleaseImages, type Remark } from "../../protocol/mod.ts";
import {
  type AppRecord,
  hasVolumes,
  holdersOf,
  isDeployed,
  type NamedMember,
  releaseOf,
} from "../../records.ts";
import { checkNotReplaced } from "../../redirects.ts";
import { pinnedOf, sharedDirectory } from "../../restarts.ts";
import type { VolumePlan } from "../../volumes/mod.ts";
import {
  capacityOf,
  checkForwarded,
  checkGrant,
  checkImageUse,
  checkNameTargets,
  checkNeighbors,
  checkPorts,
  checkPrefixes,
  checkProject,
  checkSameEnvironment,
  checkServerOfProject,
  checkSharedProxyProtocol,
  checkSiblings,
  checkSiteRaces,
  checkUserPool,
  makeRoom,
  ownerOf,
  protectionNotes,
  type Room,
} from "../checks/mod.ts";
import { checkDeclarations } from "../declarations.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import type { Host } from "../members/mod.ts";
import { type PinnedSecrets, pinSecrets } from "../secret_versions.ts";
import {
  checkHosts,
  checkIdle,
  checkMigrator,
  checkNotPaused,
  majorityOf,
  strayNote,
  withApproved,
} from "../starts.ts";
import { VolumeRequests } from "../volumes/mod.ts";
import type { Operator } from "./operator.ts";
import { CERTIFICATE_OBSTACLES } from "../../../certificates/mod.ts";

type Records = ReadonlyMap<string, AppRecord>;

/** A requested deploy or rollback. A first dry run has no images, as none is pulled yet. */
export interface Proposal extends ReleaseImages {
  readonly kind: "deploy" | "rollback";
  /** The application's record before the rollout. */
  readonly before: AppRecord;
  /** The number of the release. */
  readonly number: number;
  readonly application: Application;
  /** Which defaults of a deploy are news. */
  readonly notes?: readonly Remark[];
  /** The members that the deploy approves to run the application. */
  readonly approve?: readonly string[] | undefined;
  /** The member that a deploy wants its new volumes on. */
  readonly volumeOn?: string | undefined;
  /** A deploy's files, if it may share the live release's directory. */
  readonly files?: ReleaseFiles | undefined;
  /** In a dry run: the secrets that are missing now, but will be stored before the deploy. */
  readonly assumedSecrets?: readonly string[] | undefined;
  /** In a dry run: all names for which the project needs certificates. */
  readonly projectHosts?: readonly string[] | undefined;
  /** In a rollback of a project: the versions of secrets that take the place of the live ones. */
  readonly formerSecrets?: SecretVersions;
}

/** A proposal that the records and the members allow. */
export interface Checked extends Room {
  /**
   * The application's record, with the new approvals and without the releases that are deleted to
   * make room.
   */
  readonly record: AppRecord;
  readonly notes: Remark[];
}

/** A checked proposal, with what its rollout needs. */
export interface Planned extends Checked {
  /**
   * The release's schedules that already exist, although the live release does not declare them.
   */
  readonly adopted: string[];
  readonly secrets: PinnedSecrets;
  readonly volumes: VolumePlan | undefined;
}

/** The checks for one operator's request. They change nothing. */
export class ReleaseChecks {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #isRestricted: boolean;
  readonly #isOperation: boolean;

  constructor(dependencies: MasterDependencies, driver: Driver, operator: Operator) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#isRestricted = operator.isRestricted === true;
    this.#isOperation = operator.operation !== undefined;
  }

  /**
   * Checks a proposal against all applications and members. The result stays valid only while the
   * caller holds the lock of `Driver.inTurn`. All applications share that lock, so this method is
   * synchronous: waiting for a hung member here would delay them all.
   */
  check(apps: Records, proposal: Proposal): Checked {
    const { kind, before, application, approve = [] } = proposal;
    const isDeploy = kind === "deploy";
    checkServerOfProject(before, application);
    const owner = ownerOf(before, this.#dependencies.secrets);
    checkProject(owner, application, isDeploy && !this.#isRestricted);
    checkNotReplaced(before);
    this.checkReady(before);
    checkSameEnvironment(before, application);
    if (this.#isRestricted) this.#checkDeployToken(apps, proposal);
    const migrationConflict = isDeploy && hasMigration(application) && strayNote(before);
    if (migrationConflict) throw new ClusterError("ROLLOUT_CONFLICT", migrationConflict);
    const approved = this.approve(before, approve);
    this.#checkClusterSupport(proposal);
    checkSiblings(application, apps.values());
    checkPorts(before.name, application, apps);
    checkNameTargets(application, apps);
    const room: Room = isDeploy
      ? this.#roomFor(apps, proposal)
      : { trimmed: new Map(), deleted: [] };
    const record = { ...room.trimmed.get(before.name) ?? before, approved: approved.approved };
    const hosts = this.#driver.roster.hosts();
    const poolNotes = checkUserPool(record, application, hosts);
    checkHosts(record, application, hosts, isDeploy ? majorityOf(record, hosts) : 1);
    const live = releaseOf(record, record.live)?.application;
    if (isDeploy) checkMigrator(application, hosts);
    checkForwarded(application, apps.values());
    checkSiteRaces(application, live, apps.values(), hosts);
    checkPrefixes(application, live, apps.values());
    if (isDeploy) this.#checkCertificates(proposal, live);
    const notes = [
      ...proposal.notes ?? [],
      ...poolNotes,
      ...usedImagesOf(proposal).flatMap(({ image, key }) =>
        checkImageUse(application, image.config, key)
      ),
      ...checkNeighbors(application, live, apps.values()),
      ...protectionNotes(live, application),
      ...checkSharedProxyProtocol(application, live, apps.values(), hosts),
      ...room.deleted.map((each) => `The table of releases is full, so a deploy deletes ${each}`),
    ];
    return { ...room, record, notes };
  }

  /** Runs `check`, then picks the secrets' versions, plans the volumes and checks the queues. */
  async plan(apps: Records, proposal: Proposal): Promise<Planned> {
    const { kind, application, volumeOn, assumedSecrets } = proposal;
    const dependencies = this.#dependencies;
    if (limitsNetwork(application)) await dependencies.version.require(9, 'A program\'s "network"');
    if (Object.values(application.programs).some(({ umask }) => umask !== undefined)) {
      await dependencies.version.require(9, 'A program\'s "umask"');
    }
    if (Object.values(application.queues).some(({ keepIds }) => keepIds !== undefined)) {
      await dependencies.version.require(9, 'The queue option "keepIds"');
    }
    // `check` reads the secrets to learn which project owns the name of an undeployed application.
    if (!isDeployed(proposal.before)) await dependencies.secrets?.refresh();
    const checked = this.check(apps, proposal);
    const { record } = checked;
    if (this.#isRestricted) await this.#driver.queues.checkRoom(application);
    const secrets = await pinSecrets(
      dependencies.secrets,
      record,
      application,
      kind,
      assumedSecrets,
      proposal.formerSecrets,
    );
    const secret = dependencies.secrets?.needingIsolation(record.name, secrets.versions);
    if (secret !== undefined) this.#checkIsolated(`The secret ${secret}, until an admin sets it,`);
    const volumes = await new VolumeRequests(dependencies, this.#driver, apps)
      .plan(kind, record, application, volumeOn);
    if (application.standby && volumes) this.#checkHoldersVote(holdersOf(volumes, application));
    const live = releaseOf(record, record.live)?.application;
    const adopted = await checkDeclarations(dependencies.queues, application, live);
    const notes = [...checked.notes, ...secrets.notes, ...volumes?.notes ?? []];
    return { ...checked, notes, adopted, secrets, volumes };
  }

  /** See `sharedDirectory`. A build runs again if its outputs are lost, as after a restore. */
  sharedDirectory(proposal: Proposal, secrets: SecretVersions): ReturnType<typeof sharedDirectory> {
    const { before, files } = proposal;
    const live = pinnedOf(before, before.live);
    if (live === undefined || files === undefined) return {};
    const shared = sharedDirectory(live, { release: { ...proposal, files }, secrets });
    const mayHaveOutputs = ({ isTrusted, isPresent, boot, reports }: Host) => {
      const { installed = [] } = reports.find(({ app }) => app === before.name) ?? {};
      return isTrusted && isPresent &&
        (boot === undefined || installed.includes(live.release.files.id));
    };
    return !shared.built || this.#driver.roster.hosts().some(mayHaveOutputs) ? shared : {};
  }

  /**
   * Throws while an application waits for `muster resume` after a restore, or is busy, as with
   * another rollout.
   */
  checkReady(record: AppRecord): void {
    if (this.#dependencies.hold.holds(`app:${record.name}`)) {
      throw heldError("No release is rolled out", isDeployed(record) ? record.name : undefined);
    }
    // An operation's rollout ends the pause that it has begun.
    if (!this.#isOperation || record.pause?.restore) checkNotPaused(record);
    checkIdle(record);
  }

  /**
   * The application as it is stored. If the token lacks `admin`, it is marked to run only in
   * isolation.
   */
  stored(application: Application): Application {
    return withVersionMarks(this.#isRestricted ? withIsolationMark(application) : application);
  }

  /**
   * A token without `admin` needs isolation, and must stay within the application's grant: the
   * resources, such as domains and ports, that an admin's latest deploy of it claimed.
   */
  #checkDeployToken(apps: Records, { before, application }: Proposal): void {
    checkGrant(before, application, apps.values());
    this.#checkIsolated("A token without admin");
  }

  /** Checks that the members' isolation and the state backend suit the release. */
  #checkClusterSupport({ number, application }: Proposal): void {
    if (needsIsolation(application)) {
      this.#checkIsolated(`Release ${number}, which no admin deployed,`);
    }
    for (const field of ["image", "runtime", "standby"] as const) {
      if (application[field] !== undefined) this.#checkIsolated(`"${field}"`);
    }
    if (usesEtcd(application)) this.#checkPatroniStore();
    const hasCopies = Object.values(application.volumes ?? {}).some(({ copies }) => copies);
    // Muster would not notice a restore of an external etcd, and would trust its outdated record of
    // which copies are current.
    if ((hasCopies || application.standby) && this.#dependencies.state.log === undefined) {
      const field = hasCopies ? "copies" : "standby";
      throw new ClusterError("NOT_SUPPORTED", `"${field}" does not work with the etcd backend`);
    }
  }

  /** Chooses the old releases to delete, so that the new one fits in the release table. */
  #roomFor(apps: Records, proposal: Proposal): Room {
    const { application } = proposal;
    const capacity = capacityOf(this.#dependencies);
    checkCount(apps, application, capacity.apps);
    const room = makeRoom(apps, capacity.bytes, this.stored(application), proposal);
    const trimsOtherApp = ({ name, releases }: AppRecord) =>
      name !== application.name && releases.length !== apps.get(name)?.releases.length;
    if (!this.#isRestricted || !room.trimmed.values().some(trimsOtherApp)) return room;
    const reason = "only an admin's deploy may delete those of other applications";
    throw new ClusterError("NO_SPACE", `The table of releases is full, and ${reason}`);
  }

  /** Refuses a new host name that would fail every HTTPS handshake. */
  #checkCertificates({ application, projectHosts = [] }: Proposal, live?: Application): void {
    const certificates = this.#dependencies.certificates();
    if (certificates === undefined) return;
    const hosts = certifiedHosts(application);
    const served = live ? certifiedHosts(live) : [];
    const host = hosts.find((is) => !served.includes(is) && !certificates.has(is));
    if (host === undefined) return;
    const refusal = (why: string) =>
      new ClusterError("BAD_REQUEST", `${host} would get no certificate. ${why}`);
    const obstacle = certificates.obstacle();
    if (obstacle !== undefined) throw refusal(CERTIFICATE_OBSTACLES[obstacle]);
    const others = certificates.views()
      .flatMap(({ host, apps }) => apps.some((app) => app !== application.name) ? host : []);
    if (new Set([...others, ...projectHosts, ...hosts]).size <= certificates.capacity()) return;
    throw refusal(`A cluster can have certificates for ${certificates.capacity()} names`);
  }

  #checkPatroniStore(): void {
    const { log } = this.#dependencies.state;
    if (this.#driver.stores !== undefined) return;
    const reason = log === undefined
      ? '"etcd" does not work with the etcd backend: connect the program to that etcd'
      : '"etcd" needs a secured cluster: create one with --secure';
    throw new ClusterError("NOT_SUPPORTED", reason);
  }

  /** A standby copy runs whatever files it is sent, so the sender must be allowed to vote. */
  #checkHoldersVote(holders: readonly NamedMember[]): void {
    const holder = holders.find(({ id }) => this.#driver.roster.host(id)?.isTrusted === false);
    if (holder === undefined) return;
    const reason = `"standby" needs the volumes on a member that may vote, unlike ${holder.name}`;
    throw new ClusterError("BAD_REQUEST", reason);
  }

  #checkIsolated(what: string): void {
    checkVotersIsolate(what, this.#driver.roster.hosts());
  }

  /**
   * Adds approvals. They depend on no other record, and so need no lock. An approval is for an id,
   * so that no other machine inherits it by taking the name.
   */
  approve(record: AppRecord, nodes: readonly string[]): AppRecord {
    const members = nodes.map((node) => this.#dependencies.membership.directory.findOnly(node));
    return withApproved(record, members.filter(({ id }) => !this.#driver.roster.isTrusted(id)));
  }
}

/** Whether a record counts toward the limit of applications. */
export function countsTowardLimit(record: AppRecord): boolean {
  return isDeployed(record) || hasVolumes(record) || Boolean(record.redirect);
}

function checkCount(apps: Records, application: Application, limit: number): void {
  const others = [...apps.values()].filter((record) => record.name !== application.name);
  if (others.filter(countsTowardLimit).length < limit) return;
  const advice = others.some(hasVolumes) ? "undeploy one, and delete its volumes" : "undeploy one";
  throw new ClusterError("NO_SPACE", `A cluster has at most ${limit} applications: ${advice}`);
}
