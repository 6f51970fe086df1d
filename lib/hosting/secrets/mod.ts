/**
 * Write-only secrets of deployed applications. Only secured nodes load this.
 *
 *     admin ─ set ─► any voter ─► the master encrypts ─► the table: ciphertext, on every replica
 *     member ─ values ─► a holder of the key ─ `SecretUsers.mayHave`? ─► decrypts ─► a program
 *
 * The key is a seal key (`VoterKeys` in `security`): members that may vote keep it in their data
 * directories, outside the replicated state. A new key and all rows under it are committed in one
 * command, so a crash at any point leaves a table that a majority can decrypt.
 *
 * | owns                                       | file                |
 * |--------------------------------------------|---------------------|
 * | the interface to deploys                   | `app_secrets.ts`    |
 * | the part: services, and handing out values | `secrets.ts`        |
 * | the master's writes, and key rotation      | `secrets_writer.ts` |
 * | values that wait for a project's deploy    | `staging.ts`        |
 * | the replicated table                       | `secrets_table.ts`  |
 * | the services and their operations          | `requests.ts`       |
 * | warnings about a secret of `basicAuth`     | `login_warnings.ts` |
 * | limits                                     | `limits.ts`         |
 *
 * @module
 */
export type * from "./app_secrets.ts";
export { SECRET_BYTES, SECRET_REQUEST_MS } from "./limits.ts";
export {
  checkSecretName,
  SECRETS_SERVICE,
  type SecretsGrowth,
  type SecretsReply,
  type SecretsRequest,
  type SecretsSet,
  type SecretsStaged,
  type SecretView,
} from "./requests.ts";
export * from "./secrets.ts";
export {
  ALERTS_OWNER,
  CLUSTER_OWNER,
  type ExportedSecret,
  SECRETS_TABLE,
} from "./secrets_table.ts";
