/** `muster deploy compose.yaml`: its input, and its report. */
import { ClusterError, legibleLine } from "../../../base/core/mod.ts";
import { projectOptionsOf } from "../../arguments/compose_flags.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import { AppSession, loadDeploySteps } from "../../commands/apps/mod.ts";
import { ProjectOperation } from "../../commands/operations/mod.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT, UsageError } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import { type ComposeProject, type ProjectOptions, readProject } from "../read/mod.ts";
import { DeployRun } from "./deploy_run.ts";
import { deployedNameOf } from "./deployment.ts";
import { takeLogins } from "./images.ts";
import { convertOrRefuse } from "./plan.ts";
import { conversionReport, planLines } from "./plan_report.ts";
import { type AppResult, orderAdvice, resultsOf, resultsText } from "./results.ts";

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
  if (args.isOn("cancel")) return await cancelDeploy(args, context);
  const steps = await loadDeploySteps();
  const message = steps.messageIn(args);
  const logins = takeLogins(context);
  const project = await readProject(projectOptionsIn(args), context);
  const connected = await AppSession.open(args, context).catch(ClusterError.from);
  if (connected instanceof ClusterError) return withoutCluster(args, context, project, connected);
  await using session = connected;
  const run = new DeployRun({ args, context, session, steps, project }, logins, message);
  const code = await session.attempt(() => run.deploy());
  const { plan, report, operation } = run;
  const applications = plan ? resultsOf(plan, operation, args.isOn("prune")) : [];
  const warnings = [...report?.warnings ?? [], ...session.warnings];
  if (args.isOn("json")) {
    context.output.out(jsonLine({ project: project.name, ...report, warnings, applications }));
  }
  // A server depends on no other service.
  const isServer = ({ app }: AppResult) =>
    plan?.servers.some((each) => deployedNameOf(each) === app);
  const advice = orderAdvice(applications.filter((each) => !isServer(each)));
  if (advice !== undefined) session.say(advice);
  const isDryRun = args.isOn("dry-run");
  session.say(
    `${project.name}: ${lastLine(applications, code, isDryRun, operation.detachedAdvice)}`,
  );
  return code;
}

/** With `--project`, this needs no Compose file. */
async function cancelDeploy(args: ParsedArguments, context: CommandContext): Promise<number> {
  if (args.isOn("dry-run")) throw new UsageError("--cancel takes no --dry-run");
  const project = args.text("project") ?? (await readProject(projectOptionsIn(args), context)).name;
  await using session = await AppSession.open(args, context);
  const operation = new ProjectOperation(session, args, context, project);
  return await session.attempt(async () => {
    const outcome = await operation.cancelRollouts();
    if (args.isOn("json")) context.output.out(jsonLine({ project, ...operation.progress }));
    session.say(`${project}: ${outcome}`);
  });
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

function lastLine(
  results: readonly AppResult[],
  code: number,
  isDryRun: boolean,
  detachedAdvice: string | undefined,
): string {
  if (isDryRun) return "dry run, nothing was deployed";
  if (results.length === 0) return detachedAdvice ?? "nothing has changed";
  if (code === EXIT.done) return resultsText(results);
  return `${resultsText(results)}. ${detachedAdvice ?? "Deploy again to continue"}`;
}
