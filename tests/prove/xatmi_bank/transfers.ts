/**
 * The programs, load and audit that all modes of `xatmi_bank.ts` share. A transfer is one
 * distributed transaction: it books a debit and a credit, dequeues an order and enqueues a receipt.
 * The programs are the scripted test servers ("clerks") of `tests/support/xatmi/clerks.ts`.
 * Each request is a script of steps like `VERB:NAME(TEXT)`, which the clerk runs.
 */
import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assertEquals } from "@std/assert";
import { type ClusterClient, ClusterError, type ProgramOptions } from "../../../lib/mod.ts";
import { whenReady } from "../../support/polling.ts";
import { clerk, messagesIn, runScript } from "../../support/xatmi/clerks.ts";

/**
 * The builds of the clerk that use the XA switch (the two-phase commit driver) for PostgreSQL:
 * through libpq, and through ECPG (embedded SQL).
 */
export const SWITCH_BUILDS = ["pq", "ecpg"] as const;

/**
 * The forms of a transfer. Its transaction starts with `tpbegin`, or automatically when the service
 * is called (AUTOTRAN). It reaches the credit service by a call, an XATMI conversation (`talk`), an
 * event (`post`), or a conversation that is disconnected early (`drop`), which must abort it.
 */
const FORMS = ["begin", "auto"].flatMap((start) =>
  ["call:CREDIT", "talk:CREDIT", "post:credit", "drop:CREDIT"].map((way) => ({ start, way }))
);
const TRANSACTION_SECONDS = 3;
/** The run fails if any form of transfer does not complete for this many milliseconds. */
const STALL_MS = 120_000;

/**
 * The options of the program `name`, which has the form `BUILD-ROLE`. The role `front` initiates
 * transfers; any other serves credits. `ledger` holds the environment variables of its database.
 */
export function programOf(
  cwd: string,
  name: string,
  ledger: Record<string, string>,
): ProgramOptions {
  const [language = "", role] = name.split("-");
  const env = {
    ...ledger,
    XATMI_TIMEOUT: "5",
    XATMI_AUTOTRAN: `${language}-auto=${TRANSACTION_SECONDS}`,
    MUSTER_DEFER_LOG: language === "ecpg" ? "on" : "off",
  };
  // This subscription puts each `receipt` event into the queue `receipts`. Only the C clerks make
  // it: theirs names an XATMI queue space, which Go ignores, so Go's would count as a second
  // subscription, and each receipt would be enqueued twice.
  const receipts = language !== "go" ? " subscribe:receipt(@receipts)" : "";
  const { start, allow } = role === "front"
    ? { start: `offer:${language}-auto`, allow: ["transact", "publish:credit", "enqueue:orders"] }
    : {
      start: `offer:CREDIT subscribe:credit(CREDIT)${receipts}`,
      allow: [
        "subscribe:receipt",
        "publish:receipt",
        "subscribe:credit",
        "consume:orders",
        "enqueue:receipts",
      ],
    };
  return { ...clerk(cwd, language, name, start, env), allow: [...allow, "offer:*", "call:CREDIT"] };
}

/** Creates the queues that the transfers use. */
export async function createQueues(admin: ClusterClient): Promise<void> {
  for (const name of ["orders", "receipts"]) {
    await whenReady(() => admin.queue(name).create({ backoffMs: 1, leaseMs: 3_000 }));
  }
}

/** Runs one transfer after another through each `front` program, and records the outcomes. */
export class Transfers {
  /** The ids of the transfers whose orders were stored, by what their callers were told. */
  readonly outcomes: Record<"committed" | "aborted" | "unknown", string[]> = {
    committed: [],
    aborted: [],
    unknown: [],
  };
  /** The ids of transfers that committed although their conversation was dropped. */
  readonly wronglyCommitted: string[] = [];
  readonly #client: ClusterClient;
  readonly #running: Promise<void>[];
  readonly #endedForms = new Set<string>();
  #lastError: unknown;
  #lastId = 0;
  #isOver = false;

  constructor(client: ClusterClient, languages: readonly string[]) {
    this.#client = client;
    this.#running = languages.map((language) => this.#run(language));
  }

  /** Waits until each `front` program has completed another transfer of every form. */
  async untilEachFormEnds(): Promise<void> {
    this.#endedForms.clear();
    const giveUpAt = performance.now() + STALL_MS;
    while (this.#endedForms.size < this.#running.length * FORMS.length) {
      if (performance.now() > giveUpAt) throw new Error("Stalled", { cause: this.#lastError });
      await delay(100);
    }
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#running);
  }

  toString(): string {
    return Object.entries(this.outcomes).map(([name, ids]) => `${ids.length} ${name}`).join(", ");
  }

  async #run(language: string): Promise<void> {
    for (let turn = 0; !this.#isOver; turn++) {
      await this.#transfer(language, FORMS[turn % FORMS.length]!).catch((error) => {
        this.#lastError = error;
        return delay(200);
      });
    }
  }

  async #transfer(language: string, { start, way }: typeof FORMS[number]): Promise<void> {
    const id = String(++this.#lastId);
    const amount = randomInt(1, 100);
    const run = (role: string, script: string) =>
      runScript(this.#client, `${language}-${role}`, script);
    await run("front", `put:orders(${id})`);
    const receipt = way === "call:CREDIT" ? "post:receipt" : "put:receipts";
    const credit = `book:${id}=${amount} get:orders(${id}) ${receipt}(${id})`;
    const mustAbort = way === "drop:CREDIT";
    const work = `book:${id}=${-amount} ${way}(${credit})`;
    try {
      await (start === "auto"
        ? run("auto", work)
        : run("front", `begin:${TRANSACTION_SECONDS} ${work} commit`));
      this.outcomes.committed.push(id);
      if (mustAbort) this.wronglyCommitted.push(id);
    } catch (error) {
      const { code, message, details } = ClusterError.from(error);
      // `TPEHAZARD` means that the outcome is unknown. An AUTOTRAN service reports it in `tperrno`.
      const isKnownAbort = code.startsWith("TPE") && !message.includes("TPEHAZARD") &&
        !details?.["tperrno"];
      this.outcomes[isKnownAbort || mustAbort ? "aborted" : "unknown"].push(id);
      if (!mustAbort || !/TPEABORT|TX_ABORTED|was aborted/.test(message)) throw error;
    }
    this.#endedForms.add(`${language} ${start} ${way}`);
  }
}

/** Compares the ledgers and queues with what the callers were told. */
export async function audit(
  admin: ClusterClient,
  { outcomes, wronglyCommitted }: Transfers,
  entries: string[],
): Promise<void> {
  const orders = await messagesIn(admin, "orders");
  const receipts = await messagesIn(admin, "receipts");
  assertEquals(wronglyCommitted, [], "Transfers committed after a disconnect");
  const booked = Map.groupBy(entries, (entry) => entry.split("=")[0]!);
  for (const [id, both] of booked) {
    const sum = both.reduce((sum, entry) => sum + Number(entry.split("=")[1]), 0);
    assertEquals([both.length, sum], [2, 0], `Transfer ${id} has the entries ${both}`);
  }
  const ids = [...booked.keys()].sort();
  const committed = [...outcomes.committed, ...outcomes.unknown.filter((id) => booked.has(id))];
  assertEquals(ids, committed.sort(), "The ledgers differ from what the callers were told");
  assertEquals(receipts.sort(), ids, "The receipts differ from the ledgers");
  const left = new Set(orders);
  const wrong = Object.values(outcomes).flat().filter((id) => left.has(id) === booked.has(id));
  assertEquals(wrong, [], "Orders were lost, or outlived their transfers");
}
