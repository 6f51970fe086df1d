import { ETCD_CODES, type EtcdClient, EtcdError } from "../../base/etcd_protocol/mod.ts";
import { ClusterError, type ErrorCode, type Ports, retry } from "../../base/core/mod.ts";
import type { Engine } from "../../cluster/state/mod.ts";
import type { EventListener } from "../../base/wire/mod.ts";
import { EtcdEngine } from "./engine/mod.ts";
import { endpointText } from "./endpoint_notes.ts";
import { EtcdLeadership } from "./etcd_leadership.ts";
import { EtcdLockReport } from "./etcd_lock_report.ts";
import { EtcdState } from "./etcd_state.ts";

/** Milliseconds that a starting node waits for a name: twice what CoreDNS caches a miss. */
const NAME_WAIT_MS = 60_000;

/** Our error codes for etcd's permanent refusals. */
const REFUSALS: Readonly<Record<number, ErrorCode>> = {
  [ETCD_CODES.UNAUTHENTICATED]: "UNAUTHENTICATED",
  [ETCD_CODES.INVALID_ARGUMENT]: "UNAUTHENTICATED",
  [ETCD_CODES.PERMISSION_DENIED]: "FORBIDDEN",
};

/**
 * Checks that etcd is usable, and returns the `Engine` that stores a node's state there.
 *
 * @param client closed when the node stops, or if this fails.
 * @param listener warned while waiting for DNS; `signal` cancels that wait.
 * @throws {ClusterError} `NO_CLUSTER` if no endpoint responds in 5 s, with each one's error;
 * `UNAUTHENTICATED` or `FORBIDDEN` if etcd refuses this node.
 */
export async function engineOnEtcd(
  client: EtcdClient,
  { clock, random }: Pick<Ports, "clock" | "random">,
  prefix: string,
  listener?: EventListener,
  signal?: AbortSignal,
): Promise<Engine> {
  let failed = (_: ClusterError) => {};
  const onFailed = (error: ClusterError) => failed(error);
  const engine = new EtcdEngine({ client, clock, random, prefix, onFailed });
  try {
    await checkRights(client, prefix);
    await retry(clock, () => engine.start(), {
      pauseMs: 0,
      giveUpAt: clock.now() + NAME_WAIT_MS,
      signals: [signal],
      shouldRetry: (error) => {
        const names = client.endpoints().filter(({ isUnresolved }) => isUnresolved);
        const isOutage = error instanceof ClusterError && error.retryable;
        if (names.length === 0 || !isOutage || refusalBehind(error) !== undefined) return false;
        const message = `Waiting for DNS to resolve etcd at ${names.map(endpointText).join(", ")}`;
        listener?.({ event: "warning", code: "UNREACHABLE", message });
        return true;
      },
    });
  } catch (error) {
    engine.stop();
    const found = startError(error, client, prefix);
    client.close();
    throw found;
  }
  return ({ node, profile, names, membership, rpc, tables, electorate, tracer, isGroupLock }) => {
    failed = (error) => node.fail(error);
    const dependencies = { client, engine, prefix, tables };
    const consensus = new EtcdLeadership(
      node,
      profile,
      names,
      membership,
      rpc,
      dependencies,
      electorate,
    );
    const locks = new EtcdLockReport(engine);
    const close = () => client.close();
    const state = new EtcdState(
      node.ports,
      consensus,
      rpc,
      engine,
      locks,
      tables,
      close,
      tracer,
      isGroupLock,
    );
    return { consensus, state, identity: { kind: "etcd", id: engine.id ?? prefix } };
  };
}

/** Fails at once on bad credentials or rights, rather than after the retries. */
async function checkRights(client: EtcdClient, prefix: string): Promise<void> {
  const key = new TextEncoder().encode(`${prefix}cluster`);
  try {
    await client.call("range", { key, countOnly: true, serializable: true });
  } catch (error) {
    if (error instanceof EtcdError && error.code in REFUSALS) throw error;
  }
}

/** Explains to the operator why etcd is unusable. */
function startError(error: unknown, client: EtcdClient, prefix: string): unknown {
  const refusal = refusalBehind(error);
  const tried = client.endpoints().map(endpointText).join(", ");
  if (refusal !== undefined) {
    const code = REFUSALS[refusal.code] as ErrorCode;
    const advice = code === "FORBIDDEN"
      ? `grant that user readwrite on the prefix "${prefix}"`
      : "check --state-user and its password, or --state-ca, --state-cert and --state-key";
    return new ClusterError(code, `etcd refuses this node: ${refusal.message}; ${advice}`);
  }
  if (!(error instanceof ClusterError)) return error;
  if (error.code !== "NO_QUORUM" && error.code !== "TIMEOUT") return error;
  return new ClusterError(
    "NO_CLUSTER",
    `No etcd answers at ${tried}: check that it is running and has a leader`,
    { details: { tried: client.endpoints() } },
  );
}

function refusalBehind(error: unknown): EtcdError | undefined {
  if (error instanceof EtcdError) return error.code in REFUSALS ? error : undefined;
  return error instanceof Error && error.cause !== undefined
    ? refusalBehind(error.cause)
    : undefined;
}
