import { ClusterError } from "../../../../base/core/mod.ts";
import type { CertificateView } from "../../../certificates/mod.ts";
import { PROJECTS_NEED_COMMAND } from "../../../../base/previous_release/mod.ts";
import { copiedVolume } from "../../copies/mod.ts";
import {
  type AppReply,
  type AppRequest,
  pageOf,
  type VolumeView,
  withFilesOf,
} from "../../protocol/mod.ts";
import { type AppRecord, isDeployed } from "../../records.ts";
import {
  capacityOf,
  compareWithSiblings,
  relatedRecords,
  withoutOldReleases,
} from "../checks/mod.ts";
import { serveDrain } from "./drains.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { ReleaseChecks } from "./release_checks.ts";
import { PurgeRequests } from "./purge.ts";
import { RedirectRequests } from "./redirects.ts";
import { Resumption } from "./resume.ts";
import { lostSecretNotes } from "../secret_versions.ts";
import { checkIdle, newRecord } from "../starts.ts";
import { appView, heldView, listedView, pausedView, variablesView } from "../status/mod.ts";
import { convertNext, VolumeRequests, VolumeRestores } from "../volumes/mod.ts";
import { projectView } from "./projects.ts";
import type { Operator } from "./operator.ts";
import { findDeployed, type Records } from "./find_app.ts";
import { planDeploy } from "./deploy_plan.ts";
import { RolloutRequests } from "./rollout_requests.ts";

/** Serves one request of an operator, on the master. */
export class OperatorRequest {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #operator: Operator;
  readonly #checks: ReleaseChecks;
  readonly #rollouts: RolloutRequests;

  /** Prepares the checks for a request of `operator`. */
  constructor(dependencies: MasterDependencies, driver: Driver, operator: Operator) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#operator = operator;
    this.#checks = new ReleaseChecks(dependencies, driver, operator);
    this.#rollouts = new RolloutRequests(dependencies, driver, operator, this.#checks);
  }

  /** Serves a request, and starts over if a concurrent write changes an application's record. */
  async serve(request: AppRequest): Promise<AppReply> {
    // The safety checks of these requests depend on what the members report to be running.
    if (["move-volume", "adopt-volume", "convert-volumes"].includes(request.op)) {
      await this.#driver.awaitReports(this.#operator.signal);
    }
    while (true) {
      const apps = await this.#driver.read();
      try {
        return await this.#serve(request, apps);
      } catch (error) {
        const hasLost = error instanceof ClusterError && error.code === "COMPARE_FAILED";
        if (!hasLost || this.#operator.signal.aborted) throw error;
      }
    }
  }

  async #serve(request: AppRequest, apps: Records): Promise<AppReply> {
    const { roster } = this.#driver;
    const { hold, projects } = this.#dependencies;
    const assessment = this.#driver.assess();
    let certified: readonly CertificateView[] | undefined;
    const view = (
      record: AppRecord,
      volumes: readonly VolumeView[] = [],
      cron = this.#driver.cron.latest(record.name),
      related = [...apps.values()],
    ) => {
      const own = volumes.filter(({ app }) => app === record.name);
      certified ??= this.#dependencies.certificates()?.views();
      const certificates = certified?.filter(({ apps }) => apps.includes(record.name));
      const shown = appView(
        record,
        related,
        roster.hosts(),
        assessment.view(record),
        this.#operator.seesOutput,
        cron,
        own,
        certificates,
        [
          ...lostSecretNotes(this.#dependencies.secrets, record),
          ...this.#driver.copies.notes(record),
          ...this.#driver.queues.pausedNotes(record, hold),
        ],
      );
      if (hold.holds(`app:${record.name}`)) return heldView(shown);
      if (!record.pause || record.pause.keepsPrograms) return shown;
      return pausedView(shown, record.pause, projects().progressOf(record.project ?? ""));
    };
    const volumes = this.#volumes(apps);
    const volumesOf = async (app: string) => this.#volumes(await this.#driver.read()).list({ app });
    switch (request.op) {
      case "plan":
        return await planDeploy(this.#dependencies, this.#driver, this.#checks, {
          request,
          apps,
          isRestricted: this.#operator.isRestricted === true,
        });
      case "deploy":
        return await this.#rollouts.deploy(request, apps);
      case "rollback":
        return await this.#rollouts.rollback(request, apps);
      case "cancel":
        return view(await this.#rollouts.cancel(request, apps));
      case "maintenance":
        return view(await this.#setMaintenance(request, findDeployed(apps, request.app)));
      case "undeploy":
        return await this.#rollouts.undeploy(request, apps);
      case "leftovers":
        return await this.#purges(request.app).leftovers(apps, request.alongside);
      case "link-users":
        return await this.#purges(request.app).linkUsers(request, apps);
      case "purge":
        return await this.#purges(request.app).purge(request);
      case "prune": {
        const record = findDeployed(apps, request.app);
        checkIdle(record);
        const next = withoutOldReleases(record, request.keep);
        await this.#driver.write(record, next);
        return view(next);
      }
      case "approve": {
        const record = findDeployed(apps, request.app);
        const { nodes, revoke = false } = request;
        const next = revoke ? withoutApproved(record, nodes) : this.#checks.approve(record, nodes);
        await this.#driver.write(record, next);
        return view(next);
      }
      case "follow":
        return await this.#rollouts.follow(request);
      case "show": {
        const record = findDeployed(apps, request.app);
        const runs = await this.#driver.cron.read(record, this.#operator.seesOutput);
        return view(record, await volumes.views([record]), runs);
      }
      case "variables":
        return variablesView(findDeployed(apps, request.app));
      case "list": {
        const { after = "" } = request;
        const last = apps.get(after) ?? newRecord(after);
        const records = [...apps.values()].filter(isDeployed).sort(compareWithSiblings)
          .filter((each) => compareWithSiblings(last, each) < 0);
        const relatedTo = relatedRecords([...apps.values()]);
        const all = await volumes.views(records);
        const isolating = roster.hosts().filter(({ isolates }) => isolates).map(({ id }) => id);
        const drained = [...this.#dependencies.table.copy.drains.values()];
        const views = records.values().map((each) =>
          listedView(view(each, all, undefined, relatedTo(each)))
        );
        return {
          ...request.after === undefined ? { apps: [...views] } : pageOf(views),
          ...isolating[0] && { isolating },
          ...drained[0] && { drained },
          ...hold.isHeld && { isHeld: true },
        };
      }
      case "project": {
        const { secrets } = this.#dependencies;
        const { apps: most } = capacityOf(this.#dependencies);
        const view = await projectView(request.project, apps, secrets, roster.hosts(), most);
        // The member that relayed the request filters by its rights. Only a voting one is trusted
        // to.
        return withFilesOf(view, () => this.#operator.isViaVoter === true);
      }
      case "lock-project":
        throw new ClusterError("NOT_SUPPORTED", PROJECTS_NEED_COMMAND);
      case "plan-undo":
        return await this.#rollouts.planUndo(request, apps);
      case "plan-redirect":
        return await new RedirectRequests(this.#dependencies, this.#driver)
          .plan(request, this.#operator.signal);
      case "end-redirect":
        return await new RedirectRequests(this.#dependencies, this.#driver).end(request);
      case "resume": {
        if (request.app !== undefined) findDeployed(apps, request.app);
        const { principal, signal } = this.#operator;
        return await new Resumption(this.#dependencies, this.#driver, principal, signal).serve(
          request,
        );
      }
      case "drain":
      case "drain-status":
        return await serveDrain(this.#dependencies, this.#driver, request);
      case "volumes":
        return await volumes.list(request);
      case "move-volume":
        return { target: await volumes.move(request), ...await volumesOf(request.app) };
      case "adopt-volume":
        if (request.previous) {
          await new VolumeRestores(this.#dependencies, this.#driver).adoptPrevious(request);
          return await volumesOf(request.app);
        }
        if (request.copy !== undefined) {
          throw new ClusterError("BAD_REQUEST", '"copy" needs "previous"');
        }
        if (copiedVolume(volumes.recordOf(request.app))?.[0] === request.volume) {
          const positions = await new VolumeRestores(this.#dependencies, this.#driver).adoptCopy(
            request,
          );
          return { positions, ...await volumesOf(request.app) };
        }
        return { ...await volumes.adopt(request), ...await volumesOf(request.app) };
      case "convert-volumes": {
        const converting = await convertNext(this.#dependencies, this.#driver, apps, request);
        return { ...converting && { converting }, ...await volumesOf(request.app) };
      }
      case "delete-volume":
        if (request.previous || request.copy !== undefined) {
          await new VolumeRestores(this.#dependencies, this.#driver).deletePrevious(request);
          return await volumesOf(request.app);
        }
        await volumes.delete(request);
        return volumes.confirmDeleted(request, await volumesOf(request.app));
    }
  }

  #purges(app: string): PurgeRequests {
    return new PurgeRequests(this.#dependencies, this.#driver, app);
  }

  #volumes(apps: Records): VolumeRequests {
    return new VolumeRequests(this.#dependencies, this.#driver, apps);
  }

  async #setMaintenance(request: AppRequest<"maintenance">, record: AppRecord): Promise<AppRecord> {
    if (!request.off === Boolean(record.maintenance)) return record;
    const since = Math.floor(this.#dependencies.node.ports.clock.wallTime());
    const next = { ...record, maintenance: request.off ? null : { since } };
    await this.#driver.write(record, next);
    return next;
  }
}

/** Revokes approvals. It looks in the record, since the cluster may have forgotten a member. */
function withoutApproved(record: AppRecord, nodes: readonly string[]): AppRecord {
  const unknown = nodes.find((node) =>
    !record.approved.some(({ id, name }) => node === id || node === name)
  );
  if (unknown !== undefined) {
    throw new ClusterError("UNKNOWN_MEMBER", `${unknown} is not approved for ${record.name}`);
  }
  const isKept = ({ id, name }: AppRecord["approved"][number]) =>
    !nodes.includes(id) && !nodes.includes(name);
  return { ...record, approved: record.approved.filter(isKept) };
}
