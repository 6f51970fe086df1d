import { type ConnectionEnds, messageOf, type PeerUser } from "../../core/mod.ts";
import { endOf, type SocketRow, type SocketTable } from "./socket_tables.ts";

/** Connections in one lookup, whose ports must fit on a command line. */
const LOOKUP_CONNECTIONS = 2_000;
/** Lookups before a connection counts as gone: a table that changes meanwhile can skip a row. */
const LOOKUPS = 3;

interface Question {
  readonly ends: ConnectionEnds;
  readonly told: (user: PeerUser) => void;
  lookups: number;
}

/**
 * Runs one lookup at a time, for all the connections that have arrived since the last began. No
 * answer is kept: another user can take a port as soon as its connection has closed.
 */
export class PeerUsers {
  readonly #table: SocketTable;
  readonly #waiting: Question[] = [];
  #isLooking = false;

  /** `table` lists this machine's sockets. */
  constructor(table: SocketTable) {
    this.#table = table;
  }

  /** See `FindPeerUser`. */
  find(ends: ConnectionEnds, told: (user: PeerUser) => void): void {
    this.#waiting.push({ ends, told, lookups: 0 });
    if (!this.#isLooking) void this.#answerAll();
  }

  async #answerAll(): Promise<void> {
    this.#isLooking = true;
    while (this.#waiting.length > 0) {
      const questions = this.#waiting.splice(0, LOOKUP_CONNECTIONS);
      const ports = new Set(questions.map(({ ends }) => ends.remote.port));
      const userAt = await this.#table([...ports]).then(
        usersIn,
        (error) => (): PeerUser => ({ failure: messageOf(error) }),
      );
      for (const question of questions) {
        const user = userAt(question.ends);
        if (user === "gone" && ++question.lookups < LOOKUPS) this.#waiting.push(question);
        else question.told(user);
      }
    }
    this.#isLooking = false;
  }
}

/** The row of this process's own end names its user, so no permission is needed to know that. */
function usersIn(rows: readonly SocketRow[]): (ends: ConnectionEnds) => PeerUser {
  const sockets = Map.groupBy(rows, ({ local, remote }) => `${local} ${remote}`);
  return (ends) => {
    const here = endOf(ends.local.host, ends.local.port);
    const there = endOf(ends.remote.host, ends.remote.port);
    const [own] = sockets.get(`${here} ${there}`) ?? [];
    const peers = sockets.get(`${there} ${here}`);
    if (own === undefined || peers === undefined) return "gone";
    return peers.every(({ user }) => user === own.user || user === "0") ? "own" : "other";
  };
}
