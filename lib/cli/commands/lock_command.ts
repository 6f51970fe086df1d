import {
  ClusterError,
  LEADER_WAIT_MS,
  LEASE_MAX_MS,
  LEASE_MIN_MS,
  LEASE_TTL_MS,
  MEMBERS_SILENT_MS,
  type Millis,
  type Timer,
} from "../../base/core/mod.ts";
import { acquireLock, type StateEngine } from "../../cluster/state/access/mod.ts";
import { ClientEngine, FailoverClient } from "../../messaging/client/mod.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { parseDuration, sanitize } from "../terminal/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import { checkProgram, PROGRAM_DETAILS, supervise } from "../programs/supervise.ts";
import { shutdownSignal } from "../programs/shutdown_signal.ts";
import { UsageError } from "../exit_code.ts";
import { membersOf } from "../access/with_client.ts";

/** The wait after which the user is told what the command is waiting for. */
const NOTICE_MS: Millis = 1_000;
/** The minimum timeout of one attempt, however short the lock's TTL. */
const SHORTEST_TRY_MS: Millis = 500;

/** `muster lock NAME -- CMD…`: runs a program while holding a lock. */
export const lockCommand: Command = {
  name: "lock",
  summary: "run a program while holding a lock",
  usage: ["lock NAME [FLAGS] -- CMD [ARGUMENTS]"],
  flags: [
    {
      name: "ttl",
      value: "DURATION",
      summary: "how long the lock lasts after its holder dies (10s)",
    },
    { name: "try", summary: "fail instead of waiting if the lock is held" },
    { ...TIMEOUT_FLAG, summary: "how long to wait for the lock, like 30s or 5m (forever)" },
    CLUSTER_FLAG,
    { ...JSON_FLAG, summary: "print errors as JSON; CMD's output is unchanged" },
  ],
  details:
    "Waits for the lock, runs CMD, releases the lock, and exits with CMD's exit code. CMD gets " +
    "MUSTER_LOCK_NAME, MUSTER_LOCK_LEASE (for kv put --lease) and MUSTER_LOCK_TOKEN, an " +
    "increasing fencing token. The resource that CMD writes to should reject any token below " +
    "the highest it has seen.\n" +
    "If the contacted member dies, another is used. A lock that cannot be renewed is lost " +
    "within its TTL: CMD gets SIGTERM, then SIGKILL after 5 s. The exit code is 1 if the lock " +
    "is lost or not acquired. If a different cluster answers at the address, the lock is lost " +
    "immediately and the exit code is 4.\n" +
    PROGRAM_DETAILS,
  examples: [
    ["muster lock nightly -- ./backup.sh /data", "one machine at a time"],
    ["muster lock --try nightly -- ./backup.sh", "skip the run if the lock is held"],
    ["muster locks nightly", "show the holder and the waiters"],
  ],
  arguments: [2, Infinity],
  async run(args, context) {
    const [name = "", ...command] = args.positionals;
    const ttlMs = ttlOf(args);
    const supervising = await checkProgram(context, command, args.isOn("json"));
    const ports = context.ports();
    // One listener covers the whole command: a signal between two would kill us and orphan CMD.
    using heard = shutdownSignal(context, undefined, "every");
    const { signal } = heard;
    const timeoutMs = timeoutOf(args);
    const giveUpAt = ports.clock.now() + (timeoutMs ?? Infinity);
    const bounds = { signal, withinMs: timeoutMs };
    await using client = await FailoverClient.connect(ports, membersOf(args), bounds)
      .catch((error) => {
        throw signal.aborted ? givenUp(name) : error;
      });
    const notice = new LockNotice(context, name, args.isOn("json"));
    const engine = engineThrough(client, context, notice);
    const leftMs = timeoutMs && Math.max(1, Math.ceil(giveUpAt - ports.clock.now()));
    const wait = !args.isOn("try");
    await using lock = await acquireLock(engine, name, { ttlMs, wait, signal, timeoutMs: leftMs })
      .finally(() => notice.end());
    // The signal may have arrived just as the lock was acquired.
    if (signal.aborted) throw givenUp(name);
    const code = await supervise(
      supervising,
      command,
      {
        MUSTER_LOCK_NAME: name,
        MUSTER_LOCK_TOKEN: String(lock.token),
        MUSTER_LOCK_LEASE: String(lock.lease.id),
      },
      heard,
      lock.signal,
    );
    if (!lock.signal.aborted) return code;
    const { code: errorCode, message, details } = ClusterError.from(lock.signal.reason);
    throw ClusterError.from({
      code: errorCode,
      message: `The lock "${name}" was lost, so the program was stopped: ${message}`,
      details,
    });
  },
};

/** A state engine whose attempts are short enough that one timeout cannot lose the lock. */
function engineThrough(
  client: FailoverClient,
  context: CommandContext,
  notice: LockNotice,
): StateEngine {
  return new ClientEngine(
    context.ports().clock,
    client,
    (request, withinMs) => {
      const waitMs = request.op === "watch" ? request.waitMs : undefined;
      const longestTryMs = notice.isOver ? LEADER_WAIT_MS : NOTICE_MS;
      const tryMs = typeof waitMs === "number"
        ? waitMs + SHORTEST_TRY_MS
        : Math.max(SHORTEST_TRY_MS, Math.min(longestTryMs, withinMs / 3));
      // However long the TTL, give up when all members are silent.
      const timeoutMs = typeof waitMs === "number" ? tryMs : Math.min(withinMs, MEMBERS_SILENT_MS);
      const onFailure = (error: ClusterError) => notice.failed(error);
      return { timeoutMs, tryMs, onFailure };
    },
  );
}

/** Prints what the command is waiting for, whenever that changes. */
class LockNotice {
  isOver = false;
  readonly #context: CommandContext;
  readonly #waiting: string;
  readonly #timer: Timer;
  /** The last reason printed; `undefined` before `NOTICE_MS`, since most locks are free. */
  #said: string | undefined;
  #trouble: string | undefined;

  constructor(context: CommandContext, name: string, asJson: boolean) {
    this.#context = context;
    this.#waiting = `waiting for the lock "${sanitize(name)}"`;
    this.#timer = context.ports().clock.setTimer(NOTICE_MS, () => {
      this.isOver = this.isOver || asJson;
      this.#say(this.#trouble ?? "");
    });
  }

  /** Records a failed attempt. Only a missing quorum is worth reporting. */
  failed({ code, message }: ClusterError): void {
    this.#trouble = code === "NO_QUORUM" ? `: ${sanitize(message)}` : undefined;
    if (this.#said !== undefined) this.#say(this.#trouble ?? this.#said);
  }

  end(): void {
    this.isOver = true;
    this.#timer.cancel();
  }

  #say(why: string): void {
    if (this.isOver || why === this.#said) return;
    this.#said = why;
    this.#context.output.err(`muster: ${this.#waiting}${why}`);
  }
}

function givenUp(name: string): ClusterError {
  return new ClusterError("CANCELLED", `Stopped waiting for the lock "${name}"`);
}

function ttlOf(args: ParsedArguments): Millis {
  const text = args.text("ttl");
  const ttlMs = text === undefined ? LEASE_TTL_MS : parseDuration(text);
  if (ttlMs >= LEASE_MIN_MS && ttlMs <= LEASE_MAX_MS) return ttlMs;
  throw new UsageError(
    `Invalid ${args.sourceOf("ttl")} "${text}": expected ${LEASE_MIN_MS}ms to 24h`,
  );
}
