/** Runs a scenario, and checks the guarantees that the witness cannot check alone. */
import { existsSync } from "node:fs";
import { assert, assertEquals, assertMatch } from "@std/assert";
import { messageOf } from "../../../lib/base/core/mod.ts";
import type { StandbyFailover } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { IsolatedHost } from "../support/isolated_host.ts";
import { APP, VOLUMES } from "./application.ts";
import { type Scenario, type StandbyLab, volumesOf } from "./lab.ts";
import { processesOf, PROGRAMS } from "./processes.ts";
import type { Visit } from "./visitors.ts";
import { Findings, type Write } from "./witness.ts";

/** Returns what happened, or throws if a guarantee is broken. */
export async function runChecked(lab: StandbyLab, scenario: Scenario): Promise<string> {
  const startedAt = Date.now();
  const roles = await lab.settled(0);
  if (lab.hasVisitors) await lab.untilUpload();
  await scenario(lab, roles);
  // Rounds must work again. After a failover, a standby is ready only once they do.
  const hasFailedOver = (lab.observer.standby?.failover?.at ?? 0) > startedAt;
  const { holder } = await lab.settled(hasFailedOver ? 0 : Date.now());
  await lab.until(
    "nothing is paused, and only the holder runs programs",
    () =>
      lab.hosts.every((host) =>
        processesOf(host).every(({ isStopped, command }) =>
          !isStopped && (host === holder || !PROGRAMS.test(command))
        )
      ),
  );

  const { checkedCopies, losses, lateWrites } = lab.witness.findings;
  lab.witness.findings = new Findings();
  const failovers = [...lab.observer.failovers.values()].filter(({ at }) => at > startedAt);
  for (const { from } of failovers) await checkFilesKept(lab, from);
  for (const lost of losses) checkLoss(lab, lost, failovers);
  const uploads = lab.hasVisitors && await checkUploads(lab, holder, failovers);
  await deletePreviousCopies(lab);
  const counts = {
    "failovers": failovers.length,
    "copies checked": checkedCopies,
    "writes lost": losses.flat().length,
    ...uploads,
    ...lateWrites.length > 0 && { "writes of the old holder after it woke": lateWrites.length },
  };
  return [...Object.entries(counts).map((pair) => pair.join(" ")), ...lab.remarks.splice(0)]
    .join(", ");
}

/**
 * Only an upload that was acknowledged while the standby was behind may be lost, and only when a
 * command promotes that standby, and announces the loss.
 */
async function checkUploads(
  lab: StandbyLab,
  holder: IsolatedHost,
  failovers: readonly StandbyFailover[],
): Promise<Record<string, number>> {
  const { acknowledged, lost } = await lab.visitors.audit(holder.address);
  const lossy = failovers.filter(({ wasInSync }) => !wasInSync);
  const commanded = lossy.filter(({ at }) => lab.wasAdoptedAt(at));
  const mayBeLost = ({ endedAt }: Visit): boolean =>
    commanded.some(({ lostSince }) => lostSince <= endedAt);
  const broken = lost.filter((visit) => !mayBeLost(visit));
  assert(
    broken.length === 0,
    `${broken.length} of ${acknowledged} acknowledged uploads are lost\n` +
      JSON.stringify({ failovers, first: broken[0], last: broken.at(-1) }),
  );
  assertEquals(lossy, commanded, "A standby that was behind has taken over by itself");
  if (failovers.length > 0) {
    const text = await lab.run(`muster releases ${APP}`);
    assertEquals(text.includes("no acknowledged write was lost"), lossy.length === 0, text);
  }
  assert(acknowledged > 0, "No upload was acknowledged");
  return { "uploads acknowledged": acknowledged, "lost by the command": lost.length };
}

function checkFilesKept(lab: StandbyLab, oldHolder: string): Promise<void> {
  return lab.until(
    `${oldHolder} has a previous copy of each volume`,
    () => VOLUMES.every((volume) => previousCopies(lab, volume, oldHolder).length > 0),
  );
}

/**
 * Only a failover may lose writes. It must have announced them, and the old holder must have them.
 */
function checkLoss(lab: StandbyLab, lost: Write[], failovers: readonly StandbyFailover[]): void {
  for (const { host, at, number } of lost) {
    assert(
      failovers.some(({ from, lostSince }) => from === host.name && lostSince <= at),
      `Write ${number} of ${host.name} at ${at} is lost. Failovers: ${JSON.stringify(failovers)}`,
    );
  }
  const { host, number, session } = lost.at(-1) as Write;
  const isKept = previousCopies(lab, "files", host.name).some((id) =>
    existsSync(`${volumesOf(host)}/files.previous-${id}/data/uploads/${number}:${session}`)
  );
  assert(isKept, `No previous copy on ${host.name} has the lost upload ${number}`);
}

function previousCopies({ observer }: StandbyLab, volume: string, host: string): string[] {
  const { previousCopies = [] } = observer.volumes.find(({ name }) => name === volume) ?? {};
  return previousCopies.filter(({ member }) => member.name === host).map(({ id }) => id);
}

/** Otherwise the next scenario could take these for its own. */
async function deletePreviousCopies({ observer }: StandbyLab): Promise<void> {
  for (const { name } of observer.volumes.filter(({ previousCopies }) => previousCopies)) {
    await observer.apps.ask({ op: "delete-volume", app: APP, volume: name, previous: true })
      // After an election the client repeats the request, whose first attempt may have succeeded.
      .catch((error) => assertMatch(messageOf(error), /^No previous copy/));
  }
}
