import {
  type Address,
  ClusterError,
  formatAddress,
  type Json,
  type Need,
  type ProgramToken,
} from "../../../base/core/mod.ts";
import { Forward, type InternalCallOptions, type ServiceRegistry } from "../../../base/rpc/mod.ts";
import { rightsFault } from "../../../base/transport/mod.ts";
import type { CallForWorker } from "./worker_calls.ts";

/** What an identity needs from its node. */
export interface IdentityHost {
  /** Where the process connects. */
  readonly node: { readonly local: { readonly ownAddress: { readonly local: Address } } };
  /** Issues its token. */
  readonly registry: Pick<ServiceRegistry, "mintToken" | "needsOf">;
  /** Calls a service for a worker. */
  readonly call: CallForWorker;
}

/**
 * How one process of a program with `allow` reaches the cluster. In a secured cluster its rules and
 * principal apply to its connections and to its pipe alike.
 */
export class WorkerIdentity {
  /** The variables for a bare `connect()`. */
  readonly env: Readonly<Record<string, string>>;
  /** Is told of the first missing rule, since a C or XATMI program may show only an error code. */
  onRefusal: ((reason: string) => void) | undefined;
  readonly #host: IdentityHost;
  readonly #program: string;
  readonly #token: ProgramToken | undefined;

  /** `onStale`: see `ServiceRegistry.mintToken`. */
  constructor(host: IdentityHost, program: string, allow: readonly string[], onStale: () => void) {
    this.#host = host;
    this.#program = program;
    this.#token = host.registry.mintToken(program, allow, onStale);
    this.env = {
      MUSTER_CLUSTERIP: formatAddress(host.node.local.ownAddress.local),
      MUSTER_TOKEN: this.#token?.text ?? "",
      // An inherited one would hide the token, or stand in for it.
      MUSTER_CONTEXT: "",
    };
  }

  /** Makes a call that the worker asked for over its pipe. */
  readonly call: CallForWorker = async (service, body, options) => {
    const { registry, call } = this.#host;
    const rights = this.#token?.rights;
    if (rights === undefined) return await call(service, body, options);
    const fault = this.#faultOf(registry.needsOf(service, body));
    if (fault !== undefined) throw fault;
    const asProgram: InternalCallOptions = { ...options, principal: rights.principal, rights };
    return await call(service, body, asProgram);
  };

  /** Treats a forward as a call of the worker's own. Other answers pass unchanged. */
  checked(answer: Json | ClusterError): Json | ClusterError {
    if (!(answer instanceof Forward) || this.#token === undefined) return answer;
    const { service, body, meta } = answer;
    return this.#faultOf([{ action: "call", name: service }]) ??
      new Forward(service, body, this.#token.rights.principal, meta) as unknown as Json;
  }

  /** Throws `FORBIDDEN` unless it may offer a service that its program is not configured with. */
  checkOffer(name: string): void {
    const fault = this.#faultOf([{ action: "offer", name }]);
    if (fault !== undefined) throw fault;
  }

  /** Revokes the token, because the process has ended. */
  end(): void {
    this.#token?.revoke();
  }

  #faultOf(needs: readonly Need[]): ClusterError | undefined {
    const fault = this.#token && rightsFault(this.#token.rights, needs);
    const missing = fault?.code === "FORBIDDEN" &&
      needs.find((need) => !this.#token?.rights.allows(need));
    if (!missing || ["admin", "operate", "deploy"].includes(missing.action)) return fault;
    const { action, name, isPrefix } = missing;
    const rule = name === undefined ? action : `${action}:${name}${isPrefix ? "*" : ""}`;
    const reason = `The program "${this.#program}" lacks a right: add "${rule}" to its "allow"`;
    this.onRefusal?.(reason);
    this.onRefusal = undefined;
    return new ClusterError("FORBIDDEN", reason, { details: { ...fault.details } });
  }
}
