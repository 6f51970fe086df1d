import {
  ADMIN_NEEDS,
  isJsonObject,
  type JsonObject,
  type Need,
  needToDeploy,
  RESERVED_TAG_PREFIX,
} from "../../../base/core/mod.ts";
import {
  array,
  boolean,
  expect,
  integer,
  matching,
  needsOfOperation,
  object,
  oneOf,
  operation,
  reply,
  type RightsRule,
  type Shape,
  type Signatures,
  singleService,
  tableService,
  unchecked,
} from "../../../base/core/shapes/mod.ts";
import type { DrainView } from "./drain_views.ts";
import type { Leftovers, LinkUsers } from "./leftovers.ts";
import {
  APP_MEMBERS,
  FOLLOW_WAIT_MS,
  MESSAGE_CHARACTERS,
  PLANNED_HOSTS,
  PURGED_NAMES,
} from "./limits.ts";
import type { ProjectView, RedirectPlan } from "./project_views.ts";
import type { VariablesView } from "./variable_views.ts";
import type { AppList, AppView, DeployPlan, ResumeView, RolloutView } from "./views.ts";
import type { VolumeList } from "./volume_views.ts";
import type { ReleaseImage } from "./images.ts";

/** The name of {@linkcode APPLICATIONS}. */
export const APPS_SERVICE = "muster.apps";
/** The tag of members that accept deploys, by which a rollout knows of those that are down. */
export const DEPLOYS_TAG: string = `${RESERVED_TAG_PREFIX}deploys`;

/** A string without control characters. */
function line(characters: number): Shape<string> {
  return expect(
    `one line of at most ${characters} characters`,
    (value) => typeof value === "string" && value.length <= characters && !/\p{Cc}/u.test(value),
  );
}

const NAME = /^[a-z0-9][a-z0-9_-]{0,62}$/;
const app = matching("the name of an application", NAME);
const project = matching("the name of a project", NAME);
const volume = matching("the name of a volume", NAME);
const application = expect<JsonObject>("an application file", isJsonObject, { type: "object" });
const files = object({
  id: matching("a SHA-256 in hex", /^[0-9a-f]{64}$/),
  count: integer(0),
  bytes: integer(0),
});
const image = expect<ReleaseImage>("the record of an image", isJsonObject, { type: "object" });
const programImages = expect<Record<string, ReleaseImage>>(
  "the record of an image for some programs",
  isJsonObject,
  { type: "object" },
);
const node = line(256);
const copy = line(64);
const nodes = array(node, APP_MEMBERS);
const author = { user: line(128), requestId: matching("an id", /^[\w-]{1,64}$/) };
const theRollout = reply<RolloutView>("the rollout");
const theDrain = reply<DrainView>("`{id, name, isDrained, moving, stuck}`");
/** The applications that are purged with this one, so that their use of its data does not count. */
const alongside = array(app, PURGED_NAMES);
const theLeftovers = reply<Leftovers>("what is left");
const theVolumes = reply<VolumeList>("`{volumes, silent}`");

const forApp: RightsRule<{ app: string }> = {
  description: "`deploy`",
  needs: (request) => [needToDeploy(request)],
};
const forFile: RightsRule<{ application: JsonObject; approve?: readonly string[] }> = {
  description: "`deploy`; with `approve`, `admin`",
  needs: ({ application, approve = [] }) =>
    approve.length > 0 ? ADMIN_NEEDS : [needToDeploy({ app: application["name"] })],
};

/** The operations of {@linkcode APPS_SERVICE}. */
export const APP_OPERATIONS = {
  plan: operation({
    description: "Validates a deploy and describes it. It changes and reserves nothing.",
    request: object({ application }, {
      approve: nodes,
      volumeOn: node,
      image,
      programImages,
      files,
      restartsAll: boolean,
      assumedSecrets: array(line(256), PURGED_NAMES),
      changedSecrets: array(line(256), PURGED_NAMES),
      projectHosts: array(line(256), PLANNED_HOSTS),
    }),
    reply: reply<DeployPlan>("the plan"),
    rights: [forFile],
  }),
  deploy: operation({
    description:
      "Rolls out the files uploaded to `source`, unless a rollout started since `after`.",
    request: object({ application, files, source: line(256), after: integer(0) }, {
      message: line(MESSAGE_CHARACTERS),
      approve: nodes,
      volumeOn: node,
      image,
      programImages,
      restartsAll: boolean,
      ...author,
    }),
    reply: theRollout,
    rights: [forFile],
    audited: true,
  }),
  rollback: operation({
    description: "Starts the rollout of an earlier release; by default the one before the live. " +
      "With `undo`, it also returns to the secrets from before its project's last deploy.",
    request: object({ app }, { release: integer(1), undo: boolean, ...author }),
    reply: theRollout,
    rights: [forApp],
    http: "POST /apps/:app/rollback",
    audited: true,
  }),
  cancel: operation({
    description: "Makes the rollout in progress fail, and stops a `migrate` that is still running.",
    request: object({ app }, { rollout: integer(1), user: author.user }),
    reply: reply<AppView>("the application"),
    rights: [forApp],
    audited: true,
  }),
  maintenance: operation({
    description: "Makes members answer 503 and start no cron run, or with `off` ends that.",
    request: object({ app }, { off: boolean }),
    reply: reply<AppView>("the application"),
    rights: [forApp],
    audited: true,
  }),
  undeploy: operation({
    description: "Stops an application, and deletes its releases and schedules.",
    request: object({ app }, { after: integer(0), ...author }),
    reply: theRollout,
    rights: ["admin"],
    audited: true,
  }),
  leftovers: operation({
    description: "Lists the volumes, secrets and certificates that outlast an undeploy.",
    request: object({ app }, { alongside }),
    reply: theLeftovers,
    rights: ["admin"],
  }),
  "link-users": operation({
    description: "Finds other applications that have this one's PostgreSQL login or databases.",
    request: object({
      app,
      port: integer(1),
      // A search for shorter strings would reveal secrets, one character at a time.
      password: matching("a link's password", /^[0-9a-f]{64}$/),
      databases: array(line(63), PURGED_NAMES),
    }, { alongside }),
    reply: reply<LinkUsers>("`{login, databases}`"),
    rights: ["admin"],
  }),
  purge: operation({
    description: "Deletes these leftovers, unless shared, or a rollout started since `after`.",
    request: object({
      app,
      after: integer(0),
      volumes: array(volume, PURGED_NAMES),
      secrets: array(object({ name: line(256), version: integer(1) }), PURGED_NAMES),
      hosts: array(line(256), PURGED_NAMES),
    }, { alongside }),
    reply: theLeftovers,
    rights: ["admin"],
    audited: true,
  }),
  prune: operation({
    description: "Deletes the releases that are not live, except the newest `keep` that have been.",
    request: object({ app }, { keep: integer(0) }),
    reply: reply<AppView>("the application"),
    rights: ["admin"],
    audited: true,
  }),
  approve: operation({
    description: "Lets members that may not vote run an application, or with `revoke` no longer.",
    request: object({ app, nodes }, { revoke: boolean }),
    reply: reply<AppView>("the application"),
    rights: ["admin"],
    audited: true,
  }),
  follow: operation({
    description: "Describes a rollout, once its `version` differs from `seen` or after `waitMs`.",
    request: object({ app, rollout: integer(1) }, {
      seen: integer(0),
      waitMs: integer(0, FOLLOW_WAIT_MS),
    }),
    reply: theRollout,
    rights: ["see"],
    waits: true,
  }),
  show: operation({
    description: "Describes an application: its releases, latest rollout, members and placement.",
    request: object({ app }),
    reply: reply<AppView>("the application"),
    rights: ["see"],
    http: "GET /apps/:app",
  }),
  variables: operation({
    description: "Lists the `env` of the live release, and the names of its programs' secrets.",
    request: object({ app }),
    reply: reply<VariablesView>("`{release, env, programs}`"),
    // People put passwords in `env`, so reading it takes the same right as `muster exec`.
    rights: [forApp],
    http: "GET /apps/:app/variables",
  }),
  list: operation({
    description: "Describes all applications.",
    request: object({}, {
      after: matching("the `next` of a page, or an empty string", /^[\w-]{0,63}$/),
    }),
    reply: reply<AppList>("`{apps, isolating, drained, isHeld}`"),
    rights: ["see"],
    http: "GET /apps",
  }),
  project: operation({
    description: "Describes a project's applications, also undeployed ones that have left data.",
    request: object({ project }),
    reply: reply<ProjectView>(
      "`{apps, formerApps, hosts, canStoreSecrets, freeApps}`",
    ),
    rights: ["see"],
  }),
  "lock-project": operation({
    description: "Is always refused: see `PROJECTS_NEED_COMMAND`.",
    request: object({ project }, { app }),
    reply: reply<never>("nothing"),
    rights: ["see"],
  }),
  "plan-undo": operation({
    description: "Checks a `rollback` with `undo`, and names the secrets that it would change.",
    request: object({ app, release: integer(1) }),
    reply: reply<{ secrets: string[] }>("`{secrets}`"),
    rights: [forApp],
  }),
  "plan-redirect": operation({
    description: "Checks that a server can replace a program, and names that program's clients.",
    request: object({
      project,
      program: matching("APP/PROGRAM", /^[a-z0-9][a-z0-9_-]{0,62}\/[^\s\p{Cc}]{1,128}$/u),
      server: app,
    }),
    reply: reply<RedirectPlan>("`{isDone, clients, stamp}`"),
    rights: ["admin"],
  }),
  "end-redirect": operation({
    description: "Lets the program that an undeployed server has replaced be deployed again.",
    request: object({ server: app }),
    reply: reply<{ app: string }>("`{app}`"),
    rights: ["admin"],
    audited: true,
  }),
  resume: operation({
    description: "Ends the hold of a restored cluster, or of one application.",
    request: object({}, { app, force: boolean }),
    reply: reply<ResumeView>("`{bound, paused, notes}`"),
    rights: ["admin"],
    audited: true,
  }),
  drain: operation({
    description: "Starts to move programs off a member, or with `undo` lets it run them again. " +
      "With `keepSites`, it keeps the sites that it cannot forward.",
    request: object({ node }, { undo: boolean, keepSites: boolean }),
    reply: theDrain,
    rights: ["admin"],
    audited: true,
  }),
  "drain-status": operation({
    description: "Describes a member's drain, which has ended once nothing is `moving`.",
    request: object({ node }),
    reply: theDrain,
    rights: ["see"],
  }),
  volumes: operation({
    description: "Describes volumes, also of undeployed applications; with `sizes`, counted now.",
    request: object({}, { app, sizes: boolean }),
    reply: theVolumes,
    rights: ["see"],
  }),
  "move-volume": operation({
    description: "Starts to move a volume to a member. Naming its holder cancels a move. " +
      "With `from`, replaces that member's copy by an empty one.",
    request: object({ app, volume, node }, { from: node, force: boolean }),
    reply: reply<VolumeList & { target: string }>("`{volumes, silent, target}`"),
    rights: ["admin"],
    audited: true,
  }),
  "adopt-volume": operation({
    description: "Makes a member's directory the volume, in place of one that is lost. " +
      "With a new id as `previous`, starts to return to the newest previous copy, or to `copy`.",
    request: object({ app, volume, node }, { previous: author.requestId, copy, force: boolean }),
    reply: theVolumes,
    rights: ["admin"],
    audited: true,
  }),
  "convert-volumes": operation({
    description: "Starts to convert the first of these volumes that is not for `users` yet, " +
      "unless one is being converted. Repeat it until `converting` is absent.",
    request: object({ app, volumes: array(volume, PURGED_NAMES), users: oneOf("image", "one") }, {
      owner: matching("UID:GID", /^\d{1,5}:\d{1,5}$/),
    }),
    reply: reply<VolumeList & { converting?: { volume: string; owner: string } }>(
      "`{volumes, silent, converting}`",
    ),
    rights: ["admin"],
    audited: true,
  }),
  "delete-volume": operation({
    description: "Deletes a volume that is not in use, or with `node` one unused copy. " +
      "With `previous`, only its previous copies, or with `copy` one of them. With `among`, " +
      "only those that it lists.",
    request: object({ app, volume }, {
      node,
      previous: boolean,
      copy,
      among: array(object({ member: node, id: copy }), PURGED_NAMES),
    }),
    reply: theVolumes,
    rights: ["admin"],
    audited: true,
  }),
};

/** Every operation by name, as a pair of its arguments and its reply. */
export type AppOperations = Signatures<typeof APP_OPERATIONS>;

/** The name of an operation. */
export type AppOp = keyof AppOperations;

/** A request, as it travels. */
export type AppRequest<Op extends AppOp = AppOp> = {
  [Name in Op]: { op: Name } & AppOperations[Name][0];
}[Op];

/** The reply to an operation. */
export type AppReply<Op extends AppOp = AppOp> = AppOperations[Op][1];

/**
 * The service through which operators deploy. Any member passes a request on to the master.
 *
 * @internal
 */
export const APPLICATIONS = tableService(
  APPS_SERVICE,
  { from: "anyone", token: "direct" },
  APP_OPERATIONS,
);

/** @internal A member's service that tries the proxy ports of an application's members. */
export const PORT_CHECK_SERVICE = singleService("muster.proxy-check", { from: "anyone" }, {
  request: unchecked<{ app: string }>(),
  reply: reply<{ problems: string[] }>(),
  rights: [{
    description: "`operate`, or `deploy`",
    needs: (request) => [{ action: "operate", or: needToDeploy(request) }],
  }],
});

/**
 * A member's service that tries the sandboxes of images, and throws if one fails. It returns
 * `false` if the member is not meant to run images.
 *
 * @internal
 */
export const IMAGE_CHECK_SERVICE = singleService("muster.image-check", { from: "anyone" }, {
  request: unchecked(),
  reply: reply<boolean>(),
  rights: ["operate"],
});

/** The rights that a request needs in a secured cluster. */
export function needsOfAppRequest(request: AppRequest): Need[] {
  return needsOfOperation(APP_OPERATIONS[request.op], request);
}
