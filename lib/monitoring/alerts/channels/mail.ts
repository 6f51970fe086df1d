import { once } from "node:events";
import { connect } from "node:net";
import MailComposer from "npm:nodemailer@11.4.1/lib/mail-composer";
import SMTPConnection from "npm:nodemailer@11.4.1/lib/smtp-connection";
import { onAbort } from "../../../base/core/mod.ts";
import type { Message } from "../ledger/mod.ts";
import { type Channel, credentialsOf, mailOptionsOf, portOf } from "./channel.ts";
import { DeliveryError } from "./delivery_error.ts";
import { textOf, titleOf } from "./text.ts";

/** By the library's error code. */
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
  // With our own socket and name, the library needs no permission besides the network.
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
    // A retry would flood the other recipients, so only a test fails for this.
    if (sent?.rejected.length && message.isTest) {
      throw new DeliveryError(`it refused ${sent.rejected.length} of ${to.length} recipients`);
    }
  } catch (error) {
    throw explained(error);
  } finally {
    stopListening();
    smtp.close();
    socket.destroy();
  }
}

function explained(error: unknown): unknown {
  const { code = "", responseCode } = error as { code?: string; responseCode?: number };
  if (!responseCode || responseCode > 599) return error;
  return new DeliveryError(`it answered ${responseCode} to ${REFUSALS[code] ?? "the connection"}`, {
    isRejected: code === "EMESSAGE" && responseCode >= 500,
  });
}
