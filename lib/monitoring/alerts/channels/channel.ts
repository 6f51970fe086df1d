import { ClusterError } from "../../../base/core/mod.ts";
import type { ChannelKind } from "../protocol/mod.ts";
import { MAIL_RECIPIENTS } from "./limits.ts";
import {
  heartbeatObstacle,
  kindOf,
  MAIL_FORM,
  messageObstacle,
  schemeAdvice,
} from "./receivers.ts";

/** Where messages go. It is stored as a secret. */
export interface Channel {
  /** The format. */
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

/** Validates a channel, and infers a missing kind. Its `BAD_REQUEST` quotes nothing of the URL. */
export function parseChannel(
  given: { url: string; kind?: ChannelKind | undefined; ca?: string | undefined },
): Channel {
  const text = unwrapped(given.url);
  const url = parseUrl(text);
  // A user who names a format knows the receiver better than its URL does.
  const obstacle = given.kind === "heartbeat"
    ? heartbeatObstacle(url)
    : given.kind === undefined && messageObstacle(url);
  if (obstacle) throw refusal(obstacle);
  checkCharacters(text);
  credentialsOf(url);
  const inferred = kindOf(url);
  const kind = given.kind ?? inferred;
  if ((kind === "mail") !== (inferred === "mail")) {
    throw refusal(`A ${kind} channel needs an ${kind === "mail" ? "SMTP" : "HTTP"} URL`);
  }
  if (kind === "mail") mailOptionsOf(url);
  if (kind === "ntfy" && !/\/[\w-]{1,64}$/.test(url.pathname)) {
    throw refusal("An ntfy URL must end with its topic");
  }
  if (kind === "telegram" && !url.searchParams.get("chat_id")) {
    throw refusal("A Telegram URL must end with ?chat_id=ID");
  }
  if (given.ca?.includes("-----BEGIN CERTIFICATE-----") === false) {
    throw refusal("The CA file has no certificate in PEM format");
  }
  return { kind, url: url.href, ...given.ca && { ca: given.ca } };
}

/** The format to send. Version 0.6.0 stored the chats that it did not know under other kinds. */
export function formatOf({ kind, url }: Channel): ChannelKind {
  const inferred = kindOf(new URL(url));
  const showsOnlyText = inferred === "mattermost" || inferred === "rocketchat";
  if (kind === "slack" && showsOnlyText) return inferred;
  return kind === "webhook" && (showsOnlyText || inferred === "teams") ? inferred : kind;
}

/** The port that a channel's URL means. */
export function portOf({ port, protocol }: URL): number {
  return Number(port || DEFAULT_PORTS[protocol]);
}

/** The user name and password in a URL, if it has either. */
export function credentialsOf(url: URL): { user: string; pass: string } | undefined {
  if (url.username === "" && url.password === "") return undefined;
  return { user: decode(url.username), pass: decode(url.password) };
}

/** The options in an SMTP URL. */
export function mailOptionsOf(url: URL): { from: string; to: string[]; isPlain: boolean } {
  // In an address, a plus sign is not a space.
  const options = new URLSearchParams(url.search.replaceAll("+", "%2B"));
  const to = options.getAll("to").flatMap((list) => list.split(","));
  const from = options.get("from") ?? decode(url.username);
  if (url.pathname.length > 1) throw refusal(`An SMTP URL has no path: ${ENCODING_ADVICE}`);
  const isPlain = options.get("tls") === "off" && url.protocol === "smtp:";
  const known = isPlain ? ["from", "to", "tls"] : ["from", "to"];
  if ([...options.keys()].some((key) => !known.includes(key))) {
    throw refusal("The options of an SMTP URL are from, to and, with smtp://, tls=off");
  }
  if (to.length === 0 || ![from, ...to].every((address) => MAIL_ADDRESS.test(address))) {
    throw refusal(`Mail needs the addresses of a sender and a recipient: ${MAIL_FORM}`);
  }
  if (to.length > MAIL_RECIPIENTS) throw refusal(`Give at most ${MAIL_RECIPIENTS} recipients`);
  if (isPlain && credentialsOf(url)) throw refusal("A password is never sent with tls=off");
  return { from, to, isPlain };
}

/** Removes what surrounds a URL in a shell, an environment file or a mail. */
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
    throw refusal(advice === undefined ? rule : `${rule}. ${advice}`);
  }
  const url = URL.parse(text);
  if (!url?.hostname) throw refusal(`That is not one valid URL: ${ENCODING_ADVICE}`);
  return url;
}

/** The URL parser tolerates these characters, but the result is not what was meant. */
function checkCharacters(text: string): void {
  if (/^smtp\S*[?&](?:from|to)=.* /i.test(text)) {
    throw refusal(`Give mail addresses without names or spaces: ${MAIL_FORM}`);
  }
  if (/^http[^@]*#[^@]*$/i.test(text)) {
    throw refusal("A URL with # is a page in a browser: give the webhook's URL, or write # as %23");
  }
  const hasBareQuestionMark = /^smtp[^?]*\?[^=]*@/i.test(text);
  if (/[\s#]/.test(text) || hasBareQuestionMark) {
    throw refusal(`That is not one valid URL: ${ENCODING_ADVICE}`);
  }
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw refusal(`That is not a valid URL: ${ENCODING_ADVICE}`);
  }
}

function refusal(reason: string): ClusterError {
  return new ClusterError("BAD_REQUEST", reason);
}
