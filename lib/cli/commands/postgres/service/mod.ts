/**
 * A server of `muster postgres` that stands in for the official PostgreSQL image of a Compose
 * service. Its side on the server is `lib/hosting/postgres/service`.
 *
 * | owns                                          | file         |
 * |-----------------------------------------------|--------------|
 * | the description of a service, and refusals    | `model.ts`   |
 * | reading the image's variables and command     | `image.ts`   |
 * | whether the hosts have the packages           | `hosts.ts`   |
 * | checking init scripts before a server exists  | `scripts.ts` |
 * | checking and uploading the server             | `steps.ts`   |
 *
 * @module
 */
export { isSafePatroni, OLDEST_PATRONI } from "./hosts.ts";
export { type ImageSettings, readService } from "./image.ts";
export { describeRefusal, type PostgresService, type ServiceRefusal } from "./model.ts";
export { checkService, type ServiceCheck, type UploadedServer, uploadServer } from "./steps.ts";
