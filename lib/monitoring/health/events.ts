/**
 * Finds one-time events that deserve an alert: failovers, a cron program's first failure, and
 * rollouts that need repair. They come from stored records, so a new master finds them too.
 */
import type { AppView } from "../../hosting/apps/protocol/mod.ts";
import { appSubject } from "./app_rules.ts";
import type { ProblemCode } from "./codes.ts";
import { emptiedVolumes } from "./kept_round_rules.ts";
import type { ProblemEvent } from "./problem.ts";
import { programSubject } from "./program_rules.ts";
import { standbyEvents } from "./standby_rules.ts";
import { command, eventOf, problemId } from "./symptom.ts";
import { volumeSubject } from "./volume_rules.ts";

/** An application's events, however old. A `cause` may name a problem that does not exist. */
export function eventsOf(app: AppView, now: number): ProblemEvent[] {
  return [
    ...failovers(app),
    ...standbyEvents(app, appSubject(app)),
    ...emptiedVolumes(app),
    ...firstCronFailures(app),
    ...rolloutFailures(app, now),
  ];
}

function* failovers({ name, volumes = [] }: AppView): Iterable<ProblemEvent> {
  for (const volume of volumes) {
    if (volume.replication?.failover === undefined) continue;
    const { at, from, to } = volume.replication.failover;
    const subject = volumeSubject(volume);
    yield eventOf("FAILOVER", at, {
      subject,
      at,
      message: `${subject.name} has failed over from ${from} to ${to}`,
      next: command("volume", "list", name),
      cause: problemId("COPY_MISSING", subject.name),
    });
  }
}

function* firstCronFailures({ name, cron = [] }: AppView): Iterable<ProblemEvent> {
  for (const { program, last, isFirstFailure } of cron) {
    if (!isFirstFailure || last === null) continue;
    const subject = programSubject(`${name}/${program}`);
    const outcome = last.state === "failed" ? "failed" : "has an unknown outcome";
    yield eventOf("CRON_FIRST_FAILURE", last.id, {
      subject,
      at: (last.startedAt ?? last.dueAt) + (last.durationMs ?? 0),
      message: `A run of ${subject.name} ${outcome}`,
      next: command("releases", name),
      cause: problemId("CRON_FAILED", subject.name),
    });
  }
}

function* rolloutFailures(app: AppView, now: number): Iterable<ProblemEvent> {
  const { name, rollout } = app;
  if (!rollout) return;
  const event = (code: ProblemCode, message: string) =>
    eventOf(code, rollout.startedAt, {
      subject: appSubject(app),
      at: rollout.endedAt ?? now,
      message,
      next: command("releases", name),
      cause: problemId("ROLLOUT_FAILED", name),
    });
  // `leftIn` names the step of the rollout that a member is not known to have completed.
  const migrating = rollout.members.find(({ leftIn }) => leftIn === "migrate");
  if (migrating !== undefined) {
    const what = `The migration of ${name} on ${migrating.name}`;
    yield event("MIGRATION_UNKNOWN", `${what} has an unknown outcome: check the data`);
  }
  const reverting = rollout.members.find(({ leftIn }) => leftIn === "revert");
  if (reverting !== undefined) {
    yield event(
      "REVERT_FAILED",
      `A failed rollout of ${name} could not be undone on ${reverting.name}`,
    );
  }
}
