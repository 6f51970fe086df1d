/** The rules for `allowFrom`, `forwardAuth` and `proxyProtocol` that JSON Schema cannot express. */
import type { Mistake } from "../../../base/core/mod.ts";
import type { HttpOptions } from "../../web/mod.ts";
import type { ProgramPlan } from "../program_options.ts";
import type { PlaceOf } from "./field_reader.ts";
import { isHost } from "./values.ts";

/** Headers that a login service may not set: they frame or route a request, or name its client. */
const RESERVED_HEADER =
  /^(?:host|connection|keep-alive|te|trailer|transfer-encoding|upgrade|expect|content-length|proxy-.*|x-forwarded-(?:for|host|port|proto))$/i;

/** Hints for an invalid address range, often written as for another proxy or a firewall. */
export const RANGE_MISTAKES: readonly Mistake[] = [
  { pattern: /\$/, advice: "variables are not expanded" },
  { pattern: /\w[\s,]+[\w:]/, advice: "give each range as its own string in an array" },
  { pattern: /^\s|\s$/, advice: "leave out the spaces" },
  {
    pattern: /\*|^[\d.]+-\d|\/\d+\./,
    advice: 'write a range with a prefix length, like "10.0.0.0/8"',
  },
  { pattern: /^\[|^[\d.]+:\d+$/, advice: "leave out ports and brackets" },
  { pattern: /^!/, advice: "there are no exceptions; list what is included" },
  { pattern: /^[^:]*[a-z][^:]*$/i, advice: "names are not resolved" },
];

/** Hints for an invalid login service URL, often written as in a Caddyfile or in `env`. */
export const LOGIN_URL_MISTAKES: readonly Mistake[] = [
  { pattern: /^(?!https?:\/\/)/, advice: "start it with http:// or https://" },
  { pattern: /\$MUSTER_TCP|\$\{MUSTER_TCP/, advice: "write 127.0.0.1 for a private port" },
  { pattern: /\$/, advice: "variables are not expanded" },
];

/** Why the proxy could not ask a login service at this URL. */
export function loginUrlFault(text: string): string | undefined {
  const url = URL.parse(text);
  const hasHost = url !== null && isHost(url.hostname.replace(/^\[|\]$|\.$/g, ""));
  if (!hasHost || url.port === "0") return "expected a URL with a valid host and port";
  if (url.username + url.password !== "") return "it must not contain a user name or a password";
  if (text.includes("#")) return "it must not contain a #";
  return /\$[{A-Z]/.test(text) ? "it is sent as it is written" : undefined;
}

/** Why a login service may not set one of these headers. */
export function copiedHeaderFault(names: readonly string[]): string | undefined {
  const name = names.find((each) => RESERVED_HEADER.test(each.replaceAll("_", "-")));
  return name && `only the proxy sets ${name}`;
}

/** Throws a `TypeError` if these fields contradict the other fields of their `http`. */
export function checkAdmission(http: HttpOptions, placeOf: PlaceOf): void {
  const { basicAuth, forwardAuth, proxyProtocol, trustedProxies = [] } = http;
  if (proxyProtocol && trustedProxies.length === 0) {
    const advice = 'list the addresses of your load balancers there, like ["10.0.0.4"]';
    throw new TypeError(`${placeOf("http.proxyProtocol")} needs "trustedProxies": ${advice}`);
  }
  if (basicAuth && forwardAuth?.copyHeaders?.some((name) => /^authorization$/i.test(name))) {
    const place = placeOf("http.forwardAuth.copyHeaders");
    throw new TypeError(`${place} has Authorization, which "basicAuth" uses: remove one of them`);
  }
}

/** Whether two programs have the same port, and only one of them has `proxyProtocol`. */
export function disagreeOnProxyProtocol(one?: HttpOptions, other?: HttpOptions): boolean {
  if (one === undefined || one.port === 0 || one.port !== other?.port) return false;
  return Boolean(one.proxyProtocol) !== Boolean(other.proxyProtocol);
}

/** Throws a `TypeError` unless all programs on a port agree on `proxyProtocol`. */
export function checkProxyProtocol(programs: readonly ProgramPlan[]): void {
  for (const { name, http } of programs.filter((each) => each.http?.proxyProtocol)) {
    const other = programs.find((each) => disagreeOnProxyProtocol(http, each.http));
    if (other === undefined) continue;
    throw new TypeError(
      `programs.${name}.http.proxyProtocol applies to all of port ${http?.port}, which ` +
        `${other.name} has too: set it in both programs, or give them different ports`,
    );
  }
}

/** The same site for development and tests, which have no login service or load balancer. */
export function withoutAdmission(http: HttpOptions): HttpOptions {
  const { allowFrom: _ranges, basicAuth: _secret, forwardAuth: _service, ...open } = http;
  const { proxyProtocol: _isBalanced, ...direct } = open;
  return direct;
}
