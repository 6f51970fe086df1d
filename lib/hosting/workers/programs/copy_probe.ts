/**
 * The HTTP probe that asks one copy (replica) of a replicated program for its role. Status 200
 * means that it is the primary. A JSON body can add its readiness and replication lag.
 */
import { request } from "node:http";
import {
  type Clock,
  firstWords,
  isInteger,
  onAbort,
  setAwakeTimer,
  tryParseObject,
} from "../../../base/core/mod.ts";
import { codeOfNote } from "../../../base/migrations/releases/mod.ts";
import { COPY_NOTE_CHARACTERS, type CopyStatus } from "../../../base/wire/mod.ts";
import { CHECK_TIMEOUT_MS, COPY_ANSWER_CHARACTERS } from "../limits.ts";

type Answer = Omit<CopyStatus, "id">;

/** Requests a worker's `tcp.primary` URL. Resolves to `undefined` on an error or a timeout. */
export function askCopy(
  clock: Clock,
  url: string,
  signal: AbortSignal,
): Promise<Answer | undefined> {
  return new Promise((resolve) => {
    const end = (answer?: Answer): void => {
      timer.cancel();
      stopListening();
      attempt.destroy();
      resolve(answer);
    };
    const headers = { "user-agent": "muster-health-check", connection: "close" };
    const attempt = request(url, { headers, agent: false }, (response) => {
      let body = "";
      const finish = (): void => end(readAnswer(response.statusCode, body));
      response.setEncoding("utf8");
      response.on("error", () => end());
      response.on("end", finish);
      response.on("data", (text) => {
        body += text;
        if (body.length > COPY_ANSWER_CHARACTERS) finish();
      });
    }).on("error", () => end()).end();
    const timer = setAwakeTimer(clock, CHECK_TIMEOUT_MS, () => end());
    const stopListening = onAbort(signal, () => end());
  });
}

/** Reads a worker's response. Its body is optional, and so is each field. */
export function readAnswer(status: number | undefined, body: string): Answer {
  const { ready, failing, canTakeOver, lagBytes, needsRestart, note, noteCode = codeOfNote(note) } =
    tryParseObject(body) ?? {};
  const isPrimary = status === 200;
  const isReady = ready !== false;
  return {
    isPrimary,
    isReady,
    canTakeOver: !isPrimary && isReady && canTakeOver !== false,
    ...!isReady && failing === true && { isFailing: true },
    ...isInteger(lagBytes, 0) && { lagBytes },
    ...needsRestart === true && { needsRestart },
    ...typeof note === "string" && note !== "" &&
      { note: firstWords(note, COPY_NOTE_CHARACTERS) },
    ...noteCode === "ONE_COPY" && { noteCode },
  };
}
