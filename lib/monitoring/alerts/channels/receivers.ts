/**
 * Recognizes the service behind an alert channel's URL, to choose the message format and to explain
 * common mistakes. URL patterns are matched against the host name followed by the path.
 */
import type { ChannelKind } from "../protocol/mod.ts";

/** The form of a mail channel's URL. */
export const MAIL_FORM = "smtp://USER:PASSWORD@HOST:587?from=ADDRESS&to=ADDRESS";

interface Receiver {
  readonly kind: ChannelKind;
  /** The URLs that take messages. */
  readonly endpoint?: RegExp;
  /** The service's other URLs, which a user may copy from a browser by mistake. */
  readonly pages?: RegExp;
  /** The URL schemes that other tools use for it: Apprise, shoutrrr and web frameworks. */
  readonly schemes: RegExp;
  /** Which URL to give instead. */
  readonly advice: string;
}

const RECEIVERS: readonly Receiver[] = [{
  kind: "slack",
  endpoint: /^hooks\.slack(-gov)?\.com\//,
  pages: /^([^/]+\.)?slack\.com\//,
  schemes: /^slack$/,
  advice: "Slack needs the URL of an incoming webhook: https://hooks.slack.com/services/…",
}, {
  kind: "discord",
  endpoint: /^([^/]+\.)?discord(app)?\.com\/api(\/v\d+)?\/webhooks\/\d+\/[^/]+$/,
  pages: /^([^/]+\.)?discord(app)?\.(com|gg)\//,
  schemes: /^discord$/,
  advice: "Discord needs https://discord.com/api/webhooks/ID/TOKEN",
}, {
  kind: "teams",
  endpoint:
    /^[^/]+\.(logic\.azure\.(com|us)|powerplatform\.(com|microsoft\.us)|webhook\.office\.com)\//,
  pages: /^(teams\.(microsoft\.com|live\.com|cloud\.microsoft)|make\.powerautomate\.com)\//,
  schemes: /^(msteams|teams|workflows?)$/,
  advice: "Teams needs the https:// URL of a webhook from its Workflows app",
}, {
  kind: "googlechat",
  endpoint: /^chat\.googleapis\.com\/v1\/spaces\/[^/]+\/messages$/,
  pages: /^(chat\.google(apis)?\.com|mail\.google\.com\/chat)\//,
  schemes: /^(gchat|googlechat|hangouts)$/,
  advice: "Google Chat needs https://chat.googleapis.com/v1/spaces/ID/messages?key=KEY&token=TOKEN",
}, {
  kind: "telegram",
  endpoint: /^api\.telegram\.org\/bot[^/]+\/sendMessage$/i,
  pages: /^(t\.me|[^/]+\.telegram\.org)\//,
  schemes: /^(tgram|telegram)$/,
  advice: "Telegram needs https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID",
}, {
  kind: "ntfy",
  endpoint: /^ntfy\./,
  schemes: /^ntfys?$/,
  advice: "ntfy needs https://HOST/TOPIC",
}, {
  kind: "mattermost",
  endpoint: /\/hooks\/[a-z\d]{26}$/,
  schemes: /^(mmosts?|mattermost)$/,
  advice: "Mattermost needs the URL of an incoming webhook: https://HOST/hooks/ID",
}, {
  kind: "rocketchat",
  endpoint: /\/hooks\/[a-z\d]{17,24}\/[^/]+$/i,
  schemes: /^rocket(s|chat)?$/,
  advice: "Rocket.Chat needs the URL of an incoming webhook: https://HOST/hooks/ID/TOKEN",
}, {
  kind: "mail",
  schemes: /^(mailtos?|smtp\+\w+|submission)$/,
  advice: `Mail needs ${MAIL_FORM}, or smtps:// for port 465`,
}];

/** The services whose message format is not supported, by host name. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  "oapi.dingtalk.com": "DingTalk",
  "open.feishu.cn": "Feishu",
  "open.larksuite.com": "Lark",
  "qyapi.weixin.qq.com": "WeCom",
  "api.pushover.net": "Pushover",
};

const SLACK_WORKFLOW = /^hooks\.slack(-gov)?\.com\/(triggers|workflows)\//;
// The URLs of uptime monitors, which expect regular pings (heartbeats) instead of messages.
const HEALTHCHECKS = /^hc-ping\.com\/|\/ping\/[\da-f-]{36}(\/|$)/;
const UPTIME_KUMA = /\/api\/push\/[a-z\d]{10}([a-z\d]{22})?$/i;
const OTHER_MONITORS =
  /^(cronitor\.link|nosnch\.in|heartbeat\.uptimerobot\.com|uptime\.betterstack\.com\/api\/v1\/heartbeat)\//;
const MONITOR_PAGES = /\/checks\/[\da-f-]{36}\/(details|log)\b|^[^/]+\/dashboard\/\d+$/;

/** The format that a URL's service expects. */
export function kindOf(url: URL): ChannelKind {
  if (url.protocol.startsWith("smtp")) return "mail";
  return RECEIVERS.find(({ endpoint }) => endpoint?.test(hostAndPathOf(url)))?.kind ?? "webhook";
}

/** What to give instead of a URL with another tool's scheme. */
export function schemeAdvice(scheme: string): string | undefined {
  return RECEIVERS.find(({ schemes }) => schemes.test(scheme))?.advice;
}

/** Why nobody would see the messages that are sent to a URL. */
export function whyUnusableForMessages(url: URL): string | undefined {
  if (kindOf(url) !== "webhook") return undefined;
  const address = hostAndPathOf(url);
  if (url.hostname === "hc-ping.com") {
    return "That URL expects regular requests: add it with --heartbeat";
  }
  if (Object.hasOwn(UNSUPPORTED, url.hostname)) {
    const service = UNSUPPORTED[url.hostname];
    return `${service} is not supported: use mail, or a webhook that relays to it`;
  }
  return RECEIVERS.find(({ pages }) => pages?.test(address))?.advice;
}

/** A warning for a service that, depending on its setup, may accept messages and not show them. */
export function deliveryCaveat(kind: ChannelKind, url: URL): string | undefined {
  if (kind === "heartbeat") return undefined;
  if (kind === "teams") return "Teams accepts a message before its workflow runs";
  const address = hostAndPathOf(url);
  if (SLACK_WORKFLOW.test(address)) {
    return "A Slack workflow shows only the variables that it names";
  }
  const isMonitor = [HEALTHCHECKS, UPTIME_KUMA, OTHER_MONITORS].some((each) => each.test(address));
  return isMonitor ? "That looks like a monitor's URL, which usually needs --heartbeat" : undefined;
}

/** Why a URL cannot work as a heartbeat, whose monitor must raise an alarm when the pings stop. */
export function whyUnusableForHeartbeats(url: URL): string | undefined {
  const address = hostAndPathOf(url);
  if (RECEIVERS.some(({ pages }) => pages?.test(address))) {
    return "A chat does not notice when requests stop: add it without --heartbeat";
  }
  if (MONITOR_PAGES.test(address)) return "That is the monitor's page: give its ping or push URL";
  if (HEALTHCHECKS.test(address) && /\/(fail|start|log)$/.test(address)) {
    return "That URL never reports success: remove /fail, /start or /log from its end";
  }
  const isDown = UPTIME_KUMA.test(address) && (url.searchParams.get("status") || "up") !== "up";
  return isDown ? "That URL never reports success: it needs status=up" : undefined;
}

function hostAndPathOf({ hostname, pathname }: URL): string {
  return hostname + pathname;
}
