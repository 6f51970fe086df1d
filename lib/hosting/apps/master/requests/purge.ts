/**
 * The master's side of `muster undeploy --purge`: lists and deletes the volumes, secrets and
 * certificates that stay after an undeploy. In a request, `alongside` names the applications that
 * are purged together with this one, whose use of its data therefore does not count.
 */
import { ClusterError, sleep } from "../../../../base/core/mod.ts";
import { copiedVolume } from "../../copies/mod.ts";
import { DEPLOY_CALL_MS, DEPLOY_RETRY_MS } from "../../limits.ts";
import type { AppRequest, Leftovers, LinkUsers } from "../../protocol/mod.ts";
import { type AppRecord, isDeployed, releaseOf } from "../../records.ts";
import { askMember } from "../../volumes/mod.ts";
import type { Driver, MasterDependencies } from "../driver.ts";
import { newRecord } from "../starts.ts";
import { checkQuiet, VolumeRequests } from "../volumes/mod.ts";
import { addressesOf, References } from "./references.ts";

type Records = ReadonlyMap<string, AppRecord>;
type Names = readonly string[];
type Certificates = Leftovers["certificates"];

/** Throws `ROLLOUT_CONFLICT` unless the latest rollout is the one that the operator has seen. */
export function checkLatestRollout(record: AppRecord, after: number): void {
  if (latestRollout(record) === after) return;
  const reason = `${record.name} has had another rollout meanwhile`;
  throw new ClusterError("ROLLOUT_CONFLICT", `${reason}: see muster releases ${record.name}`);
}

/** Serves the requests of `muster undeploy --purge` for one application. */
export class PurgeRequests {
  readonly #dependencies: MasterDependencies;
  readonly #driver: Driver;
  readonly #app: string;

  constructor(dependencies: MasterDependencies, driver: Driver, app: string) {
    this.#dependencies = dependencies;
    this.#driver = driver;
    this.#app = app;
  }

  async leftovers(apps: Records, alongside?: Names): Promise<Leftovers> {
    const { secrets } = this.#dependencies;
    const app = this.#app;
    const record = this.#recordIn(apps);
    const { volumes, silent } = await this.#volumesIn(apps).list({ app });
    await secrets?.refresh();
    const mayHaveCopies = record.volumes !== undefined || !apps.has(app) || volumes.length > 0;
    const namesWhere = (matches: (other: AppRecord) => boolean) =>
      [...apps.values()].filter(matches).map(({ name }) => name).sort();
    return {
      isDeployed: isDeployed(record),
      after: latestRollout(record),
      volumes,
      silent: mayHaveCopies ? silent : [],
      secrets: Object.entries(secrets?.latest(app) ?? {}).sort()
        .filter(([name, version]) => !secrets?.isDeletion(app, name, version))
        .map(([name, version]) => ({ name, version })),
      certificates: this.#certificatesIn(apps, alongside),
      users: await this.#referencesIn(apps, alongside).toData(),
      environments: namesWhere((other) =>
        releaseOf(other, other.live)?.application.environmentOf === app
      ),
      // The servers of `muster postgres`, which may hold the application's databases. An undeployed
      // server has no release by which to recognize it, but it still has this secret.
      servers: namesWhere((other) =>
        copiedVolume(other) !== undefined &&
        secrets?.latest(other.name)["POSTGRES_LINK_KEY"] !== undefined
      ),
    };
  }

  linkUsers(request: AppRequest<"link-users">, apps: Records): Promise<LinkUsers> {
    return this.#referencesIn(apps, request.alongside).toLink(request);
  }

  /**
   * Deletes what the request names. Secrets go last, since the data may be useless without them.
   */
  async purge(request: AppRequest<"purge">): Promise<Leftovers> {
    checkUndeployed(this.#recordIn(await this.#driver.read()), request.after);
    await this.#awaitStandby();
    for (const volume of request.volumes) await this.#deleteVolume(volume, request);
    const certificates = await this.#driver.inTurn(async (apps) => {
      await this.#deleteCredentials(request, apps);
      const kept = this.#certificatesIn(apps);
      await this.#finishRecord(apps.get(this.#app), kept);
      return kept;
    });
    return { ...await this.leftovers(await this.#driver.read()), certificates };
  }

  /**
   * Waits until the member with the application's standby (a second copy of its volumes) has
   * set those files aside as a previous copy, which it does soon after an undeploy. Until then, the
   * list of the members' volumes does not show them, so the purge would miss them.
   */
  async #awaitStandby(): Promise<void> {
    const { rpc, node: { ports: { clock } } } = this.#dependencies;
    const request = { op: "has-rounds", app: this.#app } as const;
    const giveUpAt = clock.now() + DEPLOY_CALL_MS;
    const present = this.#driver.roster.hosts().filter(({ isPresent }) => isPresent);
    await Promise.all(present.map(async ({ id, name }) => {
      // A failed request ends the wait. The purge's reply lists such a member under `silent`.
      while (await askMember(rpc.client, id, request).catch(() => false)) {
        if (clock.now() >= giveUpAt) {
          const reason = `${name} has not released the standby's files yet`;
          throw new ClusterError("FAILED", `${reason}: see muster logs ${this.#app}`);
        }
        await sleep(clock, DEPLOY_RETRY_MS);
      }
    }));
  }

  /**
   * Deletes a volume. That is too slow to run under the driver's lock, so it relies on a
   * compare-and-swap of the record.
   */
  async #deleteVolume(volume: string, request: AppRequest<"purge">): Promise<void> {
    const app = this.#app;
    const apps = new Map(await this.#driver.read());
    checkUndeployed(this.#recordIn(apps), request.after);
    const users = await this.#referencesIn(apps, undeployedAlongside(request, apps)).toData();
    if (users.length > 0) {
      throw new ClusterError("BAD_REQUEST", `${app}/${volume} is used by ${users.join(", ")}`);
    }
    await this.#volumesIn(apps).delete({ op: "delete-volume", app, volume }).catch((error) => {
      // An earlier attempt of this request may have deleted it.
      if (ClusterError.from(error).code !== "APP_NOT_FOUND") throw error;
    });
  }

  /** Runs under the driver's lock, so that no rollout can begin to use what it deletes. */
  async #deleteCredentials(request: AppRequest<"purge">, apps: Records): Promise<void> {
    const { secrets, certificates } = this.#dependencies;
    checkUndeployed(this.#recordIn(apps), request.after);
    const hosts = unsharedHosts(this.#certificatesIn(apps, undeployedAlongside(request, apps)));
    await certificates()?.delete(hosts.filter((host) => request.hosts.includes(host)));
    await secrets?.purge(this.#app, request.secrets);
  }

  /**
   * Removes the host names of shared certificates from the record, since those now belong only to
   * the other applications. Changing the record also forces a concurrent deploy to plan again, in
   * case it has already looked up the deleted secrets.
   */
  async #finishRecord(record: AppRecord | undefined, kept: Certificates): Promise<void> {
    if (record === undefined) return;
    await this.#driver.write(record, {
      ...record,
      formerAddresses: { ...addressesOf(record), hosts: unsharedHosts(kept) },
      ...record.lostSecrets && { lostSecrets: [] },
    });
  }

  #certificatesIn(apps: Records, alongside?: Names): Certificates {
    const references = this.#referencesIn(apps, alongside);
    return addressesOf(this.#recordIn(apps)).hosts
      .filter((host) => this.#dependencies.certificates()?.has(host))
      .map((host) => ({ host, users: references.toHost(host) }));
  }

  #recordIn(apps: Records): AppRecord {
    return apps.get(this.#app) ?? newRecord(this.#app);
  }

  #referencesIn(apps: Records, alongside?: Names): References {
    return new References(
      this.#recordIn(apps),
      apps.values(),
      this.#dependencies.secrets,
      alongside,
    );
  }

  #volumesIn(apps: Records): VolumeRequests {
    return new VolumeRequests(this.#dependencies, this.#driver, apps);
  }
}

/** The request's `alongside`, without the applications that have been deployed again since. */
function undeployedAlongside({ alongside = [] }: AppRequest<"purge">, apps: Records): Names {
  return alongside.filter((name) => !isDeployed(apps.get(name) ?? newRecord(name)));
}

function unsharedHosts(certificates: Certificates): string[] {
  return certificates.filter(({ users }) => users.length === 0).map(({ host }) => host);
}

function latestRollout({ rollouts }: AppRecord): number {
  return rollouts[0]?.number ?? 0;
}

function checkUndeployed(record: AppRecord, after: number): void {
  checkLatestRollout(record, after);
  checkQuiet(record);
  if (isDeployed(record)) throw new ClusterError("BAD_REQUEST", `Undeploy ${record.name} first`);
}
