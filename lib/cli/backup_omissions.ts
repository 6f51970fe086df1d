import { isJsonObject, type Json, type JsonObject } from "../base/core/mod.ts";
import { secretLines } from "./output/secret_names.ts";
import { sanitize } from "./terminal/mod.ts";

/** What a backup refers to but does not contain, as its header and chunks show. */
export class BackupOmissions {
  readonly #isSecured: boolean;
  readonly #hasExternalQueues: boolean;
  readonly #secrets: Map<string, string[]>;
  readonly #apps: string[] = [];
  readonly #volumes: string[] = [];
  readonly #stores: string[];

  /** Starts with what the header says. */
  constructor({ secured, secrets, externalQueues, appStores }: JsonObject) {
    this.#stores = stringsIn(appStores);
    this.#isSecured = secured === true;
    this.#hasExternalQueues = externalQueues === true;
    const byApp = Object.entries(isJsonObject(secrets) ? secrets : {});
    this.#secrets = new Map(byApp.map(([app, names]) => [app, stringsIn(names)]));
  }

  /** Reads a chunk. Returns it as a restore stores it: applications remember their secrets. */
  take(chunk: Json): Json {
    if (!isJsonObject(chunk) || chunk["type"] !== "apps") return chunk;
    const { items } = chunk;
    if (!Array.isArray(items) || !items.every(isJsonObject)) return chunk;
    return { ...chunk, items: items.map((record) => this.#takeApp(record as JsonObject)) } as Json;
  }

  /** The fields for `--json`. */
  get fields(): JsonObject {
    return {
      ...this.#secrets.size > 0 && { secrets: Object.fromEntries(this.#secrets) },
      ...this.#apps[0] && { releasesLeftOut: this.#apps },
      ...this.#volumes[0] && { volumesLeftOut: this.#volumes },
      ...this.#stores[0] && { storesLeftOut: this.#stores },
      ...this.#hasExternalQueues && { queuesLeftOut: true },
    };
  }

  /** What `muster backup` says. */
  get backupLines(): string[] {
    return [
      ...secretLines(
        "it leaves out the values of these secrets, so keep them elsewhere:",
        this.fields["secrets"],
      ),
      ...listed("it leaves out the files of these volumes, so back them up too", this.#volumes),
      ...listed("it leaves out the releases' files and the logs of these applications", this.#apps),
      ...listed("it leaves out Patroni's keys of these applications", this.#stores),
      ...this.#hasExternalQueues
        ? ["it leaves out the queues and schedules in PostgreSQL, so back that up too"]
        : [],
      ...this.#isSecured
        ? ["it leaves out all tokens, the CA, and any HTTPS certificates with their ACME account"]
        : [],
    ];
  }

  /** What `muster restore` says, in the order in which to do it. */
  restoreLines(hasQueues: boolean): string[] {
    const queues = this.#hasExternalQueues
      ? "the queues and schedules in PostgreSQL are neither restored nor paused: add --queues"
      : hasQueues &&
        "queues and schedules are paused, because jobs that finished after the backup would " +
          "run again: check them, then use muster queue resume and muster schedule resume";
    return [
      ...this.#isSecured
        ? ['a backup has no tokens, so create new ones; for "tls": "auto", run muster certs setup']
        : [],
      ...secretLines(
        "a backup has no values of secrets, so set these again with muster secret:",
        this.fields["secrets"],
      ),
      ...listed(
        "a backup has no files of volumes, so keep or put back each member's volumes directory, " +
          "then use muster volume adopt",
        this.#volumes,
      ),
      ...listed(
        "a backup has no Patroni keys, so adopt or start the most recent copy of these first",
        this.#stores,
      ),
      ...listed(
        "a backup has no files of releases, so add --deploys and deploy these again",
        this.#apps,
      ),
      ...queues ? [queues] : [],
    ];
  }

  #takeApp(record: JsonObject): JsonObject {
    const { name, live, volumes, lostSecrets: earlier } = record;
    const app = String(name);
    if (live) this.#apps.push(app);
    this.#volumes.push(...Object.keys(volumes ?? {}).map((volume) => `${app}/${volume}`));
    const lostSecrets = [...new Set([...this.#secrets.get(app) ?? [], ...stringsIn(earlier)])];
    if (lostSecrets.length > 0) this.#secrets.set(app, lostSecrets.sort());
    // The new cluster reuses the numbers of versions, which must not count as failed there.
    return { ...record, failedSecrets: {}, ...lostSecrets[0] && { lostSecrets } };
  }
}

function stringsIn(value: unknown): string[] {
  return Array.isArray(value) ? value.map(String) : [];
}

function listed(heading: string, names: readonly string[]): string[] {
  return names.length === 0 ? [] : [sanitize(`${heading}: ${names.join(", ")}`)];
}
