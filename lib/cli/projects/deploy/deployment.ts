/** What the stages of a project's deploy share. */
import { ClusterError } from "../../../base/core/mod.ts";
import { type Application, readApplication } from "../../../hosting/apps/config/mod.ts";
import {
  SECRET_REQUEST_MS,
  SECRETS_SERVICE,
  type SecretsGrowth,
  type SecretsStaged,
} from "../../../hosting/secrets/mod.ts";
import type { ParsedArguments } from "../../arguments/flags.ts";
import type { AppSession, DeploySteps, PlannedRelease } from "../../commands/apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import type { ConvertedApplication } from "../convert/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import { errorInComposeTerms } from "./advice.ts";
import { APPS_AT_ONCE } from "./limits.ts";

/** One run of `muster deploy` for a project. */
export interface Deployment {
  readonly args: ParsedArguments;
  readonly context: CommandContext;
  readonly session: AppSession;
  readonly steps: DeploySteps;
  readonly project: ComposeProject;
}

/** What the output calls an application: its services. */
export function labelOf({ services }: ConvertedApplication): string {
  return services.join(", ");
}

/** The application that is deployed for it, which for a replicated service is the server. */
export function deployedNameOf({ name, server }: ConvertedApplication): string {
  return server?.service.server ?? name;
}

/** The fields that an application's `plan` and `deploy` requests share. */
export function requestFor(
  { args }: Deployment,
  application: Application,
): PlannedRelease["request"] {
  return { application: { ...application }, approve: args.texts("approve") };
}

/**
 * Extra fields of a `plan` request. `assumedSecrets` are stored only just before the rollout, so
 * the plan counts them as present.
 */
export function assumptionsOf(
  { secrets }: ConvertedApplication,
): { assumedSecrets: string[] } {
  return { assumedSecrets: Object.keys(secrets) };
}

/** Validates an application's file. */
export function applicationOf({ file }: ConvertedApplication): Application {
  return readApplication(file);
}

/** Has the master `compare` an application's secrets, if any, or `stage` them for a rollout. */
export async function sendSecrets(
  { args, session: { client, signal }, project }: Deployment,
  { name: app, secrets: values }: ConvertedApplication,
  request: { readonly op: "compare" | "stage"; readonly alongside?: SecretsGrowth },
): Promise<SecretsStaged | undefined> {
  if (Object.keys(values).length === 0) return undefined;
  const replace = args.isOn("replace-secrets");
  const whole = { ...request, app, project: project.name, values, replace };
  const patience = { timeoutMs: SECRET_REQUEST_MS, tryMs: SECRET_REQUEST_MS, signal };
  return await SECRETS_SERVICE.call<"compare" | "stage">(
    whole,
    (service, body) =>
      client.askTogether(
        patience,
        (member, timeoutMs) => member.call({ service, body, timeoutMs, signal }),
      ),
  );
}

/** Makes a cluster's error name the services that it is about. */
export function errorAbout(app: ConvertedApplication, error: unknown): unknown {
  if (!(error instanceof ClusterError)) return error;
  const { code, retryable, details, cause } = error;
  return new ClusterError(
    code as "BAD_REQUEST",
    `${labelOf(app)}: ${errorInComposeTerms(error)}`,
    {
      cause,
      retryable,
      details: { ...details, services: [...app.services] },
    },
  );
}

/**
 * Does some work for each application, a few at a time. After a failure it starts no more, and
 * throws that error once the work in progress has ended.
 *
 * @param needsOf names the earlier applications whose work must be done first.
 */
export async function forEachApp<App extends ConvertedApplication>(
  apps: readonly App[],
  work: (app: App) => Promise<void>,
  needsOf: (app: App) => readonly string[] = () => [],
): Promise<void> {
  const unfinished = new Set(apps.map(({ name }) => name));
  const running = new Map<string, Promise<unknown>>();
  const errors: unknown[] = [];
  const canStart = (app: App) =>
    unfinished.has(app.name) && !running.has(app.name) &&
    !needsOf(app).some((name) => unfinished.has(name));
  while (unfinished.size > 0 && errors.length === 0) {
    for (const app of apps.filter(canStart).slice(0, APPS_AT_ONCE - running.size)) {
      const ended = work(app).catch((error) => errors.push(errorAbout(app, error))).then(() => {
        unfinished.delete(app.name);
        running.delete(app.name);
      });
      running.set(app.name, ended);
    }
    await Promise.race(running.values());
  }
  await Promise.all(running.values());
  if (errors.length > 0) throw errors[0];
}
