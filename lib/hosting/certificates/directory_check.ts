import { type Clock, ClusterError, isJsonObject } from "../../base/core/mod.ts";
import { AcmeTransport, CaError } from "./acme_transport.ts";
import { DIRECTORY_CHECK_MS } from "./limits.ts";
import type { Order } from "./types.ts";

/** Matches a failed verification of the server's TLS certificate. Deno has no code for that. */
const UNTRUSTED = /invalid peer certificate.*/;

/**
 * Fetches a certificate authority's ACME directory (RFC 8555, 7.1.1), so that `muster certs setup`
 * can reject a wrong URL before it stores the settings.
 *
 * @returns a warning if the CA is unavailable, since the outage may be temporary.
 * @throws {ClusterError} `BAD_REQUEST` if no certificate could be ordered with these settings.
 */
export async function checkDirectory(
  clock: Clock,
  settings: Pick<Order, "directory" | "directoryCa" | "signal">,
): Promise<string | undefined> {
  const { directory } = settings;
  const refusal = (why: string) =>
    new ClusterError("BAD_REQUEST", `Nothing has changed: ${directory} ${why}`);
  using transport = new AcmeTransport(clock, settings);
  try {
    const { data } = await transport.request(directory, "GET", undefined, DIRECTORY_CHECK_MS);
    if (isJsonObject(data) && typeof data["newOrder"] === "string") return undefined;
  } catch (error) {
    if (!(error instanceof CaError)) throw error;
    const [untrusted] = UNTRUSTED.exec(error.message) ?? [];
    if (untrusted !== undefined) {
      throw refusal(`is not trusted (${untrusted}); for a private CA, pass --directory-ca FILE`);
    }
    if (error.isLimit || (error.isTransient && error.status !== 404)) {
      return `${error.message}. The settings are stored unverified: check muster certs later`;
    }
    throw refusal(`is not an ACME directory (it answered ${error.status}); check --directory`);
  }
  throw refusal("is not an ACME directory; check --directory");
}
