/** Parses and validates the URL that an operator gives for an alert channel. */
import { badRequest } from "../../../base/core/mod.ts";
import { upgradeChannel, type WrittenChannel } from "../../../base/migrations/alerts/mod.ts";
import type { ChannelKind } from "../protocol/mod.ts";
import { MAIL_RECIPIENTS } from "./limits.ts";
import {
  kindOf,
  MAIL_FORM,
  schemeAdvice,
  whyUnusableForHeartbeats,
  whyUnusableForMessages,
} from "./receivers.ts";

/** A destination for alerts. It is stored as a secret. */
export interface Channel {
  /** The message format, or `heartbeat` for regular pings to an uptime monitor. */
  readonly kind: ChannelKind;
  /** The address, with any credentials. */
  readonly url: string;
  /** The certificates of a private CA, in PEM. */
  readonly ca?: string;
}

const DEFAULT_PORTS: Readonly<Record<string, number>> = {
  "http:": 80,
  "https:": 443,
  "smtp:": 587,
  "smtps:": 465,
};
const MAIL_ADDRESS = /^[\w.!#$%&'*+/=?^`{|}~-]+@[a-z\d.-]+$/i;
const ENCODING_ADVICE = "percent-encode any / ? # % or space in the user name and password";

/**
 * Validates a channel, and infers its kind from the URL if none is given.
 *
 * @throws {ClusterError} `BAD_REQUEST`, which never quotes the URL, since that has credentials.
 */
export function parseChannel(
  given: { url: string; kind?: ChannelKind | undefined; ca?: string | undefined },
): Channel {
  const text = unwrapped(given.url);
  const url = parseUrl(text);
  const reason = unusableReason(url, given.kind);
  if (reason) throw badRequest(reason);
  checkCharacters(text);
  // Decoding the credentials throws if their percent-encoding is invalid.
  credentialsOf(url);
  const inferred = kindOf(url);
  const kind = given.kind ?? inferred;
  if ((kind === "mail") !== (inferred === "mail")) {
    throw badRequest(`A ${kind} channel needs an ${kind === "mail" ? "SMTP" : "HTTP"} URL`);
  }
  if (kind === "mail") mailOptionsOf(url);
  if (kind === "ntfy" && !/\/[\w-]{1,64}$/.test(url.pathname)) {
    throw badRequest("An ntfy URL must end with its topic");
  }
  if (kind === "telegram" && !url.searchParams.get("chat_id")) {
    throw badRequest("A Telegram URL must end with ?chat_id=ID");
  }
  if (given.ca?.includes("-----BEGIN CERTIFICATE-----") === false) {
    throw badRequest("The CA file has no certificate in PEM format");
  }
  return { kind, url: url.href, ...given.ca && { ca: given.ca } };
}

/** Why the service behind a URL cannot serve as this kind of channel, if that is known. */
function unusableReason(url: URL, kind: ChannelKind | undefined): string | undefined {
  if (kind === "heartbeat") return whyUnusableForHeartbeats(url);
  // An explicit kind overrides what the URL suggests about the service.
  return kind === undefined ? whyUnusableForMessages(url) : undefined;
}

/** A channel as it is used, from the JSON in its secret. */
export function readChannel(stored: WrittenChannel<ChannelKind>): Channel {
  return upgradeChannel(stored, kindOf);
}

/** The URL's port, or the default port of its scheme. */
export function portOf({ port, protocol }: URL): number {
  return Number(port || DEFAULT_PORTS[protocol]);
}

/** The user name and password in a URL, if it has either. */
export function credentialsOf(url: URL): { user: string; pass: string } | undefined {
  if (url.username === "" && url.password === "") return undefined;
  return { user: decode(url.username), pass: decode(url.password) };
}

/** The options in an SMTP URL. `isPlain` means without TLS. */
export function mailOptionsOf(url: URL): { from: string; to: string[]; isPlain: boolean } {
  // `URLSearchParams` would decode the plus sign in an address like ops+a@example.com as a space.
  const options = new URLSearchParams(url.search.replaceAll("+", "%2B"));
  const to = options.getAll("to").flatMap((list) => list.split(","));
  const from = options.get("from") ?? decode(url.username);
  if (url.pathname.length > 1) throw badRequest(`An SMTP URL has no path: ${ENCODING_ADVICE}`);
  const isPlain = options.get("tls") === "off" && url.protocol === "smtp:";
  const known = isPlain ? ["from", "to", "tls"] : ["from", "to"];
  if ([...options.keys()].some((key) => !known.includes(key))) {
    throw badRequest("The options of an SMTP URL are from, to and, with smtp://, tls=off");
  }
  if (to.length === 0 || ![from, ...to].every((address) => MAIL_ADDRESS.test(address))) {
    throw badRequest(`Mail needs the addresses of a sender and a recipient: ${MAIL_FORM}`);
  }
  if (to.length > MAIL_RECIPIENTS) throw badRequest(`Give at most ${MAIL_RECIPIENTS} recipients`);
  if (isPlain && credentialsOf(url)) throw badRequest("A password is never sent with tls=off");
  return { from, to, isPlain };
}

/** Strips what may be pasted with a URL: `export NAME=`, quotes, brackets and shell escapes. */
function unwrapped(pasted: string): string {
  return pasted.trim()
    .replace(/^(?:export +)?\w+=/, "")
    .replace(/^["'`<“‘](.*)["'`>”’]$/, "$1")
    .replace(/^https?:.*\\\?.*/, (url) => url.replace(/\\(?=[?&=])/g, ""));
}

function parseUrl(text: string): URL {
  if (!/^(?:https?|smtps?):\/\//i.test(text)) {
    const advice = schemeAdvice(text.replace(/:.*/s, "").toLowerCase());
    const rule = "The URL must start with https://, http://, smtp:// or smtps://";
    throw badRequest(advice === undefined ? rule : `${rule}. ${advice}`);
  }
  const url = URL.parse(text);
  if (!url?.hostname) throw badRequest(`That is not one valid URL: ${ENCODING_ADVICE}`);
  return url;
}

/** Rejects spaces, `#` and a stray `?`, which the URL parser accepts with an unintended meaning. */
function checkCharacters(text: string): void {
  if (/^smtp\S*[?&](?:from|to)=.* /i.test(text)) {
    throw badRequest(`Give mail addresses without names or spaces: ${MAIL_FORM}`);
  }
  if (/^http[^@]*#[^@]*$/i.test(text)) {
    throw badRequest(
      "A URL with # is a page in a browser: give the webhook's URL, or write # as %23",
    );
  }
  const hasBareQuestionMark = /^smtp[^?]*\?[^=]*@/i.test(text);
  if (/[\s#]/.test(text) || hasBareQuestionMark) {
    throw badRequest(`That is not one valid URL: ${ENCODING_ADVICE}`);
  }
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw badRequest(`That is not a valid URL: ${ENCODING_ADVICE}`);
  }
}
