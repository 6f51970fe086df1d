/** ACME Renewal Information (RFC 9773). Its requests are not signed, so they need no account. */
import { Buffer } from "node:buffer";
import { createHash, X509Certificate } from "node:crypto";
import * as asn1 from "npm:asn1js@4.1.0";
import { type Clock, isJsonObject, readPem } from "../../base/core/mod.ts";
import { AcmeTransport } from "./acme_transport.ts";
import type { RenewalInfo, RenewalQuery } from "./types.ts";

const AUTHORITY_KEY_IDENTIFIER = "2.5.29.35";
const CONTEXT_SPECIFIC = 3;

/** Asks when to renew a certificate. Throws if the CA offers that, but gives no valid answer. */
export async function askRenewal(clock: Clock, query: RenewalQuery): Promise<RenewalInfo> {
  using transport = new AcmeTransport(clock, query);
  const read = async (url: string, field: string) => {
    const { data } = await transport.request(url, "GET");
    return isJsonObject(data) ? data[field] : undefined;
  };
  const id = certificateId(query.chain);
  const base = await read(query.directory, "renewalInfo");
  if (id === undefined || typeof base !== "string") return { retryAfterMs: 0 };
  const window = await read(`${base.replace(/\/$/, "")}/${id}`, "suggestedWindow");
  const timeOf = (field: string) => isJsonObject(window) ? Date.parse(String(window[field])) : NaN;
  const start = timeOf("start");
  const end = timeOf("end");
  if (!(start < end)) throw new Error("The CA suggested no valid renewal window");
  // Uniform over all certificates, but the same for every check and every master.
  const fraction = createHash("sha256").update(id).digest().readUInt32BE() / 2 ** 32;
  const renewAt = Math.floor(start + (end - start) * fraction);
  return { renewAt, retryAfterMs: transport.retryAfterMs };
}

/** The identifier of section 4.1 for a chain's leaf; none without an authority key identifier. */
export function certificateId(chain: string): string | undefined {
  const { raw } = new X509Certificate(readPem(chain).certificates[0] as string);
  const [content] = childrenOf(asn1.fromBER(raw).result);
  const serial = childrenOf(content).find((field) => field instanceof asn1.Integer);
  const [extensions] = childrenOf(tagged(content, 3));
  const value = childrenOf(extensions).map(childrenOf).find(([id]) =>
    id instanceof asn1.ObjectIdentifier && id.getValue() === AUTHORITY_KEY_IDENTIFIER
  )?.at(-1);
  if (serial === undefined || !(value instanceof asn1.OctetString)) return undefined;
  const keyId = tagged(asn1.fromBER(value.getValue()).result, 0);
  if (!(keyId instanceof asn1.Primitive)) return undefined;
  return [keyId, serial]
    .map(({ valueBlock }) => Buffer.from(valueBlock.valueHexView).toString("base64url")).join(".");
}

function childrenOf(value: asn1.AsnType | undefined): asn1.AsnType[] {
  return value instanceof asn1.Constructed ? value.valueBlock.value : [];
}

function tagged(parent: asn1.AsnType | undefined, tag: number): asn1.AsnType | undefined {
  return childrenOf(parent)
    .find(({ idBlock }) => idBlock.tagClass === CONTEXT_SPECIFIC && idBlock.tagNumber === tag);
}
