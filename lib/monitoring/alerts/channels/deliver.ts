import type { Clock } from "../../../base/core/mod.ts";
import type { Message } from "../ledger/mod.ts";
import { type Channel, portOf } from "./channel.ts";
import { DeliveryError } from "./delivery_error.ts";
import { type Receipt, sendRequest } from "./http.ts";
import { DELIVERY_MS } from "./limits.ts";

/**
 * Makes one attempt, with a timeout, to deliver an alert message by HTTP or SMTP. It leaves no
 * connection open.
 *
 * @throws {DeliveryError} unless the channel has accepted the message.
 */
export async function deliver(
  clock: Clock,
  channel: Channel,
  message: Message,
  stopped: AbortSignal,
): Promise<Receipt> {
  // The permission is checked first, because Deno's prompt for it would block the node.
  const url = new URL(channel.url);
  const host = `${url.hostname}:${portOf(url)}`;
  if (Deno.permissions.querySync({ name: "net", host }).state !== "granted") {
    throw new DeliveryError("the node needs --allow-net for its host");
  }
  const timeout = new AbortController();
  const timer = clock.setTimer(DELIVERY_MS, () => timeout.abort());
  const signal = AbortSignal.any([stopped, timeout.signal]);
  try {
    if (channel.kind !== "mail") return await sendRequest(clock, channel, message, signal);
    await (await loadMail())(channel, message, signal);
    return {};
  } catch (error) {
    if (!timeout.signal.aborted) throw DeliveryError.from(error);
    // With smtp:// on a TLS port, both sides wait: the server for a TLS handshake, and the client
    // for an SMTP greeting.
    const hint = url.protocol === "smtp:" ? ": a TLS port, such as 465, needs smtps://" : "";
    throw new DeliveryError(`it did not answer within ${DELIVERY_MS / 1_000} s${hint}`);
  } finally {
    timer.cancel();
  }
}

/** Loads the mail library, and returns the function that sends. */
export async function loadMail(): Promise<
  (channel: Channel, message: Message, signal: AbortSignal) => Promise<void>
> {
  try {
    return (await import("./mail.ts")).sendMail;
  } catch {
    throw new DeliveryError("the node cannot load the npm package nodemailer");
  }
}
