import { ClusterError, formatAge, messageOf, type Millis, sleep } from "../../../base/core/mod.ts";
import type { AppView } from "../../../hosting/apps/protocol/mod.ts";
import { timeoutOf } from "../../arguments/flag_values.ts";
import { workerLinesOf } from "../../output/error_report.ts";
import { failure } from "./checks.ts";
import type { Cluster } from "./cluster.ts";
import type { Host } from "./host.ts";
import { MACHINE_BOOT_MS, MACHINE_BOOT_POLL_MS, MACHINE_SETTLE_MS } from "./limits.ts";
import { currentLogin, openLogin } from "./logins.ts";
import {
  failedMoves,
  hasBooted,
  hasLeftoverDrain,
  outageWarnings,
  planReboot,
  type RebootMark,
  type RebootTarget,
} from "./reboot_plan.ts";
import { awaitRedundancy, memberOf, sortForRestart } from "./restarts.ts";
import { inParallel, type Session } from "./session.ts";
import { requireStandbys } from "./standbys.ts";

/**
 * `machine reboot`: drains (moves programs off) and reboots one host at a time, database primaries
 * and the master last. A *mark*, a file on the host, lets the next run finish an interrupted one.
 */
export async function reboot(session: Session): Promise<void> {
  const cluster = await openLogin(session, await currentLogin(session));
  await new RollingReboot(cluster, await planReboot(cluster)).run();
}

class RollingReboot {
  readonly #cluster: Cluster;
  readonly #session: Session;
  /** The hosts of all members, chosen or not. */
  readonly #targets: readonly RebootTarget[];
  readonly #isForced: boolean;
  /** The limit for each drain, each boot, and the catching up after it. */
  readonly #waitMs: Millis;
  readonly #warnings = new Set<string>();
  /** The chosen hosts that have not been told to reboot. */
  #remaining: RebootTarget[];

  constructor(cluster: Cluster, targets: readonly RebootTarget[]) {
    this.#cluster = cluster;
    this.#session = cluster.session;
    this.#targets = targets;
    this.#isForced = cluster.session.args.isOn("force");
    this.#waitMs = timeoutOf(cluster.session.args) ?? MACHINE_BOOT_MS;
    this.#remaining = targets.filter(({ isChosen }) => isChosen);
  }

  async run(): Promise<void> {
    const count = this.#remaining.length;
    try {
      for (const target of this.#targets.filter(hasBooted)) await this.#finishInterrupted(target);
      await this.#checkAll();
      while (this.#remaining.length > 0) await this.#reboot(await this.#next());
    } catch (thrown) {
      if (!(thrown instanceof ClusterError) || this.#remaining.length === 0) throw thrown;
      const names = this.#remaining.map(({ name }) => name).join(" ");
      const advice = `For the hosts that are left, run muster machine reboot ${names}`;
      throw failure(thrown.message, [...workerLinesOf(thrown), advice]);
    }
    this.#session.say(`${count} of ${this.#cluster.members.length} members are rebooted`);
  }

  /**
   * Handles a host that has booted since an interrupted command marked it. If it is still drained,
   * that boot counts as its reboot. Otherwise the mark may be weeks old, and is only deleted.
   */
  async #finishInterrupted(target: RebootTarget): Promise<void> {
    const { host, mark } = target;
    if (mark !== undefined && await hasLeftoverDrain(this.#cluster, target)) {
      this.#session.say("finishing an interrupted reboot", host);
      this.#remaining = this.#remaining.filter((each) => each !== target);
      await this.#bringBack(host, mark);
    } else await this.#session.step(host, "unmark_reboot");
  }

  async #checkAll(): Promise<void> {
    if (this.#remaining.length === 0) return;
    if (!this.#isForced) this.#session.say("Checking that the cluster can spare a host");
    await inParallel(
      this.#remaining,
      ({ host }) => this.#awaitSafeToStop(host, this.#session.startMs),
    );
    const { apps } = await this.#cluster.apps();
    for (const { host } of this.#remaining) this.#warnOfOutages(host, apps);
  }

  /** The next host. One that an interrupted command has marked may be going down: it is first. */
  async #next(): Promise<RebootTarget> {
    // This pause also lets the operator read the warnings, and press Ctrl-C.
    await sleep(this.#session.context.ports().clock, MACHINE_SETTLE_MS);
    await this.#cluster.refresh();
    await sortForRestart(this.#cluster, this.#remaining);
    const marked = this.#remaining.find((each) => each.mark && !hasBooted(each));
    return marked ?? this.#remaining[0] as RebootTarget;
  }

  async #reboot(target: RebootTarget): Promise<void> {
    const { host } = target;
    // The backup is checked last: one may start at any time until the drain postpones it.
    await this.#awaitSafeToStop(host);
    if (await this.#awaitBackup()) await this.#awaitSafeToStop(host);
    const { apps, drained = [] } = await this.#cluster.apps();
    this.#warnOfOutages(host, apps);
    const mark = await this.#mark(target, drained.some(({ id }) => id === host.node));
    try {
      // Two commands must not reboot two hosts at once. Any step fails on a host that a newer
      // `muster machine` command has begun to use, so we run one on every host to detect that. A
      // command that starts later finds our mark.
      await inParallel(this.#targets, (each) => this.#session.step(each.host, "reboot_state"));
      await this.#drain(host, apps);
      await this.#orderReboot(host);
    } catch (error) {
      await this.#release(host, mark).catch(() => this.#warnOfDrain(target, mark));
      throw error;
    }
    this.#remaining = this.#remaining.filter((each) => each !== target);
    try {
      await this.#awaitBoot(host);
      await this.#cluster.awaitMember(memberOf(this.#cluster, host).address, this.#waitMs);
    } catch (error) {
      // The drain would delay the alert about this host, and keep it idle if it returns.
      await this.#undrain(host, mark).catch(() => this.#warnOfDrain(target, mark));
      throw error;
    }
    await this.#bringBack(host, mark);
  }

  async #mark(target: RebootTarget, isDrained: boolean): Promise<RebootMark> {
    const { host } = target;
    const ownsDrain = !isDrained ||
      (!hasBooted(target) && await hasLeftoverDrain(this.#cluster, target));
    const report = await this.#session.step(host, "mark_reboot", [host.id, String(ownsDrain)]);
    if (report("enabled").length > 0) this.#session.say("enabled muster.service", host);
    return { boot: host.id, ownsDrain };
  }

  async #drain(host: Host, apps: readonly AppView[]): Promise<void> {
    if (this.#cluster.members.length === 1) return;
    const member = memberOf(this.#cluster, host);
    const stuck = await this.#cluster.moveOff(member, { limitMs: this.#waitMs, keepSites: true })
      .catch((error) => {
        if (ClusterError.from(error).code !== "TIMEOUT") throw error;
        throw failure(`The drain of ${member.name} took too long: pass a longer --timeout`);
      });
    const failed = failedMoves(stuck, host.node, apps).map(({ program }) => program);
    if (failed.length > 0 && !this.#isForced) {
      throw failure(
        `${failed.join(", ")} did not move off ${member.name}: fix that, or pass --force`,
      );
    }
    await this.#awaitBackup();
    // A new primary needs its synchronous standby, and another host may have failed meanwhile.
    await this.#awaitSafeToStop(host);
  }

  async #orderReboot(host: Host): Promise<void> {
    this.#session.say("rebooting", host);
    await this.#session.step(host, "reboot").catch((error) => {
      // The shutdown may close the connection before the step has answered.
      if (ClusterError.from(error).code !== "NO_CLUSTER") throw error;
    });
  }

  async #awaitBoot({ destination, id }: Host): Promise<void> {
    const { clock } = this.#session.context.ports();
    const giveUpAt = clock.now() + this.#waitMs;
    let reason = "";
    while (clock.now() < giveUpAt) {
      await sleep(clock, MACHINE_BOOT_POLL_MS);
      try {
        const host = await this.#session.reinspect(destination);
        if (host.id !== id) return this.#session.say("booted", host);
        reason = "It has not shut down: see systemctl list-jobs there";
      } catch (error) {
        reason = messageOf(error);
      }
    }
    throw failure(`${destination} did not come back within ${formatAge(this.#waitMs)}`, [
      reason,
      "Check its console. If it is lost, use muster machine remove",
    ]);
  }

  /** Ends the drain of a host that has booted, and waits until it is healthy. */
  async #bringBack(host: Host, mark: RebootMark): Promise<void> {
    const staysDrained = await this.#release(host, mark);
    // Even with --force, the host's replicas get some time to catch up before the next host stops.
    const warnings = this.#isForced
      ? await awaitRedundancy(this.#cluster, host).catch((error) => [messageOf(error)])
      : await this.#awaitSafeToStop(host);
    this.#session.sayHealthy(host, warnings);
    if (staysDrained) this.#session.say("stays drained, as muster drain has asked", host);
  }

  /**
   * Removes the drain and then the mark, unless another command has taken the host over. Returns
   * whether the member stays drained.
   */
  async #release(host: Host, mark: RebootMark): Promise<boolean> {
    await this.#session.step(host, "reboot_state");
    const staysDrained = await this.#undrain(host, mark);
    await this.#session.step(host, "unmark_reboot");
    return staysDrained;
  }

  /** Ends our drain, but never the operator's. Returns whether the member stays drained. */
  async #undrain(host: Host, mark: RebootMark): Promise<boolean> {
    if (this.#cluster.members.length === 1) return !mark.ownsDrain;
    if (await hasLeftoverDrain(this.#cluster, { host, mark })) {
      await this.#cluster.undrain(host.node);
    }
    const { drained = [] } = await this.#cluster.apps();
    return drained.some(({ id }) => id === host.node);
  }

  /** Waits until a host is healthy and the cluster could lose one. Returns the host's warnings. */
  async #awaitSafeToStop(host: Host, timeoutMs: Millis = this.#waitMs): Promise<string[]> {
    if (this.#isForced) return [];
    try {
      await this.#awaitAllAlive(timeoutMs);
      await requireStandbys(this.#cluster, memberOf(this.#cluster, host), timeoutMs);
      return await awaitRedundancy(this.#cluster, host, timeoutMs);
    } catch (error) {
      throw failure(messageOf(error), ["Fix that, or pass --force"]);
    }
  }

  /** Waits until every member with a host is up. A check of the quorum would miss a non-voter. */
  async #awaitAllAlive(timeoutMs: Millis): Promise<void> {
    const { clock } = this.#session.context.ports();
    const giveUpAt = clock.now() + timeoutMs;
    while (true) {
      await this.#cluster.refresh();
      const down = this.#cluster.members.find(({ id, state }) =>
        state !== "alive" && this.#targets.some(({ host }) => host.node === id)
      );
      if (down === undefined) return;
      if (clock.now() >= giveUpAt) {
        throw failure(`${down.name} is down: see journalctl -u muster there`);
      }
      await sleep(clock, MACHINE_SETTLE_MS);
    }
  }

  /** A handover or a reboot would fail a backup in progress, so this waits. True if it did. */
  async #awaitBackup(): Promise<boolean> {
    const isRunning = async () => Boolean((await this.#cluster.backupStatus())?.progress);
    if (this.#isForced || !await isRunning()) return false;
    this.#session.say("Waiting for the backup in progress");
    const { clock } = this.#session.context.ports();
    const giveUpAt = clock.now() + this.#waitMs;
    do {
      if (clock.now() >= giveUpAt) throw failure("The backup has not ended: wait, or pass --force");
      await sleep(clock, MACHINE_SETTLE_MS);
    } while (await isRunning());
    return true;
  }

  #warnOfOutages(host: Host, apps: readonly AppView[]): void {
    for (const warning of outageWarnings(this.#cluster, host, apps)) {
      if (!this.#warnings.has(warning)) this.#session.warn(warning);
      this.#warnings.add(warning);
    }
  }

  #warnOfDrain({ name }: RebootTarget, { ownsDrain }: RebootMark): void {
    if (!ownsDrain) return;
    this.#session.warn(`${name} may stay drained until the next muster machine reboot`);
  }
}
