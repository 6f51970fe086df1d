/** Why a worker was not ready in time, with advice in the terms in which it was configured. */
import type { SupervisionOptions } from "./interface.ts";

const FIELDS = {
  daemon: '"protocol": "none"',
  web: '"http"',
  plain: '"protocol": "plain"',
  timeout: '"startTimeoutMs"',
};
const FLAGS = { daemon: "--daemon", web: "--web", plain: "--plain", timeout: "--start-timeout" };

/** For a worker that never sent `ready`. Most such programs do not speak the protocol at all. */
export function silentStart({ startTimeoutMs, isFromFlags }: SupervisionOptions): string {
  const { daemon, web, plain, timeout } = isFromFlags ? FLAGS : FIELDS;
  return `it did not send "ready" within ${startTimeoutMs} ms: a background worker or other ` +
    `daemon needs ${daemon}, a web server ${web}, and a filter ${plain}; a program that uses ` +
    `Muster's protocol may need to flush its output, or a longer ${timeout}`;
}

/** For a web worker whose health check never passed. */
export function unhealthyStart(
  { startTimeoutMs, isFromFlags }: SupervisionOptions,
  failure: string,
): string {
  const { timeout } = isFromFlags ? FLAGS : FIELDS;
  return `it was not ready within ${startTimeoutMs} ms: ${failure}; if it only starts slowly, ` +
    `raise ${timeout}`;
}
