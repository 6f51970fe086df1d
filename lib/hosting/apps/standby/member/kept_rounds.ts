/**
 * A standby keeps an asynchronous copy of volumes, which it receives in *rounds*. Before it accepts
 * files that may destroy data, such as an emptied volume, it sets its current ones aside as a *kept
 * round*. This file records those copies, and deletes the old ones.
 */
import { KEPT_ROUND_DAYS, keptCauseOf, keptCauseText, timeOfCopyId } from "../../protocol/mod.ts";
import { type Marker, previousOf, type VolumePlace } from "../../volumes/mod.ts";
import { KEPT_ROUNDS } from "../limits.ts";
import type { KeptVolume } from "../rounds/mod.ts";
import type { AppContext } from "./dependencies.ts";

const DAY_MS = 86_400_000;

/** Lists a volume's saved files among its previous copies, or logs why they were not saved. */
export async function keepRound(
  context: AppContext,
  { name, cause, failure, moveTo }: KeptVolume,
  marker: Marker,
): Promise<void> {
  const { app, node, volumes: { changes, disk }, log } = context;
  const news = keptCauseText(name, cause);
  if (failure !== undefined) {
    const text = `${news}, and ${node.self.name} cannot keep the earlier files: ${failure}`;
    return log(app, "warning", text);
  }
  await changes.run(async () => {
    const previous = await disk.nextPrevious({ app, name }, cause);
    await disk.moveInPrevious(previous, marker, moveTo);
    const place = `${disk.directoryOf(previous)} on ${node.self.name}`;
    const kept = `the earlier files stay in ${place} for ${KEPT_ROUND_DAYS} days`;
    log(app, "warning", `${news}: ${kept}. See muster volume compare ${app}/${name}`);
  });
  // Prune now too: if the new round fails to commit, each retry sets another copy aside.
  await pruneKeptRounds(context, { app, name });
}

/**
 * Deletes a volume's kept rounds that are too old or too many. Of too many, it keeps the newest and
 * the oldest: if a mistake is repeated, only the oldest still has the data. Call it only at the end
 * of a round, which shows that the sender and the standby both have the volume.
 */
export function pruneKeptRounds(context: AppContext, volume: VolumePlace): Promise<void> {
  const { node, volumes: { changes, disk } } = context;
  const expiredAt = node.ports.clock.wallTime() - KEPT_ROUND_DAYS * DAY_MS;
  return changes.run(async () => {
    const kept = (await disk.previous(volume)).filter(({ id }) => keptCauseOf(id) !== undefined);
    const expired = kept.filter(({ id }) => timeOfCopyId(id) <= expiredAt);
    const recent = kept.filter((copy) => !expired.includes(copy));
    const surplus = Map.groupBy(recent, ({ id }) => keptCauseOf(id)).values()
      .flatMap((newestFirst) => newestFirst.slice(KEPT_ROUNDS - 1, -1));
    for (const copy of [...expired, ...surplus]) await disk.delete(previousOf(copy));
  });
}
