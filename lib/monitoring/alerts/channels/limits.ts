/** Timeouts and size limits for delivering an alert to a channel. */

/** Milliseconds for one attempt: some mail servers delay their greeting by several seconds. */
export const DELIVERY_MS = 15_000;
/** Bytes of a message's text on Slack, which allows 3,000 characters in a block. */
export const SLACK_TEXT_BYTES = 2_900;
/** Bytes of a message's text on Discord, which allows 2,000 characters. */
export const DISCORD_TEXT_BYTES = 1_900;
/** Bytes of a message's text on ntfy, which turns more than 4,096 into an attachment. */
export const NTFY_TEXT_BYTES = 3_500;
/** Bytes of a message's text in other chats: Telegram allows 4,096 characters. */
export const CHAT_TEXT_BYTES = 3_500;
/** Bytes of a response body that are read: a service reports a failure at the start. */
export const ANSWER_BYTES = 1_024;
/** Milliseconds to wait for a response body: it normally arrives with the status. */
export const ANSWER_MS = 2_000;
/** Characters of a title, so that it fits a notification or a subject line. */
export const TITLE_CHARACTERS = 120;
/** Recipients of a mail channel: a larger team has a mailing list. */
export const MAIL_RECIPIENTS = 10;
