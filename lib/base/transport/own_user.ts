import {
  type Address,
  ClusterError,
  type ConnectionEnds,
  DIAL_MS,
  type FindPeerUser,
  formatAddress,
  type Network,
  type PeerUser,
  Signal,
  type UserCheck,
} from "../core/mod.ts";

/** Milliseconds for the node's connection to itself, while it is busy starting. */
const TEST_MS = 10 * DIAL_MS;
const WAY_OUT = "use a secured cluster (--secure), or admit every user with --insecure";

/**
 * Keeps other users out of an unsecured cluster that runs commands, by asking the system who has
 * the other end of each connection.
 *
 * Members obey each other, so either all of a cluster's members check or none does. A node that
 * runs commands checks from its start. Any other begins when it joins such a cluster, unless it has
 * stored state, which anybody may have written. A data directory records that its node checks, so
 * that the next run checks from its start.
 */
export class OwnUser implements UserCheck {
  /** A joining node has begun to check. Its earlier connections were not checked. */
  readonly onAdopted: Signal<[]> = new Signal();
  #isOn = false;
  readonly #find: FindPeerUser;
  readonly #mayAdopt: () => boolean;

  /** `mayAdopt`: whether the node may still take the setting of a cluster that it joins. */
  constructor(find: FindPeerUser, mayAdopt: () => boolean) {
    this.#find = find;
    this.#mayAdopt = mayAdopt;
  }

  /** See `UserCheck.isOn`. */
  get isOn(): boolean {
    return this.#isOn;
  }

  /** Begins to check. A node that runs commands calls it before it listens. */
  turnOn(): void {
    this.#isOn = true;
  }

  /** See `UserCheck.check`. */
  check(ends: ConnectionEnds, told: (refusal?: ClusterError) => void): void {
    this.#find(ends, (user) => told(refusalOf(user, ends)));
  }

  /** See `UserCheck.reconcile`. */
  reconcile(ends: ConnectionEnds, told: (refusal?: ClusterError) => void): void {
    const refuse = (reason: string) => told(new ClusterError("FORBIDDEN", reason));
    if (this.isOn) {
      return refuse(
        "That cluster admits every user of this machine, who could then run commands here. Start " +
          "this node first, with --makeMasterOnError, and let the others join it; or " + WAY_OUT,
      );
    }
    const rule = "That cluster runs commands, so each member must admit only its own user";
    if (!this.#mayAdopt()) {
      return refuse(
        `${rule}: start this node without --insecure, and with --deploys or an empty data directory`,
      );
    }
    this.#find(ends, (user) => {
      if (typeof user === "object") return refuse(`${rule}, but this one cannot: ${user.failure}`);
      if (user === "own" && !this.isOn) {
        this.#isOn = true;
        this.onAdopted.emit();
      }
      told(refusalOf(user, ends));
    });
  }

  /** Rejects with `NOT_PERMITTED` unless a connection to the node's own port is recognized. */
  async test(network: Network, own: Address): Promise<void> {
    const user = await new Promise<PeerUser>((resolve) =>
      network.dial(own, TEST_MS, {
        failed: ({ message }) => resolve({ failure: message }),
        connected: (link) => {
          link.attach({ message: () => {}, closed: () => {} });
          this.#find(link, (found) => {
            link.close();
            resolve(found);
          });
        },
      })
    );
    if (user === "own") return;
    const why = typeof user === "object" ? user.failure : "the system does not list them";
    throw new ClusterError(
      "NOT_PERMITTED",
      `Cannot tell which user a connection is from (${why}), so any user of this machine could ` +
        `run commands here. Fix that, ${WAY_OUT}`,
    );
  }
}

/** Both ends show the error, so its wording is neutral. */
function refusalOf(user: PeerUser, { local, remote }: ConnectionEnds): ClusterError | undefined {
  if (user === "own") return undefined;
  const ends = `${formatAddress(local)} and ${formatAddress(remote)}`;
  if (user === "other") {
    return new ClusterError(
      "FORBIDDEN",
      `${ends} belong to different users, and an unsecured node that runs commands admits only ` +
        `its own user and root. Run both as one user, ${WAY_OUT} on the node`,
    );
  }
  const why = user === "gone" ? "one end is closed, or is on another machine" : user.failure;
  return new ClusterError("UNREACHABLE", `Cannot tell whether ${ends} have one user: ${why}`);
}
