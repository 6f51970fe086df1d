import {
  type Address,
  CALL_TIMEOUT_MS,
  DEFAULT_PORT,
  DIAL_MS,
  FIRST_DIAL_MS,
  type JsonObject,
  type Message,
  type Millis,
  type Ports,
} from "../../base/core/mod.ts";
import { Client } from "../../messaging/client/mod.ts";
import type { CommandContext } from "../context.ts";
import { addressesOf, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";

/** Where requests go, and with which credentials. */
export interface ClusterTarget {
  /** The I/O interfaces. `ports.network` presents the token, and tunnels through SSH if needed. */
  readonly ports: Ports;
  /** The members to try. */
  readonly addresses: readonly Address[];
  /** Overrides each operation's default timeout, and also limits connecting. */
  readonly timeoutMs: Millis | undefined;
}

/** A command's connection to a cluster. */
export interface ClusterAccess {
  readonly client: Client;
  /** When the command started, on the monotonic clock. */
  readonly startedAt: Millis;
  /** The timeout for the next request: the command's remaining time, if it has a deadline. */
  readonly timeoutMs: Millis;
  /** Sends a request, and returns the reply without `type` and `id`. */
  ask(message: Message): Promise<JsonObject>;
}

/** How long a command may take. */
export interface CommandTime {
  /** For the whole command; usually `--timeout`. */
  readonly wholeMs?: Millis | undefined;
  /** For each request, if `wholeMs` is unset. */
  readonly eachMs?: Millis;
}

/** The target that `--clusterip` and `--timeout` describe. */
export function targetOf(args: ParsedArguments, context: CommandContext): ClusterTarget {
  return { ports: context.ports(), addresses: membersOf(args), timeoutMs: timeoutOf(args) };
}

/** Like `withConnection`, with the target in a command's flags. */
export async function withClient<T>(
  args: ParsedArguments,
  context: CommandContext,
  use: (access: ClusterAccess) => Promise<T>,
  time: CommandTime = { wholeMs: timeoutOf(args) },
  addresses: readonly Address[] = membersOf(args),
): Promise<T> {
  const target = { ports: context.ports(), addresses, timeoutMs: timeoutOf(args) };
  return await withConnection(target, use, time);
}

/**
 * Connects to the first of `addresses` that answers, runs `use`, and disconnects. Throws
 * `NO_CLUSTER` if none answers.
 */
export async function withConnection<T>(
  { ports, addresses, timeoutMs }: ClusterTarget,
  use: (access: ClusterAccess) => Promise<T>,
  time: CommandTime = { wholeMs: timeoutMs },
): Promise<T> {
  const { wholeMs, eachMs = CALL_TIMEOUT_MS } = time;
  const startedAt = ports.clock.now();
  // Without --timeout, every address is tried. A watch's --timeout also limits connecting.
  const withinMs = wholeMs ?? timeoutMs;
  const patienceMs = timeoutMs ?? FIRST_DIAL_MS;
  await using client = await Client.connect(ports, addresses, DIAL_MS, { withinMs, patienceMs });
  const leftMs = () =>
    wholeMs === undefined
      ? eachMs
      : Math.max(1, Math.ceil(startedAt + wholeMs - ports.clock.now()));
  return await use({
    client,
    startedAt,
    get timeoutMs() {
      return leftMs();
    },
    ask: async (message) => {
      const { type: _type, id: _id, ...answer } = await client.request(message, leftMs());
      return answer;
    },
  });
}

/** The members to try: those of `--clusterip`, or the default local address. */
export function membersOf(args: ParsedArguments): Address[] {
  const named = addressesOf(args, "clusterip");
  return named.length > 0 ? named : [{ host: "127.0.0.1", port: DEFAULT_PORT }];
}

/**
 * Only the first address of `--clusterip`, for commands that target one specific node. They must
 * not fail over, since the rest of the list is often the same on all machines.
 */
export function askedNodeOf(args: ParsedArguments): Address[] {
  return membersOf(args).slice(0, 1);
}
