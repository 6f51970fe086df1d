/** The master's answer to `plan`, the dry run that precedes a deploy. */
import type { SecretVersions } from "../../../secrets/mod.ts";
import { needsIsolation } from "../../config/mod.ts";
import { certifiedHosts } from "../../../routes/mod.ts";
import { type AppRequest, type DeployPlan, remarkText } from "../../protocol/mod.ts";
import { holdersOf, releaseOf } from "../../records.ts";
import { onHolders, place } from "../../placement/mod.ts";
import { keptPrograms, pinnedOf } from "../../restarts.ts";
import { stillUnguarded } from "../../rollout/mod.ts";
import { loginSecrets } from "../../secret_scope.ts";
import { allExist, redirections } from "../declarations.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import type { Proposal, ReleaseChecks } from "./release_checks.ts";
import { lostSecretNotes } from "../secret_versions.ts";
import { planView } from "../status/mod.ts";
import { imagePlan } from "./release_image.ts";
import type { Records } from "./find_app.ts";
import { proposalOf } from "./proposal.ts";

interface PlanRequest {
  readonly request: AppRequest<"plan">;
  readonly apps: Records;
  /** Whether the caller may deploy, but is not an admin. */
  readonly isRestricted: boolean;
}

/** Says what a deploy would do, and changes nothing. */
export async function planDeploy(
  dependencies: MasterDependencies,
  driver: Driver,
  checks: ReleaseChecks,
  { request, apps, isRestricted }: PlanRequest,
): Promise<DeployPlan> {
  const { roster, placer } = driver;
  const proposal = await proposalOf(request, apps, dependencies.version);
  const { before, application } = proposal;
  const { record, ...checked } = await checks.plan(apps, proposal);
  const planned = { ...record, ...checked.volumes && { volumes: checked.volumes.volumes } };
  const placement = onHolders(
    Object.keys(application.programs),
    holdersOf(planned, application),
    place(placer.nextInput(planned, application)),
  );
  const plan = planView(record, [...apps.values()], application, roster.hosts(), {
    ...checked,
    placement,
    images: proposal,
  });
  const live = releaseOf(before, before.live)?.application;
  const clearsIsolationMark = live !== undefined && needsIsolation(live) &&
    !isRestricted;
  // An unchanged release still needs a deploy to approve a member (`--approve`), to lift the
  // sandbox requirement of a non-admin's deploy, or to create missing queues and schedules.
  const isCurrent = plan.isCurrent && record.approved.length === before.approved.length &&
    !clearsIsolationMark && await allExist(dependencies.queues, application);
  const notes = plan.notes.concat(
    await redirections(dependencies.queues, application, live),
  );
  const lost = lostSecretNotes(dependencies.secrets, record, application);
  const logins = dependencies.secrets?.loginWarnings(
    record.name,
    loginSecrets(application),
  );
  const volumeOn = checked.volumes?.chosen;
  const delayed = dependencies.certificates()
    ?.limitWarnings(certifiedHosts(application), request.projectHosts ?? []);
  const warnings = [...lost, ...logins ?? [], ...delayed ?? [], ...plan.warnings];
  const { view: hostLoss, ...advice } = driver.assess().forecast(planned, application, placement, {
    isolates: roster.hosts().every(({ isTrusted, isolates }) => !isTrusted || isolates !== false),
    usesEtcd: dependencies.consensus.stateIn !== undefined,
  });
  const unguarded = stillUnguarded(before, (id) => {
    const host = roster.host(id);
    return host && { ...host, report: host.reports.find(({ app }) => app === before.name) };
  });
  const { current } = await dependencies.version.read();
  return {
    ...plan,
    ...current >= 9 && { kept: keptBy(checks, proposal, checked.secrets.versions, request) },
    ...unguarded.length > 0 && { unguarded },
    hostLoss,
    ...volumeOn && { volumeOn },
    ...await imagePlan(dependencies.secrets, record, application, apps.values()),
    isCurrent,
    notes: notes.map(remarkText),
    warnings: warnings.map(remarkText),
    remarks: { notes, warnings, ...advice },
  };
}

/** The programs that the deploy would not restart. */
function keptBy(
  checks: ReleaseChecks,
  proposal: Proposal,
  versions: SecretVersions,
  { changedSecrets = [] }: AppRequest<"plan">,
): string[] {
  const { before, files } = proposal;
  if (files === undefined) return [];
  // No secret has the version 0, so these count as changed.
  const secrets = { ...versions, ...Object.fromEntries(changedSecrets.map((name) => [name, 0])) };
  const release = { ...proposal, files, ...checks.sharedDirectory(proposal, secrets) };
  return keptPrograms(pinnedOf(before, before.live), { release, secrets });
}
