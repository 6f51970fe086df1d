import {
  ClusterError,
  findMember,
  type JsonObject,
  type Message,
  type Millis,
  Semaphore,
} from "../../../base/core/mod.ts";
import { type MemberView, readMembersView } from "../../../base/wire/mod.ts";
import { ASKED_MS, MEMBERS_ASKED } from "./limits.ts";
import type { Client } from "../client.ts";

/** Identifies a member in a survey. */
export interface AskedMember {
  /** Its id. */
  readonly id: string;
  /** Its name. */
  readonly name: string;
}

/** A member that did not answer, and why. */
export interface SilentMember {
  /** The member. */
  readonly member: AskedMember;
  /** Why the request failed. */
  readonly error: ClusterError;
}

/** The replies and failures of a survey. */
export interface MemberAnswers<Answer> {
  /** Sorted by member name. */
  readonly answers: readonly { readonly member: AskedMember; readonly answer: Answer }[];
  /** The members that did not answer. */
  readonly silent: readonly SilentMember[];
}

/**
 * Runs `askEach` on all live members, or only on `node`.
 *
 * @throws {ClusterError} `UNKNOWN_MEMBER` if `node` names no member.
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

/** Queries members, `MEMBERS_ASKED` at a time. */
export async function askEach<Answer>(
  access: Pick<SurveyAccess, "timeoutMs" | "answerMs">,
  members: readonly MemberView[],
  ask: (member: MemberView, timeoutMs: Millis) => Promise<Answer>,
): Promise<MemberAnswers<Answer>> {
  const { answerMs = ASKED_MS } = access;
  const slots = new Semaphore(MEMBERS_ASKED);
  const answers: { member: AskedMember; answer: Answer }[] = [];
  const silent: SilentMember[] = [];
  const askOne = async (next: MemberView) => {
    const member = { id: next.id, name: next.name };
    try {
      answers.push({ member, answer: await ask(next, Math.min(access.timeoutMs, answerMs)) });
    } catch (thrown) {
      silent.push({ member, error: ClusterError.from(thrown) });
    }
  };
  await Promise.all(members.map((member) => slots.run(() => askOne(member))));
  answers.sort((a, b) => a.member.name.localeCompare(b.member.name));
  return { answers, silent };
}

/** A survey's connection to one member, which proxies calls to the others. */
export interface SurveyAccess {
  /** Calls services of any member. */
  readonly client: Pick<Client, "call">;
  /** The timeout of the next request. */
  readonly timeoutMs: Millis;
  /** How long each member has to answer, within `timeoutMs`. The default is `ASKED_MS`. */
  readonly answerMs?: Millis;
  /** Sends a request to the connected member, and returns the response without `type` and `id`. */
  ask(message: Message): Promise<JsonObject>;
}
