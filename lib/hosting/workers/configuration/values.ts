/** Parsers for the values that have a syntax of their own. */
import { isInteger, type Mistake, parseSize } from "../../../base/core/mod.ts";
import {
  isPrivileged,
  lacksName,
  ruleFault,
  scopeFault,
} from "../../../cluster/security/rules/mod.ts";
import { WORKER_LEAST_BYTES, WORKERS_PER_PROGRAM } from "../limits.ts";

/** Matches `4` and `1..4`. */
export const WORKERS_PATTERN = /^(\d{1,3})(?:\.\.(\d{1,3}))?$/;

const HOST_NAME = /^(?=.{1,253}$)[a-z\d_-]+(?:\.[a-z\d_-]+)*$/i;
const IPV4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;

/** How nginx, Caddy, zone files and browsers write host names. */
export const HOST_MISTAKES: readonly Mistake[] = [
  { pattern: /\$/, advice: "variables are not expanded" },
  { pattern: /\w[\s,]+[\w*]/, advice: "give each name as its own string in an array" },
  { pattern: /\.$/, advice: "leave out the final dot" },
  { pattern: /^\./, advice: 'a name cannot start with a dot; subdomains are "*.example.com"' },
  { pattern: /^\*$/, advice: 'a program with "port" and without "hosts" serves every name' },
  { pattern: /(?![a-zA-Z])\p{L}/u, advice: "write an international name in Punycode, as xn--…" },
  { pattern: /^[^/:]+\//, advice: 'leave out the slash; a prefix goes in "path"' },
];

/** How Compose writes ports. */
export const PORT_MISTAKES: readonly Mistake[] = [
  { pattern: /^\d+(\/tcp)?$/, advice: "write only the number, without quotes" },
  {
    pattern: /^([\d.]+:)?\d+:\d+/,
    advice:
      'of Docker\'s two ports, the first goes in "port", and with "image" the second in "listen"',
  },
];

/** Parses `4`, `"4"` or `"1..4"` as a minimum and a maximum number of workers. */
export function workerRange(given: unknown): readonly [number, number] | undefined {
  const [, low = "", high = low] = WORKERS_PATTERN.exec(String(given)) ?? [];
  const fewest = Number(low);
  const most = Number(high);
  const isKind = typeof given === "number" || typeof given === "string";
  const isRange = isInteger(fewest, 1, WORKERS_PER_PROGRAM) &&
    isInteger(most, fewest, WORKERS_PER_PROGRAM);
  return isKind && isRange ? [fewest, most] : undefined;
}

/** Parses a memory limit into bytes; `undefined` if it is absent, malformed or too small. */
export function memoryBytes(given: unknown): number | undefined {
  const bytes = parseSize(String(given));
  return isInteger(bytes, WORKER_LEAST_BYTES) ? bytes : undefined;
}

/** A command's executable and arguments. A string runs in a shell. */
export function commandWords(command: string | readonly string[]): readonly string[] {
  return typeof command === "string" ? ["sh", "-c", command] : command;
}

/** Why a program may not have these rules: they are a role's, except the privileged ones. */
export function allowFault(rules: readonly string[]): string | undefined {
  const fault = ruleFault(rules);
  if (fault !== undefined) return fault;
  const privileged = rules.find(isPrivileged);
  if (privileged !== undefined) {
    const advice = "give it a token from muster token create instead";
    return `a program cannot have "${privileged}"; ${advice}`;
  }
  const action = rules.find(lacksName)?.replace(":", "");
  return action === undefined
    ? scopeFault(rules)
    : `"${action}" needs a name: write ${action}:NAME or ${action}:*`;
}

/** Whether a string is an IP address or a host name. */
export function isHost(text: string): boolean {
  return /^[\d.]+$/.test(text) ? IPV4.test(text) : HOST_NAME.test(text) || isIpv6(text);
}

/** Whether a string is an IP address or a CIDR range. */
export function isAddressRange(text: string): boolean {
  const [, address = "", bits = "0"] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  return IPV4.test(address) ? Number(bits) <= 32 : isIpv6(address) && Number(bits) <= 128;
}

function isIpv6(text: string): boolean {
  return /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]/`);
}
