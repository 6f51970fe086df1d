import type { IsolatedHost } from "../../prove/support/isolated_host.ts";
import type { Roles } from "../../prove/postgres/database_lab.ts";

/** Three copies of a database with the table `numbers`. */
export interface Contender {
  readonly name: "muster" | "peer";
  /** It leads to the primary from each of its hosts. */
  readonly url: string;
  /** Waits for three copies, and moves the store's leader beside the asynchronous standby. */
  settled(): Promise<Roles>;
  /** Cuts a host's power, so that its peers get no reset. Returns what turns it on again. */
  powerOff(host: IsolatedHost): Promise<() => Promise<void>>;
  /** Makes the synchronous standby the primary. */
  switchOver(roles: Roles): Promise<unknown>;
}
