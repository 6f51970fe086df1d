/**
 * Reports *kept rounds*. A volume's standby (its copy on another member) is updated in *rounds*. If
 * the volume is emptied or its host crashes, the standby sets aside an earlier round's files.
 */
import { type AppView, keptRoundsOf, timeOfCopyId } from "../../hosting/apps/protocol/mod.ts";
import type { ProblemEvent } from "./problem.ts";
import { command, eventOf, type Fault } from "./symptom.ts";
import { volumeSubject } from "./volume_rules.ts";

/** Points to a volume's newest kept round of each cause, until it expires or is deleted. */
export function* keptRoundAdvice({ volumes = [] }: AppView): Iterable<Fault> {
  for (const volume of volumes) {
    const byCause = Map.groupBy(keptRoundsOf(volume), ({ cause }) => cause);
    if (byCause.size === 0) continue;
    yield {
      code: "ROUND_KEPT",
      subject: volumeSubject(volume),
      message: [...byCause.values()].map(([newest]) => newest?.text).join(". "),
      next: command("volume", "list", volume.app),
    };
  }
}

/**
 * Reports that a volume was emptied. Only the oldest such kept round makes an event, and so an
 * alert, since some volumes, such as a mail queue, are emptied all the time.
 */
export function* emptiedVolumes({ volumes = [] }: AppView): Iterable<ProblemEvent> {
  for (const volume of volumes) {
    const first = keptRoundsOf(volume).findLast(({ cause }) => cause === "emptied");
    if (first === undefined) continue;
    yield eventOf("VOLUME_EMPTIED", first.id, {
      subject: volumeSubject(volume),
      at: timeOfCopyId(first.id),
      message: first.text,
      next: command("volume", "list", volume.app),
    });
  }
}
