import type { HttpOptions } from "../../web/mod.ts";
import { PHASE_MAX_MS } from "../limits.ts";
import { FieldReader, type PlaceOf, within } from "./field_reader.ts";

const FIELDS: readonly (keyof HttpOptions)[] = [
  ...["port", "bind", "hosts", "health", "tls", "trustedProxies", "accessLog"] as const,
  ...["responseTimeoutMs", "shutdownDelayMs"] as const,
];

const HOST_NAME = /^(?=.{1,253}$)[a-z\d_-]+(?:\.[a-z\d_-]+)*$/i;
const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;

/**
 * Validates a program's `http` options.
 *
 * @param placeOf names the fields of the `http` object.
 * @throws {TypeError} naming the field, its value and the rule that it breaks.
 */
export function readHttp(given: unknown, placeOf: PlaceOf = within("http")): HttpOptions {
  const fields = new FieldReader(placeOf, given, FIELDS);
  if (fields.value("port") === undefined) {
    throw fields.wrong("port", "expected the port that the proxy listens on");
  }
  fields.integer("port", 0, 65_535, "the port that the proxy listens on", 0);
  const bind = fields.text("bind", "an IP address or a host name");
  if (bind !== undefined && !isHost(bind)) {
    throw fields.wrong("bind", 'expected an IP address or a host name, like "0.0.0.0"');
  }
  const hosts = fields.texts("hosts", "host names");
  if (hosts?.length === 0 || hosts?.every((host) => isHost(host.replace(/^\*\./, ""))) === false) {
    const examples = '["example.com", "*.example.com"]';
    throw fields.wrong("hosts", `expected host names without a scheme or port, like ${examples}`);
  }
  const health = fields.text("health", 'a path, like "/up"');
  if (health !== undefined && !/^\/[!-~]*$/.test(health)) {
    throw fields.wrong("health", 'expected a URL-encoded path, like "/up"');
  }
  if (fields.value("tls") !== undefined) {
    const tls = new FieldReader(within(placeOf("tls")), fields.value("tls"), ["cert", "key"]);
    for (const field of ["cert", "key"]) {
      const what = "the path of a PEM file";
      if (tls.text(field, what) === undefined) throw tls.wrong(field, `expected ${what}`);
    }
  }
  const ranges = 'IP addresses or CIDR ranges, like "10.0.0.0/8"';
  if (fields.texts("trustedProxies", ranges)?.every(isAddressRange) === false) {
    throw fields.wrong("trustedProxies", `expected an array of ${ranges}`);
  }
  fields.truth("accessLog");
  fields.integer("responseTimeoutMs", 1, PHASE_MAX_MS, "in milliseconds", 0);
  fields.integer("shutdownDelayMs", 0, PHASE_MAX_MS, "in milliseconds", 0);
  return structuredClone(given) as HttpOptions;
}

function isHost(text: string): boolean {
  return /^[\d.]+$/.test(text) ? IPV4.test(text) : HOST_NAME.test(text) || isIpv6(text);
}

function isIpv6(text: string): boolean {
  return /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]/`);
}

function isAddressRange(text: string): boolean {
  const [, address = "", bits = "0"] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  return IPV4.test(address) ? Number(bits) <= 32 : isIpv6(address) && Number(bits) <= 128;
}
