/**
 * Certificates for `"tls": "auto"`, by ACME (RFC 8555). Only secured nodes load this.
 *
 *     master ─ records the attempt ─► the CA ─ HTTP-01 ─► port 80 of any member
 *            ─ stores the result ─► the table ─► a holder of its key ─► a member's proxy
 *
 * An attempt is committed before the CA hears of it, and its order's URL and key before the CA may
 * issue. So any later attempt, also by another master, resumes that order. A deposed master's
 * result is refused once another attempt has begun.
 *
 * | owns                                         | file                   |
 * |----------------------------------------------|------------------------|
 * | the interfaces to deploys and to a CA        | `types.ts`             |
 * | the part: services, and calls to members     | `certificates.ts`      |
 * | when to order, back off and forget (pure)    | `schedule.ts`          |
 * | the master's orders                          | `orders.ts`            |
 * | what prevents all orders                     | `obstacles.ts`         |
 * | Let's Encrypt's limit for a domain           | `weekly_limit.ts`      |
 * | the master's writes, and key rotation        | `certificate_store.ts` |
 * | the replicated table                         | `certificate_table.ts` |
 * | a member's routes and their certificates     | `local_routes.ts`      |
 * | one order, with the ACME library             | `acme_order.ts`        |
 * | checking the CA for `certs setup`            | `directory_check.ts`   |
 * | when the CA suggests renewing (RFC 9773)     | `renewal_info.ts`      |
 * | bounded requests to the CA                   | `acme_transport.ts`    |
 * | the services and their operations            | `requests.ts`          |
 * | limits                                       | `limits.ts`            |
 *
 * @module
 */
export type { ExportedCertificates } from "./certificate_store.ts";
export { CERTIFICATE_TABLE } from "./certificate_table.ts";
export * from "./certificates.ts";
export { CERTS_REQUEST_MS } from "./limits.ts";
export { CERTIFICATE_OBSTACLES, type CertificateObstacle } from "./obstacles.ts";
export { CERTS_SERVICE, type CertsRequest } from "./requests.ts";
export type {
  AppCertificates,
  CertificatesView,
  CertificateUsers,
  CertificateView,
} from "./types.ts";
