/** Asks members how an application's groups run, with requests that every version answers. */
import {
  type Clock,
  ClusterError,
  firstWords,
  fittingLog,
  type Json,
  type NodeId,
  readListing,
} from "../../../../base/core/mod.ts";
import type { MemberCalls } from "../../../../base/rpc/mod.ts";
import { readPrograms } from "../../../../base/wire/mod.ts";
import { type LogLine, SERVING_SERVICE, type ServingRequest } from "../../../workers/mod.ts";
import { GROUP_SURVEY_MS, OUTPUT_LINE_CHARACTERS, OUTPUT_LINES } from "../../limits.ts";
import type { GroupedProgram } from "../../rollout/mod.ts";

/** The application's programs in groups, on each of the members that answers in time. */
export async function surveyGroups(
  calls: MemberCalls,
  clock: Pick<Clock, "now">,
  app: string,
  members: readonly NodeId[],
): Promise<Map<NodeId, GroupedProgram[]>> {
  const found = new Map<NodeId, GroupedProgram[]>();
  // For all requests together, since a member decides how many pages and programs it has.
  const endAt = clock.now() + GROUP_SURVEY_MS;
  await Promise.allSettled(members.map(async (id) => {
    const ask = async (request: ServingRequest) => {
      const timeoutMs = Math.ceil(endAt - clock.now());
      if (timeoutMs <= 0) throw new ClusterError("TIMEOUT", "The survey has ended");
      return await calls.call(id, {
        service: SERVING_SERVICE.name,
        body: request as Json,
        timeoutMs,
      });
    };
    const views = readPrograms(await readListing("programs", (page) => ask({ op: "ps", ...page })))
      .filter((view) => view.app === app && view.group !== null);
    const programs: GroupedProgram[] = [];
    for (const view of views) {
      const worker = view.workers.find(({ restarts }) => restarts > 0)?.worker;
      const output = worker === undefined
        ? []
        : await ask({ op: "logs", program: view.program, worker, lines: OUTPUT_LINES })
          .then(outputIn).catch(() => []);
      programs.push({ ...view, output });
    }
    found.set(id, programs);
  }));
  return found;
}

function outputIn(reply: Json): string[] {
  const { lines } = reply as unknown as { lines: LogLine[] };
  const cut = ({ text }: LogLine) => firstWords(String(text), OUTPUT_LINE_CHARACTERS);
  return fittingLog(lines.slice(-OUTPUT_LINES).map(cut));
}
