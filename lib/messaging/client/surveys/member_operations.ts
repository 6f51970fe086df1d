import {
  type Clock,
  ClusterError,
  type ErrorCode,
  findMember,
  isInDoubt,
  isJsonObject,
  isLive,
  type JsonObject,
  type Millis,
  Semaphore,
} from "../../../base/core/mod.ts";
import { readMembersView, stopRank } from "../../../base/wire/mod.ts";
import type { AskedMember, SurveyAccess } from "./asked_members.ts";
import { awaitStart, waitingIn } from "./awaited_start.ts";
import {
  askServing,
  type ClusterPrograms,
  clusterPrograms,
  type MemberProgram,
  programsNamed,
  programsOfGroup,
  splitWorker,
} from "./cluster_programs.ts";
import { awaitCopies } from "./copy_states.ts";
import { ASKED_BEFORE_CHANGE_MS, ASKED_BEFORE_CHANGE_PERCENT, ASKED_MS } from "./limits.ts";

/** What an operator asks of the members' programs. */
export type ProgramOperation =
  | { readonly op: "start" | "stop" | "restart" | "reload"; readonly program: string }
  | { readonly op: "start" | "stop" | "restart"; readonly group: string }
  | { readonly op: "scale"; readonly program: string; readonly workers: unknown }
  | { readonly op: "reload-config" };

/** How an operation ended on one member. */
export interface MemberResult {
  /** The member that it is about. */
  readonly member: AskedMember;
  /**
   * `unreachable`: it did not answer; if it was asked, it may still do the work. `skipped`: an
   * earlier member failed. `absent`: it does not have the program, group or file. `dead`: it was
   * not asked, and if it is only cut off, its programs run on until it returns.
   */
  readonly status: "done" | "failed" | "unreachable" | "skipped" | "absent" | "dead";
  /** Set if it is `failed` or `unreachable`. */
  readonly error: ClusterError | null;
  /** Whether the operation was sent to it. */
  readonly wasAsked: boolean;
  /** Its answer, if it is `done`. */
  readonly reply?: JsonObject;
  /** The application of the program or group, if it has one and the operation is `done`. */
  readonly app?: string;
}

/** Where and how an operation runs. */
export interface OperationOptions {
  /** Times the wait for a program that does not run at once. */
  readonly clock: Clock;
  /** Only this member. */
  readonly node?: string | undefined;
  /** Go one member at a time, and stop at the first failure, as reloads always do. */
  readonly isRolling?: boolean;
  /** Called as soon as each member's result is known. */
  readonly onResult?: (result: MemberResult) => void;
}

/** The errors that say nothing about the member's programs. */
const UNANSWERED: ReadonlySet<string> = new Set(["UNREACHABLE", "TIMEOUT", "UNKNOWN_MEMBER"]);

/**
 * Takes an operation through the members in order of name, and returns a result for each.
 * A member that cannot say what it runs in time is left out, and the others go on.
 *
 * @throws {UnknownProgram} if no member that answers has the program or group.
 */
export async function operateMembers(
  access: SurveyAccess,
  operation: ProgramOperation,
  { clock, node, isRolling = false, onResult }: OperationOptions,
): Promise<MemberResult[]> {
  const view = await access.ask({ type: "members" });
  const { members: all } = readMembersView(view);
  const survey = { ...access, answerMs: answerMsOf(access), ask: () => Promise.resolve(view) };
  const found = await clusterPrograms(survey, node);
  const targets = targetsOf(operation, found, node);
  const members = node !== undefined ? [findMember(all, node)] : all
    .filter(({ state, superseded, removed }) =>
      isLive(state) || (state === "dead" && !superseded && !removed)
    )
    .sort((a, b) =>
      stopRank(targets?.get(a.id)?.copy) - stopRank(targets?.get(b.id)?.copy) ||
      a.name.localeCompare(b.name)
    );
  const copies = [...targets?.values() ?? []].filter(({ copy }) => copy !== undefined);
  const replacesCopies = copies.length > 1 && ["restart", "reload"].includes(operation.op);
  const isParallel = !isRolling && !replacesCopies &&
    !["reload", "reload-config"].includes(operation.op);
  // Members pass such an order on to those that miss it.
  const isShared = node === undefined && ["start", "stop", "restart"].includes(operation.op);
  const sharing = isShared && { sharedAt: Math.floor(clock.wallTime()) };
  let hasStopped = false;
  const resultOf = async (member: AskedMember, isDead: boolean): Promise<MemberResult> => {
    const unasked = { member, error: null, wasAsked: false };
    const silence = found.silent.find((each) => each.member.id === member.id)?.error;
    if (silence !== undefined) return { ...unasked, status: "unreachable", error: silence };
    if (targets?.has(member.id) === false) {
      return { ...unasked, status: isDead ? "dead" : "absent" };
    }
    if (hasStopped) return { ...unasked, status: "skipped" };
    try {
      const request = { ...scoped(operation, targets?.get(member.id)), ...sharing };
      const reply = await send(access, member, request);
      if (replacesCopies) await awaitCopies(access, clock, copies);
      const { app } = request;
      return { member, status: "done", error: null, wasAsked: true, reply, ...app && { app } };
    } catch (thrown) {
      const error = withAdvice(ClusterError.from(thrown));
      if (node === undefined && error.details?.["noFile"]) return { ...unasked, status: "absent" };
      hasStopped = true;
      const status = UNANSWERED.has(error.code) ? "unreachable" : "failed";
      return { member, status, error, wasAsked: true };
    }
  };
  const slots = new Semaphore(isParallel ? members.length : 1);
  const isStart = ["start", "restart", "reload"].includes(operation.op);
  const waitingOf = ({ member, reply }: MemberResult) => isStart ? waitingIn(member, reply) : [];
  const results = await Promise.all(members.map(({ id, name, state }) =>
    slots.run(async () => {
      const result = await resultOf({ id, name }, state === "dead");
      if (waitingOf(result).length === 0) onResult?.(result);
      return result;
    })
  ));
  // The wait starts after all members were asked, since the last may hold the group's lock.
  const errors = await awaitStart(access, clock, results.flatMap(waitingOf));
  return results.map((result) => {
    if (waitingOf(result).length === 0) return result;
    const { member, wasAsked } = result;
    const error = errors.get(member.id);
    const final: MemberResult = error ? { member, wasAsked, status: "failed", error } : result;
    onResult?.(final);
    return final;
  });
}

/** The members that have this status. */
export function membersWith(
  results: readonly MemberResult[],
  wanted: MemberResult["status"],
): AskedMember[] {
  return results.filter(({ status }) => status === wanted).map(({ member }) => member);
}

/** The results as `--json` and the HTTP API list them. */
export function outcomesOf(results: readonly MemberResult[]): object[] {
  return results.map(({ member, status, error }) => ({ member, status, error }));
}

/** How long a member has to say what it runs: never less than for `muster ps`. */
function answerMsOf({ timeoutMs }: SurveyAccess): Millis {
  const shareMs = Math.floor(timeoutMs * ASKED_BEFORE_CHANGE_PERCENT / 100);
  return Math.max(ASKED_MS, Math.min(ASKED_BEFORE_CHANGE_MS, shareMs));
}

/** The ids of the members to ask, each with one of the programs; `undefined` for all. */
function targetsOf(
  operation: ProgramOperation,
  found: ClusterPrograms,
  node: string | undefined,
): Map<string, MemberProgram> | undefined {
  if (operation.op === "reload-config" && node !== undefined) return undefined;
  const programs = "program" in operation
    ? instancesFor(operation, found, node)
    : "group" in operation
    ? programsOfGroup(found, operation.group)
    // A file lists at least one program, so the other members have none.
    : found.programs.filter(({ app }) => app === undefined);
  return new Map(programs.map((program) => [program.member.id, program]));
}

/** Operations apply to whole programs, so a worker's name must not stop other workers. */
function instancesFor(
  { op, program }: { readonly op: string; readonly program: string },
  found: ClusterPrograms,
  node: string | undefined,
): readonly MemberProgram[] {
  const { name, worker } = splitWorker(program);
  const instances = programsNamed(found, name, node);
  // Each member numbers its own workers, so one name may stand for several.
  const hasOthers = worker !== undefined && (instances.length > 1 ||
    instances.some(({ workers }) => workers.some((each) => each.worker !== worker)));
  if (!hasOthers || (op !== "stop" && op !== "restart")) return instances;
  const reason =
    `Cannot ${op} one of several workers: muster ${op} ${name} applies to all of them, ` +
    `and with --node to those of one member`;
  throw new ClusterError("BAD_REQUEST", reason);
}

/** With the application and the full name, the right `deploy:APP` suffices. */
function scoped(
  operation: ProgramOperation,
  target: MemberProgram | undefined,
): ProgramOperation & { app?: string } {
  if (target === undefined || operation.op === "reload-config") return operation;
  const { app, program, group } = target;
  const name = "group" in operation ? { group: group as string } : { program };
  return { ...operation, ...name, ...app !== undefined && { app } };
}

async function send(access: SurveyAccess, to: AskedMember, operation: ProgramOperation) {
  const { client, timeoutMs } = access;
  if (operation.op !== "reload-config") return await askServing(access, to, operation, timeoutMs);
  const body = { type: "reload-config", remote: true };
  const reply = await client.call({ service: "muster.node", body, node: to.id, timeoutMs });
  return isJsonObject(reply) ? reply : {};
}

function withAdvice(error: ClusterError): ClusterError {
  if (!isInDoubt(error)) return error;
  const message = `${error.message}; it may still finish, so check with muster ps`;
  return new ClusterError(error.code as ErrorCode, message, {
    details: error.details ?? {},
    cause: error,
  });
}
