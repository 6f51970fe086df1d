import { type AppReply, APPS_SERVICE, DEPLOYS_TAG } from "../../apps/protocol/mod.ts";
import { type JsonObject, messageOf } from "../../core/mod.ts";
import type { MembersView } from "../../wire/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { APP_PROBLEMS_MS } from "../limits.ts";

/** A problem of an application. Without `app`, the applications could not be checked. */
export interface StatusProblem extends JsonObject {
  readonly app: string | null;
  readonly message: string;
}

/** What needs attention in all applications; `undefined` if no member accepts deploys. */
export async function appProblems(
  { client, timeoutMs }: ClusterAccess,
  { master, members }: MembersView,
): Promise<StatusProblem[] | undefined> {
  if (!members.some(({ tags }) => DEPLOYS_TAG in tags)) return undefined;
  const unknown = (why: string) => [{ app: null, message: `Cannot check applications: ${why}` }];
  if (master === null) return unknown("there is no master");
  try {
    const { apps } = await client.call({
      service: APPS_SERVICE,
      body: { op: "list" },
      timeoutMs: Math.min(timeoutMs, APP_PROBLEMS_MS),
    }) as unknown as AppReply<"list">;
    if (apps.some(({ problems }) => !problems)) return unknown("the master's version is too old");
    return apps.flatMap(({ name, problems = [] }) =>
      problems.map((problem) => ({ app: name, ...problem }))
    );
  } catch (error) {
    return unknown(messageOf(error));
  }
}

/** One line, not yet sanitized. */
export function problemText({ app, message }: StatusProblem): string {
  return app === null ? message : `${app}: ${message}`;
}
