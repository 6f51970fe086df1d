/**
 * The steps of a project's deploy, rollback or restore, which a command plans for the master. A
 * *server* is the replicated PostgreSQL that replaces a Compose *service* with `replicated`.
 */
import { ClusterError, type Need, needToDeploy } from "../../../base/core/mod.ts";
import {
  array,
  integer,
  matching,
  object,
  oneOf,
  refined,
  type Shape,
  string,
  tagged,
  type TypeOf,
} from "../../../base/core/shapes/mod.ts";
import { APP_OPERATIONS, needsOfAppRequest } from "../../apps/protocol/mod.ts";
import { STEPS } from "../limits.ts";

/** @internal The name of a project, an application or a volume. */
export const NAME: Shape<string> = matching("a name", /^[a-z0-9][a-z0-9_-]{0,62}$/);

const hash = matching("a SHA-256 in hex", /^[0-9a-f]{64}$/);
/** The service that a server replaces: its application, whose secrets describe the server. */
const service = NAME;
const move = object({
  service,
  program: string,
  /** The service's port inside its image. */
  port: integer(1, 65_535),
  /** The extensions that an admin has approved. */
  extensions: array(string, STEPS),
});

const ACTIONS = {
  deploy: object({ request: APP_OPERATIONS.deploy.request }),
  /** Returns to a release, with the secrets from before the project's last deploy. */
  rollback: object({ release: integer(1) }),
  undeploy: object({}),
  /** Ends a pause, and waits for the programs. */
  resume: object({}),
  /** Waits until a server's replicas are ready. */
  "await-server": object({}),
  /**
   * Gives a server the service's settings, user and extensions. `initialize` is for a service
   * without data, and runs the init scripts unless they have once succeeded. `receive` precedes a
   * move. `update` follows a move or changes a live server, and records that it has all the data.
   */
  "set-up": object({
    service,
    mode: oneOf("initialize", "receive", "update"),
    encoding: string,
    locale: string,
  }, {
    /** The oldest version that the server may have. */
    major: integer(1, 99),
    /** An upload with one file, whose contents are the scripts as JSON. */
    scripts: object({
      files: object({ id: hash, count: integer(1, 1), bytes: integer(0) }),
      hash,
      source: string,
    }),
  }),
  /** Rehearses a move without the rows, while the clients still run. */
  "try-move": move,
  /** Pauses the clients, moves the data, and points the service's host name at the server. */
  move,
  /** Points the service's host name at the server, if there is no data to move. */
  redirect: object({ service, program: string }),
  /** Records that the server has the wanted settings. */
  record: object({ service }),
  /** Replaces the volume `name` from the operation's backup, on the member with the id `member`. */
  "restore-volume": object({ name: NAME, member: string }),
  /**
   * Replaces the database `name` (its role `owner`, its size `bytes`) with its state at the Unix
   * time `at`, in ms. It replays `history`: one series of backups and WAL of the server's `volume`.
   */
  "restore-database": object({
    name: string,
    owner: string,
    bytes: integer(0),
    volume: NAME,
    at: integer(0),
    history: string,
  }),
};

type Actions = typeof ACTIONS;

/** @internal What a step does to its application; with `Type`, one kind of that. */
export type Action<Type extends keyof Actions = keyof Actions> = {
  [Name in Type]: { readonly type: Name } & TypeOf<Actions[Name]>;
}[Type];

/** @internal A step, as a command asks for it. */
export const STEP = refined(
  object({
    app: NAME,
    /** The positions of the earlier steps that must be done first. */
    after: array(integer(0), STEPS),
    action: tagged("type", ACTIONS) as Shape<Action>,
  }, {
    /** Equal for steps with the same input, so that a command recognizes its own operation. */
    fingerprint: hash,
  }),
  ({ app, action }) => {
    if (action.type !== "deploy" || action.request.application["name"] === app) return;
    throw new ClusterError("BAD_REQUEST", `A step of ${app} must deploy that application`);
  },
);

/** See {@linkcode STEP}. */
export type Step = TypeOf<typeof STEP>;

/** The right to cancel a step, or to read its output. */
export function needOfStep(type: Action["type"], app: string): Need {
  return type === "deploy" || type === "rollback" ? needToDeploy({ app }) : { action: "admin" };
}

/** The rights to start a step. */
export function needsToStart({ app, action }: Step): Need[] {
  if (action.type === "deploy") return needsOfAppRequest({ op: "deploy", ...action.request });
  return [needOfStep(action.type, app)];
}

/** Whether a step replaces data from a backup. */
export function isRestoring({ type }: Pick<Action, "type">): boolean {
  return type === "restore-volume" || type === "restore-database";
}
