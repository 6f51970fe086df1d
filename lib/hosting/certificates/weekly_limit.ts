/** Predicts whether new host names exceed what Let's Encrypt issues for one domain in a week. */
import type { Millis } from "../../base/core/mod.ts";
import type { CertificateTable } from "./certificate_table.ts";
import { LETS_ENCRYPT } from "./certificate_store.ts";
import { WEEK_MS, WEEKLY_CERTIFICATES } from "./limits.ts";

/** The last two labels, or three below a suffix like `co.uk`: nearly the Public Suffix List. */
const REGISTERED_DOMAIN = /[^.]+\.(?:(?:ac|com?|edu|gov?|net?|org?)\.[a-z]{2}|[^.]+)$/;

/**
 * A warning for each domain in which some of `hosts` would have to wait for a certificate.
 *
 * @param others the names that other applications serve, or get in the same deploy.
 */
export function weeklyLimitWarnings(
  { account, rows }: Pick<CertificateTable, "account" | "rows">,
  hosts: readonly string[],
  others: readonly string[],
  now: Millis,
): string[] {
  if (URL.parse(account?.settings.directory ?? "")?.href !== LETS_ENCRYPT) return [];
  const issuedAtOf = (host: string) => {
    const { isStale, issuedAt } = rows.get(host)?.certificate ?? {};
    return isStale ? undefined : issuedAt;
  };
  const isMissing = (host: string) => issuedAtOf(host) === undefined;
  const recent = [...rows.keys()].filter((host) => (issuedAtOf(host) ?? -Infinity) > now - WEEK_MS);
  const counted = new Set([...recent, ...[...hosts, ...others].filter(isMissing)]);
  const ownDomains = new Set(hosts.filter(isMissing).map(registeredDomainOf));
  return [...Map.groupBy(counted, registeredDomainOf)]
    .filter(([domain, { length }]) => ownDomains.has(domain) && length > WEEKLY_CERTIFICATES)
    .map(([domain, { length }]) =>
      `Let's Encrypt issues ${WEEKLY_CERTIFICATES} certificates a week for ${domain}, and this ` +
      `deploy makes it ${length}: some names may lack HTTPS for hours or days. Add them over ` +
      "several weeks, or use a wildcard certificate from secrets"
    );
}

function registeredDomainOf(host: string): string {
  return REGISTERED_DOMAIN.exec(host)?.[0] ?? host;
}
