import {
  ClusterError,
  findMember,
  type JsonObject,
  type Message,
  type Millis,
  Semaphore,
} from "../../core/mod.ts";
import { type MemberView, readMembersView } from "../../wire/mod.ts";
import { ASKED_MS, MEMBERS_ASKED } from "./limits.ts";
import type { Client } from "../client.ts";

/** A member, as answers name it. */
export interface AskedMember {
  /** Who it is. */
  readonly id: string;
  /** What people call it. */
  readonly name: string;
}

/** A member that did not answer, and why. */
export interface SilentMember {
  /** Who it is. */
  readonly member: AskedMember;
  /** Why there is no answer. */
  readonly error: ClusterError;
}

/** What members answered, and who did not. */
export interface MemberAnswers<Answer> {
  /** By name. */
  readonly answers: readonly { readonly member: AskedMember; readonly answer: Answer }[];
  /** Who did not answer. */
  readonly silent: readonly SilentMember[];
}

/**
 * Asks all members that live, so many at once. One of an earlier version, which does not know the
 * service, is passed over.
 *
 * @param node the only one to ask; `undefined`: all.
 * @param ask asks one of them, in that time.
 * @throws {ClusterError} `UNKNOWN_MEMBER` when there is none of that name.
 */
export async function askMembers<Answer>(
  access: SurveyAccess,
  node: string | undefined,
  ask: (member: MemberView, timeoutMs: Millis) => Promise<Answer>,
): Promise<MemberAnswers<Answer>> {
  const { members } = readMembersView(await access.ask({ type: "members" }));
  const living = members.filter(({ state }) => state === "alive" || state === "suspect");
  return await askEach(access, node === undefined ? living : [findMember(members, node)], ask);
}

/** Asks those members, so many at once, and passes over those that do not know the service. */
export async function askEach<Answer>(
  access: Pick<SurveyAccess, "timeoutMs">,
  members: readonly MemberView[],
  ask: (member: MemberView, timeoutMs: Millis) => Promise<Answer>,
): Promise<MemberAnswers<Answer>> {
  const slots = new Semaphore(MEMBERS_ASKED);
  const answers: { member: AskedMember; answer: Answer }[] = [];
  const silent: SilentMember[] = [];
  const askOne = async (next: MemberView) => {
    const member = { id: next.id, name: next.name };
    try {
      answers.push({ member, answer: await ask(next, Math.min(access.timeoutMs, ASKED_MS)) });
    } catch (thrown) {
      const error = ClusterError.from(thrown);
      if (error.code !== "UNKNOWN_SERVICE") silent.push({ member, error });
    }
  };
  await Promise.all(members.map((member) => slots.run(() => askOne(member))));
  answers.sort((a, b) => a.member.name.localeCompare(b.member.name));
  return { answers, silent };
}

/** How a survey asks: all through one member, which passes on what is for others. */
export interface SurveyAccess {
  /** Calls services of any member. */
  readonly client: Pick<Client, "call">;
  /** How long to wait for the next answer. */
  readonly timeoutMs: Millis;
  /** Asks the member something: its answer without the fields of the envelope. */
  ask(message: Message): Promise<JsonObject>;
}
