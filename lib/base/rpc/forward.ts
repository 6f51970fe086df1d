import {
  ClusterError,
  isNonEmptyString,
  type Json,
  type JsonObject,
  type Message,
  OWNER_CHARACTERS,
  SERVICE_NAME_CHARACTERS,
} from "../core/mod.ts";
import { FORWARDS } from "./limits.ts";
import { metaOf } from "./meta.ts";

/** Throws `HANDLER_FAILED` if a call has been forwarded too often, counting this forward. */
export function checkForwards(from: string, to: string, forwards: number): void {
  if (forwards <= FORWARDS) return;
  const what = `"${from}" cannot forward to "${to}"`;
  throw new ClusterError("HANDLER_FAILED", `${what}: the limit is ${FORWARDS} forwards`);
}

/** A handler's result that tells the caller's node to call another service instead. */
export class Forward {
  /** The service to call. */
  readonly service: string;
  /** Its request. */
  readonly body: Json;
  /** Replaces the caller's principal: an offering client may not act in its caller's name. */
  readonly principal: string | undefined;
  /** Replaces the call's `meta`, which described the old body. */
  readonly meta: JsonObject | undefined;

  /** Throws `BAD_REQUEST` unless `service` can name a user's service. */
  constructor(service: unknown, body: unknown = null, principal?: string, meta?: JsonObject) {
    // The caller's node makes the call as a member, which system services would trust.
    if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || /^muster\.|^info$/.test(service)) {
      const rule = `1 to ${SERVICE_NAME_CHARACTERS} characters, other than "info" and "muster.*"`;
      throw new ClusterError("BAD_REQUEST", `A forward needs a service name of ${rule}`);
    }
    this.service = service;
    this.body = body as Json;
    this.principal = principal;
    this.meta = meta;
  }

  /** Reads a `reply` that has a `forward` field. */
  static from(reply: JsonObject): Forward {
    const { forward, body, principal } = reply;
    const isNamed = isNonEmptyString(principal, OWNER_CHARACTERS);
    return new Forward(forward, body, isNamed ? principal : undefined, metaOf(reply));
  }

  /** The `reply` that carries it. */
  toMessage(id: number): Message {
    const { service: forward, body, principal, meta } = this;
    return { type: "reply", id, forward, body, principal, ...meta && { meta } };
  }

  /** It must never reach a caller as data. */
  toJSON(): never {
    throw new TypeError("return the result of context.forward() itself");
  }
}
