/**
 * Recovers the volumes of a member that is down, as part of `machine remove`.
 *
 *     plan ─► ask ─► promote standbys ─► (remove the member) ─► adopt copies ─► restore backups
 *
 * Promoting a standby (a second member's live copy) is safe even before the removal, because the
 * member's programs are killed when its lease on the volumes ends. So it comes first, as the
 * removal cannot be undone. The master accepts old copies and backups only afterwards. Each step is
 * a `muster volume` command.
 */
import { ClusterError, isLive, messageOf, sleep } from "../../../base/core/mod.ts";
import type { MemberView } from "../../../base/wire/mod.ts";
import type { VolumeView } from "../../../hosting/apps/protocol/mod.ts";
import type { BackupStatus } from "../../../hosting/backups/protocol/mod.ts";
import { confirm, hasConsent } from "../../arguments/confirm.ts";
import { runTask, TASK_FLAGS } from "../backups/mod.ts";
import { adviseOnArchives, AppSession, volumeCommand } from "../apps/mod.ts";
import { failure, refuse } from "./checks.ts";
import type { Cluster } from "./cluster.ts";
import type { Host } from "./host.ts";
import { MACHINE_RETRY_MS, MACHINE_TRANSFER_MS } from "./limits.ts";
import {
  chooseSources,
  commandOf,
  isLostWith,
  type LostVolume,
  lostVolumeLines,
  type Source,
  titleOf,
} from "./lost_volumes.ts";
import type { Session } from "./session.ts";

/** A member that is down. */
export type LostMember = Pick<MemberView, "id" | "name" | "removed">;

/** A recovery that the operator has agreed to. */
export class VolumeRescue {
  readonly #cluster: Cluster;
  readonly #member: LostMember;
  readonly #plan: readonly LostVolume[];

  private constructor(cluster: Cluster, member: LostMember, plan: readonly LostVolume[]) {
    this.#cluster = cluster;
    this.#member = member;
    this.#plan = plan;
  }

  /**
   * Shows what can be recovered, and asks. It changes nothing, and throws if the member must stay.
   *
   * @param host the member's host, if that answers.
   * @returns `undefined` if nothing is to be recovered.
   */
  static async offer(
    cluster: Cluster,
    member: LostMember,
    host: Host | undefined,
  ): Promise<VolumeRescue | undefined> {
    const { session } = cluster;
    const { name, removed } = member;
    if (removed && canConfirm(session)) await awaitEarlierRestore(cluster, member);
    const lost = await lostVolumes(cluster, member);
    if (lost.length === 0) return undefined;
    const plan = chooseSources(lost, await backupsOf(cluster));
    const lines = planLines(member, plan);
    const obstacle = obstacleTo(plan, member, host) ?? consentObstacle(session, member);
    if (obstacle !== undefined && !removed) refuse([...lines, obstacle]);
    for (const line of lines) session.say(line);
    if (obstacle !== undefined) {
      session.warn(obstacle);
      // `--yes` asks for a recovery, so the command must fail if applications stay stopped.
      return hasConsent(session.args) ? new VolumeRescue(cluster, member, plan) : undefined;
    }

    if (plan.some(({ chosen }) => chosen?.kind === "backup")) await checkRepository(cluster);
    session.say(
      host === undefined
        ? `If ${name} is only cut off, its programs may still accept writes: power it off first`
        : `${host.destination} answers: look for newer files in ${host.data}/volumes there first`,
    );
    await session.flush();
    await confirm(session.args, session.context, `give up ${name} for good, with these losses`);
    return new VolumeRescue(cluster, member, plan);
  }

  /** Promotes the standbys. Throws if the removal would lose more than the operator was shown. */
  async beforeRemoval(): Promise<void> {
    await this.#checkUnchanged();
    const failures = await this.#recoverFrom("standby");
    if (failures.length > 0) {
      throw failure("The recovery has stopped: fix this, and repeat the command", failures);
    }
    await this.#checkUnchanged();
  }

  /** Recovers the other volumes, and returns what still keeps applications from running. */
  async afterRemoval(): Promise<string[]> {
    // A restore goes to the member with the application's other volumes, so copies come first.
    const failures = [...await this.#recoverFrom("copy"), ...await this.#recoverFrom("backup")];
    const { volumes } = await this.#cluster.volumes();
    const apps = [...new Set(this.#plan.map(({ volume }) => volume.app))];
    const stopped = apps.flatMap((app) =>
      this.#whyStopped(volumes.filter((volume) => volume.app === app && volume.path !== null))
    );
    return [...failures, ...stopped];
  }

  /** What is wrong with the volumes that one application needs. */
  #whyStopped(volumes: readonly VolumeView[]): string[] {
    const problems = volumes.flatMap((volume) => {
      if (volume.problem === undefined) return [];
      const planned = this.#planned(volume);
      const isLeftOut = planned !== undefined && planned.chosen === undefined;
      return isLeftOut ? lostVolumeLines(planned) : `${titleOf(volume)}: ${volume.problem}`;
    });
    const holders = volumes.filter(({ kind }) => kind === "single").flatMap(({ copies }) => copies)
      .filter(({ state }) => state === "current").map(({ member }) => member.id);
    if (new Set(holders).size <= 1) return problems;
    const titles = volumes.map(titleOf).join(", ");
    return [...problems, `${titles} must be on one member: use muster volume move`];
  }

  #planned(volume: VolumeView): LostVolume | undefined {
    return this.#plan.find((each) => titleOf(each.volume) === titleOf(volume));
  }

  /** Throws if the member has returned, or has lost more volumes, since the plan was shown. */
  async #checkUnchanged(): Promise<void> {
    const { id, name } = this.#member;
    const lost = await lostVolumes(this.#cluster, this.#member);
    await this.#cluster.refresh();
    if (this.#cluster.members.some((each) => each.id === id && isLive(each.state))) {
      throw failure(`${name} has come back, and stays a member: see muster volume list`);
    }
    if (lost.every((volume) => this.#planned(volume))) return;
    throw failure(`The volumes of ${name} have changed meanwhile: repeat the command`);
  }

  /** Puts the chosen sources of one kind in place, and returns the failures. */
  async #recoverFrom(kind: Source["kind"]): Promise<string[]> {
    const cluster = this.#cluster;
    const failures: string[] = [];
    for (const { volume, chosen } of this.#plan) {
      if (chosen?.kind !== kind) continue;
      // A standby or a colleague may have recovered it, and a restore would undo the writes since.
      const lost = await lostVolumes(cluster, { ...this.#member, removed: true });
      if (!lost.map(titleOf).includes(titleOf(volume))) continue;
      try {
        await useSource(cluster, chosen);
        if (volume.replication && kind === "backup") await adviseOnReplay(cluster, volume.app);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        failures.push(`${commandOf(chosen)} failed: ${error.message}`);
      }
    }
    return failures;
  }
}

function planLines({ name, removed }: LostMember, plan: readonly LostVolume[]): string[] {
  const titles = plan.map(({ volume }) => titleOf(volume));
  return [
    `${name} is ${removed ? "no longer a member" : "down"}, and holds the volume` +
    `${titles.length > 1 ? "s" : ""} ${titles.join(", ")}. Without its disk:`,
    ...plan.flatMap(lostVolumeLines).map((line) => `  ${line}`),
  ];
}

function consentObstacle(session: Session, { name }: LostMember): string | undefined {
  if (canConfirm(session)) return undefined;
  return `If it is gone for good, confirm that with muster machine remove ${name} --yes`;
}

/** Why the plan cannot be carried out, or is not needed, with what to do instead. */
function obstacleTo(
  plan: readonly LostVolume[],
  { id, name, removed }: LostMember,
  host: Host | undefined,
): string | undefined {
  if (removed) return plan.some(({ chosen }) => chosen) ? undefined : "No volume was recovered";
  if (host?.node === id) {
    return restartAdvice(host, `run muster remove ${name} --force, and repeat this command`);
  }
  if (!plan.some(({ doubt }) => doubt)) return undefined;
  return `To choose, run muster remove ${name} --force and that command, and then repeat this one`;
}

/** For a host that still has the volumes. `giveUp` is the way to go on without them. */
function restartAdvice({ destination, isActive }: Host, giveUp: string): string {
  const fix = isActive ? "see why its node is cut off" : "run systemctl start muster there";
  return `${destination} answers and has the data, so nothing need be lost: ${fix}, and then use ` +
    `muster volume move. If you cannot, ${giveUp}`;
}

function canConfirm(session: Session): boolean {
  return hasConsent(session.args) || session.context.standardStreams?.().isInteractive() === true;
}

async function lostVolumes(cluster: Cluster, member: LostMember): Promise<VolumeView[]> {
  const { volumes } = await cluster.volumes();
  return volumes.filter((volume) => isLostWith(member, volume));
}

/** `undefined` if backups are not set up. An unknown status is an error, and not "no backup". */
async function backupsOf(cluster: Cluster): Promise<BackupStatus | undefined> {
  const status = await cluster.backupStatus();
  return status?.settings ? status : undefined;
}

/** Refuses if the backups cannot be read: their repository may have been on the lost host. */
async function checkRepository(cluster: Cluster): Promise<void> {
  await cluster.session.flush();
  await runTask(...cluster.invocation(TASK_FLAGS), "list")
    .catch((error) => refuse([`the backups cannot be read: ${messageOf(error)}`]));
}

/** Waits for a restore that an interrupted command began. A second one would undo newer writes. */
async function awaitEarlierRestore(cluster: Cluster, member: LostMember): Promise<void> {
  const { clock } = cluster.session.context.ports();
  const isBusy = async () => Boolean((await backupsOf(cluster))?.progress);
  if ((await lostVolumes(cluster, member)).length === 0 || !await isBusy()) return;
  cluster.session.say("Waiting for the restore or backup that is in progress");
  const giveUpAt = clock.now() + MACHINE_TRANSFER_MS;
  while (await isBusy()) {
    if (clock.now() >= giveUpAt) throw failure("That work goes on: repeat the command later");
    await sleep(clock, MACHINE_RETRY_MS);
  }
}

/** Runs a source's command, which also waits for the application's programs. */
async function useSource(cluster: Cluster, source: Source): Promise<void> {
  const [verb = "", ...words] = source.words;
  const command = await volumeCommand.subcommands?.[verb]?.();
  cluster.session.say(`Running ${commandOf(source)}`);
  await cluster.session.flush();
  await command?.run(...cluster.invocation(command.flags, words));
}

/** Says how to replay the writes that a database server's archive has beyond its backup. */
async function adviseOnReplay(cluster: Cluster, app: string): Promise<void> {
  await using apps = await AppSession.open(...cluster.invocation(TASK_FLAGS));
  const view = await apps.ask({ op: "show", app });
  await adviseOnArchives(apps, [view], cluster.session.args.text("context"));
}
