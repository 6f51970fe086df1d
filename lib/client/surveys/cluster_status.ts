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
} from "../../core/mod.ts";
import type { MembersView, MemberView } from "../../wire/mod.ts";
import { Client } from "../client.ts";
import { MEMBERS_ASKED } from "./limits.ts";

/** One member, as it sees itself; what it did not say is `null`. */
export interface MemberStatus extends JsonObject {
  /** Who it is. */
  readonly id: string;
  /** What people call it. */
  readonly name: string;
  /** Where others dial it. */
  readonly address: string;
  /** As the asked node sees it, as the role. */
  readonly state: string;
  /** Its part in the agreement on the master. */
  readonly role: string;
  /** The version of the program. */
  readonly version: string | null;
  /** The newest term that it knows. */
  readonly term: number | null;
  /** The last entry of the log that its copy of the state has. */
  readonly appliedIndex: number | null;
  /** Entries that the master has and it has not. */
  readonly lag: number | null;
  /** 0: it keeps up. */
  readonly health: number | null;
  /** Since it was started. */
  readonly uptimeMs: number | null;
  /** Why it did not answer; `null` when it did. */
  readonly error: string | null;
}

/**
 * Asks each member itself how it is, all at once: a member that does not answer has a row that says
 * so. The dead are not asked.
 *
 * @param timeoutMs for all together.
 * @param relay asks observers, which an admin token cannot reach directly.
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

/** What came of the member's one address: to name another is no advice for a row. */
function reasonOf(error: unknown): string | undefined {
  const tried = error instanceof ClusterError ? error.details?.["tried"] : undefined;
  const [only] = Array.isArray(tried) ? tried : [];
  return isJsonObject(only) && typeof only["reason"] === "string" ? only["reason"] : undefined;
}

/** Names of members, with the entries that they lack, as the master says. */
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
