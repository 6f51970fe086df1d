/** Delivers an alert by SMTP with nodemailer. This file is loaded only for mail channels. */
import { once } from "node:events";
import { connect } from "node:net";
import MailComposer from "npm:nodemailer@11.4.1/lib/mail-composer";
import SMTPConnection from "npm:nodemailer@11.4.1/lib/smtp-connection";
import { onAbort } from "../../../base/core/mod.ts";
import type { Message } from "../ledger/mod.ts";
import { type Channel, credentialsOf, mailOptionsOf, portOf } from "./channel.ts";
import { DeliveryError } from "./delivery_error.ts";
import { textOf, titleOf } from "./text.ts";

/** What the server refused, by nodemailer's error code. */
const REFUSALS: Readonly<Record<string, string>> = {
  EAUTH: "the login",
  EENVELOPE: "the sender or a recipient",
  EMESSAGE: "the message",
  ETLS: "STARTTLS, which is required without tls=off",
};

/** Submits a message as plain text. */
export async function sendMail(
  channel: Channel,
  message: Message,
  signal: AbortSignal,
): Promise<void> {
  const url = new URL(channel.url);
  const { from, to, isPlain } = mailOptionsOf(url);
  const domain = from.slice(from.indexOf("@") + 1);
  const content = await new MailComposer({
    from,
    to,
    subject: titleOf(message),
    text: textOf(message),
    date: new Date(message.at),
    messageId: `<${message.id}@${domain}>`,
    headers: { "Auto-Submitted": "auto-generated" },
  }).compile().build();

  const secure = url.protocol === "smtps:";
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const port = portOf(url);
  // Given a socket and a client name, nodemailer needs no Deno permission besides the network.
  const socket = connect({ host, port }).on("error", () => {});
  const smtp = new SMTPConnection({
    connection: socket,
    name: domain,
    host,
    port,
    secure,
    requireTLS: !isPlain,
    ignoreTLS: isPlain,
    tls: channel.ca ? { ca: channel.ca } : {},
  });
  const failed = Promise.withResolvers<never>();
  failed.promise.catch(() => {});
  smtp.on("error", failed.reject).on("end", () => failed.reject(new Error("closed")));
  const stopListening = onAbort(signal, () => failed.reject(signal.reason));
  // Awaits one callback-style SMTP command, and rejects early on a disconnect or an abort.
  const step = <Result>(start: (done: (error?: unknown, result?: Result) => void) => void) =>
    new Promise<Result | undefined>((resolve, reject) => {
      failed.promise.catch(reject);
      start((error, result) => error ? reject(error) : resolve(result));
    });
  try {
    await once(socket, "connect", { signal });
    await step((done) => smtp.connect(done));
    const credentials = credentialsOf(url);
    if (credentials) await step((done) => smtp.login(credentials, done));
    const sent = await step<{ rejected: string[] }>((done) =>
      smtp.send({ from, to }, content, done)
    );
    smtp.quit();
    // If only some recipients are refused, a real alert counts as delivered, because each retry
    // would mail the others again. A test message fails, so that the operator finds out.
    if (sent?.rejected.length && message.isTest) {
      throw new DeliveryError(`it refused ${sent.rejected.length} of ${to.length} recipients`);
    }
  } catch (error) {
    throw translateSmtpError(error);
  } finally {
    stopListening();
    smtp.close();
    socket.destroy();
  }
}

/** Converts an SMTP error reply to a `DeliveryError`. Other errors are returned unchanged. */
function translateSmtpError(error: unknown): unknown {
  const { code = "", responseCode } = error as { code?: string; responseCode?: number };
  if (!responseCode || responseCode > 599) return error;
  return new DeliveryError(`it answered ${responseCode} to ${REFUSALS[code] ?? "the connection"}`, {
    isRejected: code === "EMESSAGE" && responseCode >= 500,
  });
}
