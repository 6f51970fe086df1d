/** The stages of `muster deploy compose.yaml`. */
import { ClusterError, legibleLine, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import type { ProjectView } from "../../../hosting/apps/protocol/mod.ts";
import { projectOptionsOf } from "../../arguments/compose_flags.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { AppSession, loadDeploySteps, lockProject } from "../../commands/apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { type ComposeProject, type ProjectOptions, readProject } from "../read/mod.ts";
import type { Deployment } from "./deployment.ts";
import { type Logins, ProjectImages, takeLogins } from "./images.ts";
import { convertOrRefuse, planProject } from "./plan.ts";
import { conversionReport, planLines, type PlanReport, planReport } from "./plan_report.ts";
import { type AppResult, orderAdvice, ProjectRollouts, resultsText } from "./rollouts.ts";

/** The flags that only an application has, each with what a project does instead. */
const APP_FLAGS: Readonly<Record<string, string>> = {
  environment: "use another --project",
  image: "put a variable in the service's image",
};

/** Deploys the Compose project that the arguments name, and returns the exit code. */
export async function deployProject(
  args: ParsedArguments,
  context: CommandContext,
): Promise<number> {
  const steps = await loadDeploySteps();
  const message = steps.messageIn(args);
  const logins = takeLogins(context);
  const project = await readProject(projectOptionsIn(args), context);
  const connected = await AppSession.open(args, context).catch(ClusterError.from);
  if (connected instanceof ClusterError) return withoutCluster(args, context, project, connected);
  await using session = connected;
  const deployment = { args, context, session, steps, project };
  const isDryRun = args.isOn("dry-run");
  let report: PlanReport | undefined;
  let rollouts: ProjectRollouts | undefined;
  const code = await session.attempt(async () => {
    const unlocked = await readView(deployment);
    await using _lock = isDryRun ? undefined : await lockProject(session, project.name, unlocked);
    const view = await readIdleProject(deployment);
    checkLoginsAreSafe(logins, view);
    await using images = new ProjectImages(deployment, logins);
    const plan = await planProject(deployment, view, images);
    report = planReport(project, plan, { isDryRun, prunes: args.isOn("prune") });
    for (const line of planLines(report)) session.say(line);
    rollouts = new ProjectRollouts(deployment, plan);
    if (!isDryRun) await rollouts.run(images, message);
  });
  const applications = rollouts?.results ?? [];
  const warnings = [...report?.warnings ?? [], ...session.warnings];
  if (args.isOn("json")) {
    context.output.out(jsonLine({ project: project.name, ...report, warnings, applications }));
  }
  const advice = rollouts?.hasServerFailed ? undefined : orderAdvice(applications);
  if (advice !== undefined) session.say(advice);
  session.say(`${project.name}: ${lastLine(applications, code, isDryRun)}`);
  return code;
}

function projectOptionsIn(args: ParsedArguments): ProjectOptions {
  for (const [flag, advice] of Object.entries(APP_FLAGS)) {
    if (args.text(flag) === undefined) continue;
    throw new UsageError(`${args.sourceOf(flag)} is not for a Compose file: ${advice}`);
  }
  return projectOptionsOf(args.positionals, args);
}

/** If no cluster can be reached, still reports the file's faults, and prints most of a dry run. */
function withoutCluster(
  args: ParsedArguments,
  { output }: CommandContext,
  project: ComposeProject,
  failure: ClusterError,
): number {
  const report = conversionReport(project, convertOrRefuse(project));
  if (!args.isOn("dry-run") || failure.code !== "NO_CLUSTER") throw failure;
  const last = `${project.name}: dry run without a cluster, so images and volumes were not checked`;
  if (args.isOn("json")) {
    output.out(jsonLine({ project: project.name, ...report, applications: [] }));
  } else for (const line of [...planLines(report), last]) output.out(legibleLine(line));
  // With `--clusterip`, the command fails, so that no script takes this for a complete check.
  if (args.texts("clusterip").length > 0) throw failure;
  return EXIT.done;
}

function readView({ session, project }: Deployment): Promise<ProjectView> {
  return session.ask({ op: "project", project: project.name });
}

/** Reads the project once the rollouts that an interrupted deploy has left have ended. */
async function readIdleProject(deployment: Deployment): Promise<ProjectView> {
  const { session } = deployment;
  while (true) {
    const view = await readView(deployment);
    const rollout = view.apps.find((app) => app.rollout)?.rollout;
    if (rollout === undefined) return view;
    const { app, number } = rollout;
    session.say(`Waiting for the rollout of ${app}; muster rollback ${app} --cancel stops it`);
    await session.branch(app).awaitRollout(app, number);
  }
}

function checkLoginsAreSafe(logins: Logins, { canStoreSecrets }: ProjectView): void {
  if (logins.size === 0 || canStoreSecrets) return;
  const reason =
    `${REGISTRY_LOGIN} would travel unencrypted: it needs a secured cluster (--secure)`;
  throw new ClusterError("NOT_SUPPORTED", reason);
}

function lastLine(results: readonly AppResult[], code: number, isDryRun: boolean): string {
  if (isDryRun) return "dry run, nothing was deployed";
  if (results.length === 0) return "nothing has changed";
  return resultsText(results) + (code === EXIT.done ? "" : ". Deploy again to continue");
}
