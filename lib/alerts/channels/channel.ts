import { ClusterError } from "../../core/mod.ts";
import type { ChannelKind } from "../protocol/mod.ts";
import { MAIL_RECIPIENTS } from "./limits.ts";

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
const MAIL_FORM = "smtp://USER:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS";
const MAIL_ADDRESS = /^[\w.!#$%&'*+/=?^`{|}~-]+@[a-z\d.-]+$/i;
const ENCODING_ADVICE = "percent-encode any / ? # % or space in the user name and password";

/** Validates a channel, and infers a missing kind. Its `BAD_REQUEST` quotes nothing of the URL. */
export function parseChannel(
  given: { url: string; kind?: ChannelKind | undefined; ca?: string | undefined },
): Channel {
  const text = given.url.trim();
  if (!/^(?:https?|smtps?):\/\//i.test(text)) {
    throw refusal("The URL must start with https://, http://, smtp:// or smtps://");
  }
  const url = /[\s#]/.test(text) ? null : URL.parse(text);
  if (!url?.hostname) throw refusal(`That is not one valid URL: ${ENCODING_ADVICE}`);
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
  if (given.kind === undefined && url.hostname === "hc-ping.com") {
    throw refusal("That URL expects regular requests: add it with --heartbeat");
  }
  if (given.ca?.includes("-----BEGIN CERTIFICATE-----") === false) {
    throw refusal("The CA file has no certificate in PEM format");
  }
  return { kind, url: url.href, ...given.ca && { ca: given.ca } };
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

function kindOf({ protocol, hostname, pathname }: URL): ChannelKind {
  if (protocol.startsWith("smtp")) return "mail";
  if (/^hooks\.slack(?:-gov)?\.com$/.test(hostname)) return "slack";
  if (/(?:^|\.)discord(?:app)?\.com$/.test(hostname)) {
    if (/^\/api(?:\/v\d+)?\/webhooks\/\d+\/[^/]+$/.test(pathname)) return "discord";
    throw refusal("A Discord URL must end with /api/webhooks/ID/TOKEN");
  }
  if (hostname.endsWith(".slack.com")) throw refusal("Slack needs the URL of an incoming webhook");
  return hostname.startsWith("ntfy.") ? "ntfy" : "webhook";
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
