import {
  ClusterError,
  isJsonObject,
  type Json,
  type JsonObject,
  messageOf,
  type Millis,
  parseAddress,
  type Ports,
  Semaphore,
} from "../../../base/core/mod.ts";
import type { MembersView, MemberView } from "../../../base/wire/mod.ts";
import { Client } from "../client.ts";
import { MEMBERS_ASKED } from "./limits.ts";

/** A member's own status. Unreported values are `null`. */
export interface MemberStatus extends JsonObject {
  /** Its id. */
  readonly id: string;
  /** Its name. */
  readonly name: string;
  /** Its advertised address. */
  readonly address: string;
  /** Its state, as the connected member sees it. */
  readonly state: string;
  /** Its role in consensus, as the connected member sees it. */
  readonly role: string;
  /** Its version of Muster. */
  readonly version: string | null;
  /** The newest term that it knows. */
  readonly term: number | null;
  /** The last log index applied to its replica. */
  readonly appliedIndex: number | null;
  /** Log entries by which it is behind the master. */
  readonly lag: number | null;
  /** Its local health score; 0 is healthy. */
  readonly health: number | null;
  /** Its uptime. */
  readonly uptimeMs: number | null;
  /** Why it did not answer; `null` when it did. */
  readonly error: string | null;
}

/**
 * Fetches the status of each member that is not dead, concurrently. Failures appear in `error`.
 *
 * @param timeoutMs for all members together.
 * @param relay reaches observers, which an admin token cannot connect to directly.
 */
export async function clusterStatus(
  ports: Ports,
  view: MembersView,
  timeoutMs: Millis,
  relay?: Pick<Client, "requestOf">,
): Promise<MemberStatus[]> {
  const giveUpAt = ports.clock.now() + timeoutMs;
  const members = view.members.filter(({ state }) => state !== "left" && state !== "guest");
  const answers = new Map<string, JsonObject | ClusterError>();
  const asked = members.filter(({ state }) => state !== "dead");
  const slots = new Semaphore(MEMBERS_ASKED);
  const askOne = async (next: MemberView): Promise<void> => {
    const leftMs = () => Math.round(giveUpAt - ports.clock.now());
    const relayed = next.role === "observer" && leftMs() > 1
      ? await relay?.requestOf(next.id, { type: "status" }, Math.ceil(leftMs() / 2))
        .catch(() => undefined)
      : undefined;
    answers.set(next.id, relayed ?? await statusOf(ports, next, leftMs()));
  };
  await Promise.all(asked.map((member) => slots.run(() => askOne(member))));
  const master = view.master === null ? undefined : answers.get(view.master);
  const lags = master === undefined || master instanceof ClusterError ? {} : lagsOf(master);
  return members.map((member) => memberStatus(member, answers.get(member.id), lags));
}

async function statusOf(
  ports: Ports,
  { id, address }: MemberView,
  timeoutMs: Millis,
): Promise<JsonObject | ClusterError> {
  if (timeoutMs < 1) return new ClusterError("TIMEOUT", "it was not asked in time");
  const startedAt = ports.clock.now();
  try {
    await using client = await Client.connect(ports, [parseAddress(address)], timeoutMs);
    if (client.target.id !== id) throw new ClusterError("UNREACHABLE", "another node is there");
    const leftMs = Math.max(1, Math.round(timeoutMs - (ports.clock.now() - startedAt)));
    return await client.request({ type: "status" }, leftMs) as JsonObject;
  } catch (error) {
    const reason = reasonOf(error);
    if (error instanceof ClusterError && reason === undefined) return error;
    return new ClusterError("UNREACHABLE", reason ?? messageOf(error), { cause: error });
  }
}

/** The bare connection failure, since the advice to try another address does not apply here. */
function reasonOf(error: unknown): string | undefined {
  const tried = error instanceof ClusterError ? error.details?.["tried"] : undefined;
  const [only] = Array.isArray(tried) ? tried : [];
  return isJsonObject(only) && typeof only["reason"] === "string" ? only["reason"] : undefined;
}

/** Each member's lag in log entries by name, from the master's status. */
function lagsOf(status: JsonObject): Record<string, Json> {
  const consensus = isJsonObject(status["consensus"]) ? status["consensus"] : {};
  return isJsonObject(consensus["lag"]) ? consensus["lag"] as Record<string, Json> : {};
}

function memberStatus(
  { id, name, address, state, role }: MemberView,
  answer: JsonObject | ClusterError | undefined,
  lags: Readonly<Record<string, Json>>,
): MemberStatus {
  const said = answer === undefined || answer instanceof ClusterError ? {} : answer;
  const consensus = isJsonObject(said["consensus"]) ? said["consensus"] : {};
  const error = answer instanceof ClusterError ? answer.message : null;
  return {
    id,
    name,
    address,
    state,
    role,
    version: typeof said["version"] === "string" ? said["version"] : null,
    term: numberOf(said["term"]),
    appliedIndex: numberOf(consensus["appliedIndex"]),
    lag: role === "master" && answer === said ? 0 : numberOf(lags[name]),
    health: numberOf(said["health"]),
    uptimeMs: numberOf(said["uptimeMs"]),
    error: answer === undefined ? "it is dead, and was not asked" : error,
  };
}

function numberOf(value: unknown): number | null {
  return typeof value === "number" ? value : null;
}
