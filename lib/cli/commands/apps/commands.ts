import type { AppList } from "../../../hosting/apps/protocol/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG } from "../../arguments/flag_values.ts";
import type { Flag } from "../../arguments/flags.ts";
import { PROJECT_FLAG, projectOf } from "../../arguments/project_flag.ts";
import type { Command } from "../../command.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { jsonLine, paletteFor } from "../../terminal/mod.ts";
import { keptOverrides } from "../../programs/overrides.ts";
import { AppSession } from "./app_session.ts";
import { appsTable, releasesText } from "./app_text.ts";
import { findProject } from "./project_apps.ts";

/** The flags of every command that follows a rollout. */
export const ROLLOUT_FLAGS: readonly Flag[] = [
  CLUSTER_FLAG,
  JSON_FLAG,
  { ...TIMEOUT_FLAG, summary: "stop waiting after this long; the rollout goes on (no limit)" },
];

/** `muster deploy`: puts a directory on the cluster. */
export const deployCommand: Command = {
  name: "deploy",
  summary: "upload an application and roll it out to the members",
  usage: [
    "deploy [DIR] [--message TEXT] [--dry-run] [--force] [--approve NODE] [--volume-on NODE]",
    "deploy [DIR] [--image REFERENCE] [--pull] [--builder PROGRAM]",
    "deploy [DIR] --environment NAME [FLAGS]",
  ],
  flags: [
    {
      name: "message",
      aliases: ["m"],
      value: "TEXT",
      summary: "a note to show in muster releases",
    },
    {
      name: "environment",
      value: "NAME",
      summary: 'deploy this one of "environments", as APP-NAME',
    },
    { name: "dry-run", summary: "show what would change, and change nothing" },
    { name: "force", summary: "make a new release even if nothing has changed" },
    {
      name: "approve",
      value: "NODE",
      isRepeatable: true,
      summary: "let a --join machine have this application's files and secrets",
    },
    {
      name: "volume-on",
      value: "NODE",
      summary: "the member for new volumes (the one that runs least)",
    },
    { name: "image", value: "REFERENCE", summary: 'use this in place of the "image" or "runtime"' },
    { name: "pull", summary: "look for a newer image, also with volumes or in a build" },
    {
      name: "builder",
      value: "PROGRAM",
      summary: "what builds a Dockerfile (docker, else podman)",
    },
    ...ROLLOUT_FLAGS,
  ],
  details: 'DIR (default: the current directory) has a services.json with a "name". Its files go ' +
    "to every member that was started with --deploys, except .git, .env*, *.env, node_modules if " +
    'there is an "install", what .musterignore lists or else git ignores, and tokens. ' +
    "Only changed files are sent. " +
    "A Dockerfile obeys .dockerignore instead, and is refused if COPY . . picks up a .env file.\n" +
    'The cluster runs "install" on every member and "migrate" on one, declares the queues and ' +
    "schedules, and switches one member at a time. If anything fails, all members return to the " +
    "previous release. The exit code is 0 only if the new release is live. Ctrl-C does not stop " +
    "a rollout that has begun; muster rollback APP --cancel does. A secured cluster needs an " +
    "admin token, or after the first deploy, the right deploy:APP.",
  examples: [
    ["muster deploy", "the application in this directory"],
    ['muster deploy ./shop --message "Fix the checkout"', "with a note"],
    ["muster deploy --environment staging", "as the separate application shop-staging"],
    ["muster deploy --dry-run", "the files, programs, queues and schedules that would change"],
  ],
  arguments: [0, 1],
  run: async (args, context) => await (await import("./deploy.ts")).deploy(args, context),
};

/** `muster releases`: the applications, or one's releases. */
export const releasesCommand: Command = {
  name: "releases",
  summary: "list deployed applications, or an application's releases",
  usage: ["releases [APP]", "releases --project PROJECT"],
  flags: [PROJECT_FLAG, CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG],
  details: "With APP, it also shows the release that each member runs, and a rollout that is in " +
    "progress or has failed.",
  examples: [
    ["muster releases", "every application and its live release"],
    ["muster releases shop", "who deployed what, and what each member runs"],
    ["muster releases --project shop", "the services of a Compose file"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const app = args.positionals[0];
    const project = projectOf(args);
    const paint = paletteFor(output.isTerminal, output.columns);
    await using session = await AppSession.open(args, context);
    const now = context.ports().clock.wallTime();
    const reply = app === undefined
      ? await listApps(session, project)
      : await session.ask({ op: "show", app });
    if (args.isOn("json")) output.out(jsonLine(reply));
    else if ("apps" in reply) output.out(appsTable(reply.apps, now, paint, project));
    else {
      output.out(releasesText(reply, now, paint));
      const { warnings } = await keptOverrides(args, context, app as string);
      session.warn([...reply.warnings ?? [], ...warnings]);
    }
    return EXIT.done;
  },
};

async function listApps(session: AppSession, project: string | undefined): Promise<AppList> {
  const list = await session.ask({ op: "list" });
  if (project === undefined) return list;
  const apps = list.apps.filter((app) => app.project === project);
  // This throws unless the project is merely undeployed.
  if (apps.length === 0) await findProject(session, project);
  return { ...list, apps };
}

/** `muster rollback`: makes an earlier release live. */
export const rollbackCommand: Command = {
  name: "rollback",
  summary: "return an application to an earlier release",
  usage: ["rollback APP [N]", "rollback APP --cancel"],
  flags: [
    { name: "cancel", summary: "stop the rollout in progress, and keep the live release" },
    ...ROLLOUT_FLAGS,
  ],
  details: "Switches one member at a time to release N, by default the one before the live " +
    'release. It runs neither "install" nor "migrate", and changes no data. The exit code is 0 ' +
    "only if that release is live.",
  examples: [
    ["muster rollback shop", "to the previous release"],
    ["muster rollback shop 7", "to release 7; see muster releases shop"],
    ["muster rollback shop --cancel", "stop a deploy that hangs"],
  ],
  arguments: [1, 2],
  async run(args, context) {
    const [app, number] = args.positionals as [string, string?];
    if (number !== undefined && !/^[1-9]\d{0,14}$/.test(number)) {
      throw new UsageError(`Invalid release "${number}": expected a number from muster releases`);
    }
    if (number !== undefined && args.isOn("cancel")) {
      throw new UsageError("--cancel keeps the live release, and takes no release number");
    }
    await using session = await AppSession.open(args, context);
    if (args.isOn("cancel")) return await session.report(app, () => session.cancel(app));
    const release = number === undefined ? {} : { release: Number(number) };
    return await session.report(app, () => session.rollOut({ op: "rollback", app, ...release }));
  },
};
