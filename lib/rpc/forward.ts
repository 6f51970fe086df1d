import {
  ClusterError,
  isNonEmptyString,
  type Json,
  type JsonObject,
  type Message,
  OWNER_CHARACTERS,
  SERVICE_NAME_CHARACTERS,
} from "../core/mod.ts";

/** A handler's result that tells the caller's node to call another service instead. */
export class Forward {
  /** The service to call. */
  readonly service: string;
  /** Its request. */
  readonly body: Json;
  /** Replaces the caller's principal: an offering client may not act in its caller's name. */
  readonly principal: string | undefined;

  /** Throws `BAD_REQUEST` unless `service` can name a user's service. */
  constructor(service: unknown, body: unknown = null, principal?: string) {
    // The caller's node makes the call as a member, which system services would trust.
    if (!isNonEmptyString(service, SERVICE_NAME_CHARACTERS) || /^muster\.|^info$/.test(service)) {
      const rule = `1 to ${SERVICE_NAME_CHARACTERS} characters, other than "info" and "muster.*"`;
      throw new ClusterError("BAD_REQUEST", `A forward needs a service name of ${rule}`);
    }
    this.service = service;
    this.body = body as Json;
    this.principal = principal;
  }

  /** Reads a `reply` that has a `forward` field. */
  static from({ forward, body, principal }: JsonObject): Forward {
    const isNamed = isNonEmptyString(principal, OWNER_CHARACTERS);
    return new Forward(forward, body, isNamed ? principal : undefined);
  }

  /** The `reply` that carries it. */
  toMessage(id: number): Message {
    return { type: "reply", id, forward: this.service, body: this.body, principal: this.principal };
  }

  /** It must never reach a caller as data. */
  toJSON(): never {
    throw new TypeError("return the result of context.forward() itself");
  }
}
