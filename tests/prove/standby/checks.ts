/** Runs a scenario, and checks the guarantees that the witness cannot check alone. */
import { existsSync } from "node:fs";
import { assert, assertMatch } from "@std/assert";
import { messageOf } from "../../../lib/base/core/mod.ts";
import type { StandbyFailover } from "../../../lib/hosting/apps/protocol/mod.ts";
import { APP, VOLUMES } from "./application.ts";
import { type Scenario, type StandbyLab, volumesOf } from "./lab.ts";
import { processesOf, PROGRAMS } from "./processes.ts";
import { Findings, type Write } from "./witness.ts";

/** Returns what happened, or throws if a guarantee is broken. */
export async function runChecked(lab: StandbyLab, scenario: Scenario): Promise<string> {
  const startedAt = Date.now();
  await scenario(lab, await lab.settled(0));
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
  await deletePreviousCopies(lab);
  const counts = {
    "failovers": failovers.length,
    "copies checked": checkedCopies,
    "writes lost": losses.flat().length,
    ...lateWrites.length > 0 && { "writes of the old holder after it woke": lateWrites.length },
  };
  return [...Object.entries(counts).map((pair) => pair.join(" ")), ...lab.remarks.splice(0)]
    .join(", ");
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
