import { type Clock, ClusterError, retry } from "../../base/core/mod.ts";
import type { VoterKeys } from "../../cluster/security/mod.ts";
import type { AgreedTable } from "../../cluster/state/mod.ts";
import {
  type Account,
  type CertificatesWrite,
  type CertificateTable,
  type Change,
  type HostRow,
  patchBetween,
  type StoredCertificate,
} from "./certificate_table.ts";
import {
  CERTIFICATE_BATCH,
  CERTS_CHECK_MS,
  CERTS_REQUEST_MS,
  CERTS_RETIRED_KEYS,
} from "./limits.ts";
import { afterSetup } from "./schedule.ts";
import type { CaSettings } from "./types.ts";
import { CERTIFICATE_OBSTACLES, type CertificateObstacle } from "./obstacles.ts";

/** What the account's key is bound to. No host name has a space. */
export const ACCOUNT_CONTEXT = "ACME account";

/** Only suggested: no default may contact a real CA. */
export const LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory";

type Table = Pick<AgreedTable<CertificateTable, CertificatesWrite>, "copy" | "read" | "propose">;

/** @internal The account and the certificates with their private keys, for a backup. */
export interface ExportedCertificates {
  /** The CA. */
  readonly settings: CaSettings;
  /** Absent until the first order. */
  readonly accountKey?: string | undefined;
  /** Without unfinished orders. */
  readonly certificates: (Omit<StoredCertificate, "sealed"> & { host: string; key: string })[];
}

/** The table, with the encryption of its private keys. Only the master writes. */
export class CertificateStore {
  /** How many names the table may have. */
  readonly capacity: () => number;
  readonly #clock: Clock;
  readonly #table: Table;
  readonly #keys: VoterKeys;
  /** A key that was offered but not proposed. Offering it again leaves no pile of unused keys. */
  #offered: Account["key"] | undefined;

  constructor(clock: Clock, table: Table, keys: VoterKeys, capacity: () => number) {
    this.capacity = capacity;
    this.#clock = clock;
    this.#table = table;
    this.#keys = keys;
  }

  get copy(): CertificateTable {
    return this.#table.copy;
  }

  /** Why no certificate can be stored now. */
  get obstacle(): CertificateObstacle | undefined {
    const { account } = this.copy;
    if (account === undefined) return "no-ca";
    if (this.#keys.isCompromised) return "compromised";
    return this.#keys.has(account.key) ? undefined : "no-key";
  }

  seal(text: string, context: string): string {
    return this.#keys.encrypt((this.copy.account as Account).key, text, context);
  }

  /** `undefined` if there is nothing to decrypt, or it was modified. */
  open(sealed: string | undefined, context: string): string | undefined {
    return sealed && this.#keys.decrypt((this.copy.account as Account).key, sealed, context);
  }

  /** Commits what `decide` makes of the current table, and returns it. Retries after a conflict. */
  change<Made extends Change | undefined>(
    decide: (table: CertificateTable) => Made,
  ): Promise<Made> {
    return retry(this.#clock, async () => {
      const table = await this.#table.read();
      const change = decide(table);
      if (change === undefined) return change;
      const { put = [], ...rest }: Change = change;
      const patchOf = (row: HostRow) =>
        [row.host, patchBetween(table.rows.get(row.host), row)] as const;
      const rows = put.length > CERTIFICATE_BATCH ? { patches: put.map(patchOf) } : { put };
      const base = table.revision;
      await this.#table.propose({ type: "certificates-write", base, ...rest, ...rows });
      return change;
    }, {
      pauseMs: CERTS_CHECK_MS,
      giveUpAt: this.#clock.now() + CERTS_REQUEST_MS,
      shouldRetry: (error) => ClusterError.from(error).code === "COMPARE_FAILED",
    });
  }

  /** Keeps the CA unless another is named. `isReset` discards the account and all certificates. */
  async setup(
    { email, directory, directoryCa }: Pick<CaSettings, "email"> & Partial<CaSettings>,
    isReset: boolean,
  ): Promise<void> {
    const isFirst = (await this.#table.read()).account === undefined;
    if (isFirst && directory === undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        `The first certs setup needs --directory URL. For Let's Encrypt, that is ${LETS_ENCRYPT}`,
      );
    }
    const key = isFirst || isReset ? await this.#newKey() : undefined;
    await this.change(({ account, rows }): Change => {
      const settings: CaSettings = directory === undefined
        ? { ...(account as Account).settings, email }
        : { email, directory, ...directoryCa && { directoryCa } };
      if (key !== undefined) {
        return { account: { settings, ...replacing(account, key) }, drop: [...rows.keys()] };
      }
      const isSameCa = account?.settings.directory === settings.directory;
      const put = [...rows.values()].map((row) => afterSetup(row, isSameCa));
      return { account: { ...account as Account, settings }, put };
    });
  }

  /** Decrypts everything; `null` if no CA is set up. */
  async export(): Promise<ExportedCertificates | null> {
    const { account, rows } = await this.#table.read();
    if (account === undefined) return null;
    if (this.obstacle) throw new ClusterError("UNAVAILABLE", CERTIFICATE_OBSTACLES[this.obstacle]);
    const certificates = [...rows.values()].flatMap(({ host, certificate }) => {
      if (certificate === undefined) return [];
      const { sealed, ...fields } = certificate;
      const key = this.open(sealed, host);
      return key === undefined ? [] : { ...fields, host, key };
    });
    const accountKey = this.open(account.sealed, ACCOUNT_CONTEXT);
    return { settings: account.settings, accountKey, certificates };
  }

  /**
   * Stores another cluster's account and certificates, unless a CA is set up here.
   *
   * @returns how many certificates exceed the capacity, and so are left out.
   */
  async import({ settings, accountKey, certificates }: ExportedCertificates): Promise<number> {
    if ((await this.#table.read()).account !== undefined) return 0;
    const key = await this.#newKey();
    const capacity = this.capacity();
    // Only names in use are renewed, so theirs expire last.
    const kept = certificates.toSorted((a, b) => b.notAfter - a.notAfter).slice(0, capacity);
    const rows = kept.map(({ host, key: own, ...fields }): HostRow => ({
      host,
      attempts: 0,
      certificate: { ...fields, sealed: this.#keys.encrypt(key, own, host) },
    }));
    const sealed = accountKey && this.#keys.encrypt(key, accountKey, ACCOUNT_CONTEXT);
    const account = { settings, key, retired: [], ...sealed && { sealed } };
    // The account comes with the last batch, so that an import that is interrupted begins again.
    do {
      const put = rows.splice(0, CERTIFICATE_BATCH);
      const change = { put, ...rows.length === 0 && { account } };
      await this.change((table) => table.account === undefined ? change : undefined);
    } while (rows.length > 0);
    return Math.max(0, certificates.length - capacity);
  }

  /** Re-encrypts after a rotation of the cluster's CA. After a theft, all keys are replaced. */
  async rotate(): Promise<void> {
    if (this.copy.account?.key.authority === this.#keys.authority?.pin) return;
    const key = await this.#newKey();
    const isExposed = this.#keys.authority?.isBreak === true;
    const reseal = (sealed: string | undefined, context: string) => {
      const text = this.open(sealed, context);
      return text && this.#keys.encrypt(key, text, context);
    };
    await this.change(({ account, rows }) => {
      if (account === undefined || account.key.authority === key.authority) return undefined;
      const put = [...rows.values()].map(({ certificate, order, ...rest }): HostRow => {
        const orderKey = isExposed ? undefined : reseal(order?.sealed, rest.host);
        const row = order && orderKey ? { ...rest, order: { ...order, sealed: orderKey } } : rest;
        const sealed = reseal(certificate?.sealed, row.host);
        if (certificate === undefined || sealed === undefined) return row;
        return {
          ...row,
          certificate: { ...certificate, sealed, ...isExposed && { isStale: true } },
        };
      });
      const sealed = isExposed ? undefined : reseal(account.sealed, ACCOUNT_CONTEXT);
      return {
        account: {
          settings: account.settings,
          ...replacing(account, key),
          ...sealed && { sealed },
        },
        put,
      };
    });
  }

  async #newKey(): Promise<Account["key"]> {
    await this.#keys.refresh();
    const authority = this.#keys.authority?.pin;
    // A key that is shared while a compromised CA is trusted could reach an impostor.
    if (authority === undefined || this.#keys.isCompromised) {
      throw new ClusterError("NOT_READY", "Try again when muster ca shows one CA");
    }
    const key = this.#offered?.authority === authority
      ? this.#offered
      : { ...this.#keys.create("certificates"), authority };
    this.#offered = key;
    await this.#keys.store(key);
    this.#offered = undefined;
    return key;
  }
}

function replacing(
  account: Account | undefined,
  key: Account["key"],
): Pick<Account, "key" | "retired"> {
  const before = account === undefined ? [] : [account.key.seal, ...account.retired];
  // Concurrent requests may bring the same key, which must not retire itself.
  return { key, retired: before.filter((seal) => seal !== key.seal).slice(0, CERTS_RETIRED_KEYS) };
}
