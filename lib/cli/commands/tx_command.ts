import { ClusterError, formatAge } from "../../base/core/mod.ts";
import { FailoverClient, remoteTransactions } from "../../messaging/client/mod.ts";
import {
  isTransactionId,
  parseGid,
  TX_STEP_MS,
  type TxDetails,
  type TxOperations,
  type TxOutcome,
  type TxReply,
  type TxRequest,
} from "../../messaging/transactions/protocol/mod.ts";
import { membersOf } from "../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { jsonLine } from "../terminal/mod.ts";
import { fieldsOf, tableOf } from "./queues/mod.ts";

const EXAMPLE_ID = "5f0c1e9a-k3x9w2mq-7d41b06c22e8";

/** A subcommand that sends one request. */
interface Subcommand<Request extends TxRequest> extends Pick<Command, "summary" | "arguments"> {
  readonly usage: string;
  readonly details: string;
  readonly example: string;
  request(words: readonly string[]): Request;
  check?(reply: TxReply<Request>): void;
  text(reply: TxReply<Request>, context: CommandContext): string;
}

/** `muster tx …`: distributed transactions, for operators. */
export const txCommand: Command = {
  name: "tx",
  summary: "inspect and resolve distributed transactions",
  usage: ["tx list|show|abort|in-doubt|resolve|forget [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: "Applications start transactions with transact(). These commands are for transactions " +
    "that are stuck. ID is a transaction's id, or the id of one of its branches as a database " +
    "lists it.",
  examples: [
    ["muster tx list", "unfinished transactions"],
    ["muster tx in-doubt", "those that need an operator"],
  ],
  arguments: [0, 0],
  subcommands: {
    list: subcommand({
      usage: "list",
      summary: "list unfinished transactions",
      details: "The oldest come first. RESOURCES is known once a transaction is decided.",
      example: "list",
      arguments: [0, 0],
      request: () => ({ op: "list" }),
      text: (reply, context) => listText(reply, context) ?? "There are no unfinished transactions",
    }),
    show: subcommand({
      usage: "show ID",
      summary: "show what a transaction waits for, and what to do",
      details: "For a transaction in doubt, it looks for committed branches in every resource.",
      example: `show ${EXAMPLE_ID}`,
      arguments: [1, 1],
      request: ([id]) => ({ op: "show", id: idOf(id) }),
      text: detailsText,
    }),
    abort: subcommand({
      usage: "abort ID",
      summary: "abort an active transaction",
      details: "A transaction that is decided or in doubt cannot be aborted.",
      example: `abort ${EXAMPLE_ID}`,
      arguments: [1, 1],
      request: ([id]) => ({ op: "abort", id: idOf(id), reason: "an operator aborted it" }),
      check({ outcome }) {
        if (outcome === "aborted") return;
        throw outcome === "committed"
          ? new ClusterError("BAD_REQUEST", "The transaction has already committed")
          : new ClusterError(
            "TX_UNKNOWN",
            "The transaction is in doubt or unknown: see muster tx show",
          );
      },
      text: outcomeText,
    }),
    "in-doubt": subcommand({
      usage: "in-doubt [RESOURCE]",
      summary: "list transactions that need an operator",
      details: "in-doubt: a restore or forced cluster may have lost the decision. hazard: the " +
        "decision is to commit, but a database has lost its branch.",
      example: "in-doubt orders",
      arguments: [0, 1],
      request: ([resource]) => ({ op: "list", inDoubt: true, resource }),
      text: (reply, context) => listText(reply, context) ?? "No transaction is in doubt",
    }),
    resolve: subcommand({
      usage: "resolve ID commit|rollback",
      summary: "decide a transaction that is in doubt",
      details: "Read muster tx show first. A rollback is refused if a branch has committed.",
      example: `resolve ${EXAMPLE_ID} commit`,
      arguments: [2, 2],
      request([id, word]) {
        if (word !== "commit" && word !== "rollback") {
          throw new UsageError(`Invalid decision "${word}": expected commit or rollback`);
        }
        return {
          op: "resolve",
          id: idOf(id),
          decision: word === "commit" ? word : "abort",
        } as const;
      },
      text: outcomeText,
    }),
    forget: subcommand({
      usage: "forget ID",
      summary: "stop trying to finish a decided transaction",
      details:
        "Use it only when a branch is gone for good and you have repaired the data. If the " +
        "branch reappears later, it may be rolled back.",
      example: `forget ${EXAMPLE_ID}`,
      arguments: [1, 1],
      request: ([id]) => ({ op: "forget", id: idOf(id) }),
      text: () => "forgotten",
    }),
  },
  run: () => Promise.resolve(EXIT.usage),
};

function subcommand<Request extends TxRequest>(
  { usage, example, request, check, text, ...rest }: Subcommand<Request>,
): () => Promise<Command> {
  return () =>
    Promise.resolve({
      ...rest,
      name: `tx ${usage.split(" ")[0]}`,
      usage: [`tx ${usage}`],
      examples: [[`muster tx ${example}`, "as text"], [`muster tx ${example} --json`, "as JSON"]],
      flags: CLIENT_FLAGS,
      async run(args, context) {
        const asked = request(args.positionals);
        const withinMs = timeoutOf(args);
        await using client = await FailoverClient.connect(context.ports(), membersOf(args), {
          withinMs,
        });
        const ask = remoteTransactions(client);
        const reply = await ask(asked, withinMs ?? 2 * TX_STEP_MS, undefined) as TxReply<Request>;
        check?.(reply);
        context.output.out(args.isOn("json") ? jsonLine(reply) : text(reply, context));
        return EXIT.done;
      },
    });
}

function idOf(word: string | undefined): string {
  const id = parseGid(word)?.id ?? word;
  if (isTransactionId(id)) return id;
  throw new UsageError(`Invalid transaction id "${word}": see muster tx list`);
}

function listText(
  { transactions, total }: TxOperations["list"][1],
  context: CommandContext,
): string | undefined {
  if (total === 0) return undefined;
  const rows = transactions.map((
    { id, state, ageMs, resources, owner },
  ) => [id, state, formatAge(ageMs), resources.join(",") || "-", owner ?? "-"]);
  const more = total > rows.length ? `\nand ${total - rows.length} more` : "";
  return tableOf(context, "ID STATE AGE RESOURCES OWNER", rows) + more;
}

function detailsText(details: TxDetails): string {
  const { id, state, ageMs, owner, reason, participants, branches } = details;
  const lines = (items: string[]): string | undefined => items.join("\n") || undefined;
  return fieldsOf({
    id,
    state,
    age: formatAge(ageMs),
    owner: owner ?? undefined,
    reason: reason?.message,
    participants: lines(participants.map(({ service, member }) => `${service} on ${member}`)),
    branches: lines(
      branches.map(({ gid, resource, status }) => `${resource ?? "hooks"} ${gid}: ${status}`),
    ),
    "waits for": details.waitingFor,
    "what to do": details.advice,
  });
}

function outcomeText({ outcome, finished }: TxOutcome): string {
  return finished ? outcome : `${outcome}; some branches are not finished yet`;
}
