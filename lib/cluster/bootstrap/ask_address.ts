import type {
  Address,
  ClusterError,
  LinkFailure,
  Message,
  Millis,
  Ports,
  Timer,
} from "../../base/core/mod.ts";
import { dial, helloMessage, type Welcome } from "../../base/transport/mod.ts";

/** A node's welcome, or why there was none. */
export type AddressAnswer =
  | { readonly welcome: Welcome; readonly answer?: Message }
  | { readonly failure: LinkFailure; readonly refusal: ClusterError | undefined };

/** Options for {@linkcode askAddress}. */
export interface AddressQuestion {
  /** The timeout for the welcome, and again for the reply. */
  readonly timeoutMs: Millis;
  /** Builds an optional request to send after the welcome. */
  readonly question?: (welcome: Welcome) => Message | undefined;
  /** Receives a handle that cancels the dial. The promise then never settles. */
  readonly dialling?: ((timer: Timer) => void) | undefined;
}

const QUESTION_ID = 1;

/**
 * Connects to an address as a client, and optionally sends one request. The result has `answer`
 * only if a reply other than an error arrived in time.
 */
export function askAddress(
  ports: Pick<Ports, "clock" | "network">,
  address: Address,
  { timeoutMs, question, dialling }: AddressQuestion,
): Promise<AddressAnswer> {
  return new Promise((resolve) => {
    const hello = helloMessage({ role: "client", channel: "data" });
    const opening = dial(ports, address, hello, timeoutMs, {
      opened: (link, welcome) => {
        const asked = question?.(welcome);
        const timer = ports.clock.setTimer(timeoutMs, () => end());
        const end = (answer?: Message) => {
          timer.cancel();
          link.attach({ message: () => {}, closed: () => {} });
          link.close("identity check complete");
          resolve({ welcome, ...(answer === undefined ? {} : { answer }) });
        };
        if (asked === undefined) return end();
        link.attach({
          message: (message) => {
            if (message["id"] === QUESTION_ID) end(message.type === "error" ? undefined : message);
          },
          closed: () => end(),
        });
        link.send({ ...asked, id: QUESTION_ID });
      },
      failed: (failure, refusal) => resolve({ failure, refusal }),
    });
    dialling?.(opening);
  });
}
