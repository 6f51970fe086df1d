import type { Clock } from "../../../base/core/mod.ts";
import {
  CallerDeadline,
  type Doubt,
  errorOf,
  NumberedCommands,
  sendInDoubt,
} from "../../../cluster/state/access/mod.ts";
import type { Outcome } from "../../../cluster/state/store/mod.ts";
import { noAnswer, refusalOf } from "./errors.ts";
import type { EtcdLeases } from "./leases.ts";
import { OWN_SESSION_MS } from "./limits.ts";
import type { EtcdRequests } from "./requests.ts";
import type { StampId } from "./stamps.ts";

/** Numbers commands, and converts etcd's refusals to outcomes. */
export class SentCommands {
  readonly #requests: EtcdRequests;
  readonly #prefix: string;
  readonly #numbered: NumberedCommands;

  /** @param prefix the cluster's key prefix, for error messages. */
  constructor(requests: EtcdRequests, leases: EtcdLeases, clock: Clock, prefix: string) {
    this.#requests = requests;
    this.#prefix = prefix;
    this.#numbered = new NumberedCommands({
      openSession: async () =>
        (await leases.openSession(OWN_SESSION_MS, new CallerDeadline(clock, {}))).lease,
      timeoutError: () => noAnswer(requests.client.endpoints(), undefined),
    });
  }

  /** Sends a command under `id`, or else under a new id in this engine's session. */
  send(
    id: StampId | undefined,
    caller: CallerDeadline,
    send: (id: StampId, doubt: Doubt) => Promise<Outcome>,
  ): Promise<Outcome> {
    const answered = (id: StampId, doubt: Doubt) => this.answered(send(id, doubt), doubt);
    return id === undefined
      ? this.#numbered.run(caller, answered)
      : sendInDoubt((doubt) => answered(id, doubt));
  }

  /** Returns a refusal as an outcome, or throws it if an earlier attempt may have been applied. */
  answered(work: Promise<Outcome>, doubt?: Doubt): Promise<Outcome> {
    return work.catch((thrown) => {
      const { error } = refusalOf(thrown, this.#prefix);
      if (doubt?.isUnknown === true) throw errorOf(error);
      return { ok: false, revision: this.#requests.revision, error };
    });
  }
}
