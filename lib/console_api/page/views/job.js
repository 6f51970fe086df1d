import { url, useQuery } from "../api.js";
import { badge, box, card, facts, json, link, loaded, view, when } from "../components.js";
import { cli, plainText } from "../format.js";
import { h } from "../libraries.js";
import { jobActions, workflowActions } from "../queue_actions.js";
import { timeline } from "./job_timeline.js";

/** @import { Query } from "../api.js" */
/** @import { JobInfo } from "../../../messaging/queues/protocol/mod.ts" */
/** @import { BriefReport } from "../../job_report.ts" */

/** The rate at which an open page rereads the records of a job whose state has not changed. */
const RECORD_BYTES_PER_MS = 64;

/** Why a job is dead. */
export const REASONS = {
  failures: "All attempts failed",
  crashes: "It crashed its workers",
  losses: "Its consumers vanished",
  rejected: "Its handler rejected it",
  expired: "Its TTL expired",
};

/** @param {{ queue: string, id: string }} props */
export function Job({ queue, id }) {
  const path = url`queues/${queue}/jobs/${id}`;
  /** @type {Query<JobInfo>} */
  const { data: latest, error } = useQuery(path);
  /** @type {Query<BriefReport>} */
  const report = useQuery(latest !== undefined && `${path}/report`, undefined, undefined, {
    pauseMs: ({ recordBytes }) => recordBytes / RECORD_BYTES_PER_MS,
    version: `${latest?.id} ${latest?.state} ${latest?.at}`,
  });
  const query = { ...report, ...error && { error } };
  return view(
    {
      title: id,
      parents: [link("queues", "Queues"), link(url`queues/${queue}`, queue)],
      status: query.data && badge(query.data.state),
      actions: query.data && [workflowActions(queue, query.data), jobActions(queue, query.data)],
    },
    loaded(query, (job) => {
      const values = {
        Body: job.body,
        Progress: latest?.progress,
        Checkpoint: job.checkpoint,
        Result: job.result,
      };
      const cards = Object.entries(values).filter(([, value]) => value !== undefined).map((
        [title, value],
      ) => card(title, null, json(value)));
      const { why, obstacle, parent } = job;
      const isCancelling = job.cancelled && job.state !== "done" && job.state !== "cancelled";
      return [
        why && h(
          "section",
          { class: "notice doubtful", "aria-label": "Why it is not running" },
          `${why}. `,
          obstacle?.reason === "key" &&
            link(url`queues/${queue}/jobs/${obstacle.job}`, "View that job"),
        ),
        isCancelling &&
        box("notice neutral", "It was cancelled, and has not finished compensating."),
        job.error &&
        card("Last error", null, h("pre", { class: "bad", tabIndex: 0 }, plainText(job.error))),
        cards.length > 0 && box("columns", cards),
        timeline(job),
        card(
          "Details",
          cli("queue", "job", queue, id),
          facts({
            "Job ID": job.id,
            "Parent": parent?.queue
              ? link(url`queues/${parent.queue}/jobs/${parent.id}`, parent.id)
              : parent?.id,
            "Dead because": job.reason && REASONS[job.reason],
            "Enqueued": when(job.createdAt),
            [job.state === "ready" || job.state === "delayed" ? "Due" : "State changed"]: when(
              job.at,
            ),
            "Priority": job.priority,
            "Failures": job.failures,
            "Worker crashes": job.crashes,
            "Expired leases": job.losses,
            "Ordering key": job.key,
            "Group": job.group,
            "Deduplication ID": job.dedupId,
            "Enqueued by": job.principal,
            "Schedule": job.schedule && link("schedules", job.schedule.name),
            "Trace ID": job.traceparent?.split("-")[1],
          }),
        ),
      ];
    }),
  );
}
