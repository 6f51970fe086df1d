/**
 * Decides whether a request may reach a protected site. The checks run in this order: the load
 * balancer of `proxyProtocol`, `allowFrom`, `basicAuth` and `forwardAuth` (a login service).
 *
 * If one member forwards a request to another (a *hop*), both check it, because during a deploy
 * either may still run a public release. Only the login service is asked just once.
 */
import { removeCredentials, withPrivateCaching } from "./basic_auth.ts";
import type { ClientConnection } from "./client_connection.ts";
import {
  type Approval,
  mayEscapeRules,
  QUESTION_HEADER,
  questionHeaders,
  verdictOf,
  withIdentity,
} from "./forward_auth.ts";
import type { RequestHead } from "./headers.ts";
import { LoginCheck, type LoginService } from "./login_service.ts";
import type { ProxyRequest } from "./message_types.ts";
import type { OwnAnswer, WholeAnswer } from "./own_answers.ts";
import type { ProxyLimits } from "./proxy_limits.ts";
import type { ProxyRoute } from "./proxy_route.ts";
import { AMBIGUOUS_PATH } from "./request_path.ts";

/**
 * Tells the next member which `LoginService.policy` has approved a forwarded request. Asking again
 * could fail, since the first answer may have replaced the session cookie. Visitors cannot forge
 * the header: it is hop-by-hop, so every version of the proxy strips theirs.
 */
const APPROVAL_HEADER = "proxy-authorization";

const FORBIDDEN: OwnAnswer = { status: 403, reason: "This site does not admit your address" };
const NO_PROXY_HEADER: OwnAnswer = {
  status: 400,
  reason: 'The load balancer sent no PROXY protocol header, which "proxyProtocol" requires',
  isLogged: true,
};
const UNTRUSTED_BALANCER = 'The sender of the PROXY protocol header is not in "trustedProxies"';
const LOOP: OwnAnswer = {
  status: 508,
  reason: 'The "url" of "forwardAuth" leads to a site that has "forwardAuth" itself',
  isLogged: true,
};
const LOGIN_FAILED = "The login service failed";
const LOGIN_TIMED_OUT: OwnAnswer = {
  status: 504,
  reason: "The login service did not respond in time",
  isLogged: true,
};
const LOGIN_BUSY: OwnAnswer = {
  status: 503,
  reason: "Too many requests are waiting for the login service",
  isLogged: true,
};

/** What a request gets instead of its site. */
export type Denial = OwnAnswer | WholeAnswer;

/** The admission of one request. */
export class Admission {
  readonly #limits: ProxyLimits;
  readonly #client: ClientConnection;
  readonly #request: ProxyRequest;
  readonly #onVerdict: () => void;
  /** Whether any version of its program is protected, and whether any has `basicAuth`. */
  #isPrivate = false;
  #hasPassword = false;
  #check: LoginCheck | undefined;
  #approval: Approval | undefined;
  #denial: Denial | undefined;

  /** `onVerdict` is called when `admit` can go on after a wait for the login service. */
  constructor(
    limits: ProxyLimits,
    client: ClientConnection,
    request: ProxyRequest,
    onVerdict: () => void,
  ) {
    this.#limits = limits;
    this.#client = client;
    this.#request = request;
    this.#onVerdict = onVerdict;
  }

  /** Whether it waits for the login service. */
  get isPending(): boolean {
    return this.#check !== undefined;
  }

  /**
   * Returns the routes that may serve the request, or the `current` route's denial, or `undefined`
   * while the login service is being asked. During a deploy a program has a route for each version.
   * They may differ in their protection, and each may serve only the visitors that it admits.
   */
  admit(
    routes: readonly ProxyRoute[],
    current: ProxyRoute,
    head: RequestHead,
  ): ProxyRoute[] | Denial | undefined {
    this.#isPrivate ||= routes.some((route) => route.isProtected);
    this.#hasPassword ||= routes.some((route) => route.basicAuth !== undefined);
    if (this.isPending) return undefined;
    const denial = this.#denial ?? this.#refusalOf(current, head);
    if (denial !== undefined) return denial;
    if (!this.#isApprovedFor(current)) return this.#ask(current, head);
    return routes.filter((each) =>
      each === current || (!this.#refusalOf(each, head) && this.#isApprovedFor(each))
    );
  }

  /** Enforces the login service's timeout. */
  sweep(now: number): void {
    if (this.#check === undefined || now - this.#check.startedAt <= this.#limits.loginMs) return;
    this.cancel();
    this.#denial = LOGIN_TIMED_OUT;
    this.#onVerdict();
  }

  /** Stops waiting for the login service. */
  cancel(): void {
    this.#check?.cancel();
    this.#check = undefined;
  }

  /** The request's headers for a route's worker, or for the member to which the route forwards. */
  requestHeaders(headers: string[], route: ProxyRoute): string[] {
    const isForMember = route.forwarding !== undefined;
    if (this.#hasPassword && !isForMember) removeCredentials(headers);
    const approval = this.#approval;
    const removed = [APPROVAL_HEADER, ...approval?.removed ?? []];
    const sent = withIdentity(headers, removed, approval?.copied ?? []);
    if (approval !== undefined && isForMember) sent.push(APPROVAL_HEADER, approval.policy);
    return sent;
  }

  /** The headers of any response to the request. */
  responseHeaders(headers: string[]): string[] {
    if (!this.#isPrivate) return headers;
    // The worker's cookies come last, so that they win, as when it ends the session.
    return withPrivateCaching([...this.#approval?.cookies ?? [], ...headers]);
  }

  /** Runs the checks that need no login service. */
  #refusalOf(route: ProxyRoute, head: RequestHead): OwnAnswer | undefined {
    const client = this.#client;
    const refusal = client.hop === undefined ? balancerRefusal(route, client) : undefined;
    if (refusal !== undefined) return refusal;
    if (route.allowFrom?.has(client.visitorOf(route, head)) === false) return FORBIDDEN;
    return route.basicAuth?.refusalOf(head.authorization);
  }

  #isApprovedFor({ loginService }: ProxyRoute): boolean {
    if (loginService === undefined || loginService.policy === this.#approval?.policy) return true;
    const isFromMember = this.#client.hop !== undefined;
    return isFromMember && loginService.policy === this.#request.headers[APPROVAL_HEADER];
  }

  /** Asks a route's login service, or returns the reason not to. */
  #ask(route: ProxyRoute, head: RequestHead): OwnAnswer | undefined {
    const service = route.loginService as LoginService;
    if (QUESTION_HEADER in this.#request.headers) return LOOP;
    if (mayEscapeRules(head.path)) return AMBIGUOUS_PATH;
    if (service.inFlight >= this.#limits.waiting) return LOGIN_BUSY;
    const headers = questionHeaders(route, service, this.#client, this.#request, head);
    const host = head.authority ?? this.#client.authority;
    this.#check = new LoginCheck(service, headers, (result) => {
      this.#conclude(
        result instanceof Error ? failureOf(result) : verdictOf(service, result, host),
      );
    });
    return undefined;
  }

  #conclude(verdict: Approval | Denial): void {
    this.#check = undefined;
    if ("policy" in verdict) this.#approval = verdict;
    else this.#denial = verdict;
    this.#onVerdict();
  }
}

/**
 * Refuses a connection whose client address a route cannot rely on. If its load balancer sends no
 * PROXY header, every visitor has the balancer's address. And a header may come from a balancer
 * that only another program on this port trusts.
 */
function balancerRefusal(route: ProxyRoute, client: ClientConnection): OwnAnswer | undefined {
  const { balancer, address } = client;
  if (balancer === undefined) {
    return route.options.proxyProtocol && route.trusts(address) ? NO_PROXY_HEADER : undefined;
  }
  // A connection whose header was ignored keeps the balancer's address, also after a reload.
  if (balancer.isTrusted && route.trusts(balancer.address)) return undefined;
  return { status: 403, reason: UNTRUSTED_BALANCER, isLogged: true, cause: balancer.address };
}

function failureOf({ message }: Error): OwnAnswer {
  return { status: 502, reason: LOGIN_FAILED, isLogged: true, cause: message };
}
