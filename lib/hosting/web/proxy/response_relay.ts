import type { Attempt } from "./attempt.ts";
import type { HeaderRules } from "./header_rules.ts";
import { responseHeaders, SAFE_METHODS } from "./headers.ts";
import type { ListeningPort } from "./listening_port.ts";
import type { ProxyRequest, ResponseHead } from "./message_types.ts";
import type { OwnAnswer } from "./own_answers.ts";
import { ResponseHold } from "./response_hold.ts";
import type { ResponseWriter } from "./response_writer.ts";
import type { StandbyWaits } from "./standby_waits.ts";
import type { WorkerChoice } from "./worker_choice.ts";

/** The problem of a response that cannot be passed on. */
export const INVALID_RESPONSE = "The worker sent an invalid response";

const UNCONFIRMED: OwnAnswer = {
  status: 503,
  reason: "The request was executed, but its changes may be lost",
  cause: "the standby has not confirmed them",
  isLogged: true,
};

/** What a relay needs from its server. */
export interface ResponseContext {
  readonly isStopping: boolean;
  readonly standbys: StandbyWaits;
}

/** The request whose response is relayed. */
export interface ResponseOwner {
  readonly request: ProxyRequest;
  /** Ends the attempt, and responds in the proxy's own name. */
  answer(answer: OwnAnswer): void;
  /** Called once a held response is written. With `trailers` it has ended, so finish it. */
  onReleased(trailers: string[] | undefined): void;
}

/**
 * Passes a worker's response to the `ResponseWriter` of one `Exchange`, with the site's header
 * rules. If the application has a waiting *standby* (a second copy of its volumes), the response to
 * a write is held until that has the data. The attempt stays in flight, so a drain waits too.
 */
export class ResponseRelay {
  readonly #context: ResponseContext;
  readonly #port: ListeningPort;
  readonly #choice: WorkerChoice;
  readonly #writer: ResponseWriter;
  readonly #owner: ResponseOwner;

  constructor(
    context: ResponseContext,
    port: ListeningPort,
    choice: WorkerChoice,
    writer: ResponseWriter,
    owner: ResponseOwner,
  ) {
    this.#context = context;
    this.#port = port;
    this.#choice = choice;
    this.#writer = writer;
    this.#owner = owner;
  }

  /** The application, if the response must wait for its standby. */
  get waitingApp(): string | undefined {
    const app = this.#choice.route?.owner;
    const isWrite = !SAFE_METHODS.has(this.#owner.request.method);
    return isWrite && this.#context.standbys.has(app) ? app : undefined;
  }

  /** Holds a worker's response back, if it must wait. Only the worker's own member does that. */
  hold(attempt: Attempt, incoming: ResponseHead): void {
    const app = this.waitingApp;
    if (app === undefined || attempt.upstream.peer !== undefined) return;
    attempt.hold = new ResponseHold(
      incoming,
      () => this.#context.standbys.confirm(app),
      (isConfirmed) => isConfirmed ? this.#release(attempt) : this.#owner.answer(UNCONFIRMED),
    );
  }

  #release(attempt: Attempt): void {
    const { hold, source } = attempt;
    if (!this.begin(attempt)) return;
    const bytes = hold?.takeBody(source);
    if (bytes !== undefined) this.#writer.write(bytes, source);
    this.#owner.onReleased(hold?.trailers);
  }

  /** Passes on a part of the body, unless it must wait. */
  pass(attempt: Attempt | undefined, bytes: Uint8Array): void {
    if (attempt?.hold?.keepsBody(bytes, attempt.source)) return;
    if (this.begin(attempt)) this.#writer.write(bytes, attempt?.source);
  }

  /** Writes the response's head, unless that is done. Returns false if it waits or is invalid. */
  begin(attempt: Attempt | undefined): boolean {
    if (this.#writer.status !== 0) return true;
    if (attempt?.hold?.keepsHead()) return false;
    const incoming = attempt?.incoming as ResponseHead;
    try {
      this.writeHead(attempt, incoming.status, incoming.reason, responseHeaders(incoming));
      return true;
    } catch {
      const cause = "a forbidden character in its head";
      this.#owner.answer({ status: 502, reason: INVALID_RESPONSE, isLogged: true, cause });
      return false;
    }
  }

  /** Writes a head. Without an attempt, the response is the proxy's own. */
  writeHead(
    attempt: Attempt | undefined,
    status: number,
    reason: string | undefined,
    headers: string[],
    closes = false,
  ): void {
    this.#writer.writeHead(status, reason, headers, {
      rules: this.#headerRules(attempt),
      admission: this.#choice.admission,
      compression: attempt && this.#choice.route?.compression,
      closes: closes || this.#context.isStopping || !this.#port.isListening,
    });
  }

  /** The site's `headers` rules. Only the member that makes a response applies them. */
  #headerRules(attempt: Attempt | undefined): HeaderRules | undefined {
    const { route } = this.#choice;
    if (attempt?.upstream.peer !== undefined) return undefined;
    if (attempt !== undefined) return route?.headers?.program;
    return (route ?? this.#choice.inMaintenance)?.headers?.own;
  }
}
