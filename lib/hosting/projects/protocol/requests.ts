/** The requests with which a command starts, follows or cancels an operation on a project. */
import { type Need, needToDeploy } from "../../../base/core/mod.ts";
import {
  array,
  integer,
  matching,
  object,
  oneOf,
  operation,
  record,
  reply,
  type RequestOf,
  string,
  tableService,
  type TypeOf,
} from "../../../base/core/shapes/mod.ts";
import { FOLLOW_MS, STEPS } from "../limits.ts";
import { NAME, needsToStart, STEP } from "./steps.ts";
import type { OperationView } from "./views.ts";

const user = matching("one line of at most 128 characters", /^\P{Cc}{0,128}$/u);
const short = matching("one line of at most 64 characters", /^\P{Cc}{1,64}$/u);
const theOperation = reply<OperationView | null>("the operation, or `null`");

const start = object({
  project: NAME,
  /** It makes the request safe to repeat. */
  id: matching("an id", /^[\w-]{1,48}$/),
  /** The number of the project's last operation when the command made its plan; 0 if none. */
  after: integer(0),
  kind: oneOf("deploy", "rollback", "restore"),
  steps: array(STEP, STEPS),
}, {
  user,
  /** For each application, those that start before it. */
  needs: record(array(NAME, STEPS)),
  /** For each application, the versions of the secrets that the command has staged. */
  staged: record(record(integer(1))),
  restore: object({ backup: short, backedUpAt: integer(0), apps: array(NAME, STEPS) }, {
    at: string,
  }),
});

/** The operations of {@linkcode PROJECTS_SERVICE}. */
export const PROJECT_OPERATIONS = {
  start: operation({
    description: "Stores an operation for the master to run, unless one has started since `after`.",
    request: start,
    reply: theOperation,
    rights: [{
      description: "`deploy` for the applications that it deploys or rolls back, and else `admin`",
      needs: ({ steps, needs = {}, staged = {}, restore }: TypeOf<typeof start>): Need[] => {
        const apps = Object.keys({ ...needs, ...staged });
        const all = [...steps.flatMap(needsToStart), ...apps.map((app) => needToDeploy({ app }))];
        return all.length === 0 || restore !== undefined ? [{ action: "admin" }] : all;
      },
    }],
    audited: true,
  }),
  follow: operation({
    description: "Describes a project's operation, by default the latest, once its `version` " +
      "differs from `seen` or after `waitMs`.",
    request: object({ project: NAME }, {
      number: integer(1),
      seen: integer(0),
      waitMs: integer(0, FOLLOW_MS),
    }),
    reply: theOperation,
    rights: ["see"],
    waits: true,
  }),
  cancel: operation({
    description: "Stops an operation at its next safe point. That needs the rights to its steps, " +
      "and `halfRestored` once a restore has replaced data.",
    request: object({ project: NAME, number: integer(1) }, {
      user,
      halfRestored: oneOf("serve", "hold"),
    }),
    reply: theOperation,
    rights: ["see"],
    audited: true,
  }),
};

/** @internal The service for operations. Any member passes a request on to the master. */
export const PROJECTS_SERVICE = tableService(
  "muster.projects",
  { from: "anyone", token: "direct" },
  PROJECT_OPERATIONS,
);

/** A request, as it travels. */
export type ProjectRequest<Op = string> = Extract<RequestOf<typeof PROJECTS_SERVICE>, { op: Op }>;
