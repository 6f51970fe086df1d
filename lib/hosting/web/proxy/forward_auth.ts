/** The headers of `forwardAuth`: what a login service is told, and what is used of its answer. */
import type { ClientConnection } from "./client_connection.ts";
import { type RequestHead, requestHeaders, responseHeaders } from "./headers.ts";
import type { LoginAnswer, LoginService } from "./login_service.ts";
import type { ProxyRequest } from "./message_types.ts";
import type { WholeAnswer } from "./own_answers.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { queryStart } from "./request_path.ts";

/** Marks a *question* (our request to a login service), to detect loops of protected sites. */
export const QUESTION_HEADER = "x-muster-forward-auth";

/** Not passed on: they describe the unsent body, or would make the service answer 206 or 304. */
const ABOUT_CONTENT = /^(?:content-length|transfer-encoding|expect|range|if-.*)$/;
/** Not passed on: the service trusts these as set by the proxy, but visitors can forge them. */
const ABOUT_REQUEST = /^(?:host|forwarded|x-real-ip|x-(?:forwarded|original)-.*)$/;
/** A worker may prefer these to `Host`, although the service has approved only that host. */
const ABOUT_HOST = ["forwarded", "x-forwarded-host"];
/** The visitor's own values of these reach the service, even if they are in `copyHeaders`. */
const CREDENTIALS = ["authorization", "cookie"];
/** A `#`, or a segment `.` or `..` in any spelling. Browsers send neither. */
const AMBIGUOUS_SEGMENT = /#|(?:[/\\]|%2f|%5c)(?:\.|%2e){1,2}(?:$|[/\\;]|%2f|%5c)/i;

/** A login service's consent to one request. */
export interface Approval {
  /** The service's `policy`. */
  readonly policy: string;
  /** The names of the visitor's headers that the worker must not get, in `plainName` form. */
  readonly removed: readonly string[];
  /** The headers that the worker gets instead. */
  readonly copied: readonly string[];
  /** The service's `Set-Cookie` headers, which may renew the visitor's session. */
  readonly cookies: readonly string[];
}

/** Whether a path like `/public/../admin` could pass the service's rule for `/public`. */
export function mayEscapeRules(target: string): boolean {
  return AMBIGUOUS_SEGMENT.test(target.slice(0, queryStart(target)));
}

/** The headers of the question about a request, as alternating names and values. */
export function questionHeaders(
  route: ProxyRoute,
  service: LoginService,
  client: ClientConnection,
  request: ProxyRequest,
  head: RequestHead,
): string[] {
  const withheld = service.copyHeaders.map(plainName).filter((name) => !CREDENTIALS.includes(name));
  if (route.basicAuth !== undefined) withheld.push("authorization");
  const own = fieldsWhere(
    requestHeaders(request, head, client, false),
    (name) => !ABOUT_CONTENT.test(name) && !ABOUT_REQUEST.test(name) && !withheld.includes(name),
  );
  const visitor = client.visitorOf(route, head);
  const scheme = client.isTrustedBy(route) ? request.headers["x-forwarded-proto"] : undefined;
  const isSecure = scheme === undefined ? client.isSecure : /^(?:https|wss)\b/i.test(scheme);
  // Send the normalized host name, since `App.test.` might miss the service's rule for `app.test`.
  const authority = head.host + (/:\d+$/.exec(head.authority ?? "")?.[0] ?? "");
  return [
    ["Host", service.url.host],
    own,
    ["X-Forwarded-Method", request.method],
    ["X-Forwarded-Proto", isSecure ? "https" : "http"],
    ["X-Forwarded-Host", authority || client.authority],
    ["X-Forwarded-Uri", head.path],
    ["X-Forwarded-For", visitor],
    ["X-Real-IP", visitor],
    [QUESTION_HEADER, "1"],
  ].flat();
}

/** A 2xx approves the request, which was for `host`. Any other answer goes to the visitor. */
export function verdictOf(
  { policy, copyHeaders }: LoginService,
  { head, body }: LoginAnswer,
  host: string,
): Approval | WholeAnswer {
  const { status, rawHeaders } = head;
  if (status >= 300) {
    const headers = fieldsWhere(responseHeaders(head), (name) => name !== "content-length");
    return { status, headers, body };
  }
  const names = copyHeaders.map(plainName);
  return {
    policy,
    removed: [...names, ...ABOUT_HOST],
    copied: [...fieldsWhere(rawHeaders, (name) => names.includes(name)), "X-Forwarded-Host", host],
    cookies: fieldsWhere(rawHeaders, (name) => name === "set-cookie"),
  };
}

/** A request's headers without the `removed` ones in any spelling, and with the `copied` ones. */
export function withIdentity(
  headers: readonly string[],
  removed: readonly string[],
  copied: readonly string[],
): string[] {
  return [...fieldsWhere(headers, (name) => !removed.includes(name)), ...copied];
}

/** Normalizes a name: CGI, WSGI and PHP read `Remote_User` and `remote.user` as `Remote-User`. */
function plainName(name: string): string {
  return name.toLowerCase().replace(/[^a-z\d]/g, "-");
}

/** The fields whose `plainName` passes a test. */
function fieldsWhere(fields: readonly string[], isKept: (name: string) => boolean): string[] {
  const kept: string[] = [];
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] as string;
    if (isKept(plainName(name))) kept.push(name, fields[at + 1] as string);
  }
  return kept;
}
