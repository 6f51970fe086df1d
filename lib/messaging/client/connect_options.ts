import {
  type Address,
  CALL_TIMEOUT_MAX_MS,
  checkOptions,
  DEFAULT_PORT,
  isJsonObject,
  JOIN_MS,
  type Millis,
  parseDuration,
  parseTypedAddress,
} from "../../base/core/mod.ts";
import { readContexts, type SavedCluster, type UserSettings } from "./logins/mod.ts";

/**
 * How to connect. The names and the environment variables are those of the command line; Deno
 * reads the variables only with `--allow-env`.
 */
export interface ConnectOptions {
  /**
   * Members to connect to, as `HOST[:PORT]`: an array or a comma-separated string. Default:
   * `MUSTER_CLUSTERIP`, or else `127.0.0.1:8001`.
   */
  clusterip?: string | readonly string[] | undefined;
  /** How long connecting may take, in milliseconds. Default: `MUSTER_TIMEOUT`, or else 10,000. */
  timeoutMs?: number | undefined;
  /**
   * For a secured cluster: an access token from `muster token create --role`, or `@FILE`. Default:
   * `MUSTER_TOKEN`.
   */
  token?: string | undefined;
  /**
   * The name of a `muster login` that supplies the token and the addresses, unless they are given,
   * or `none` to ignore `MUSTER_TOKEN`. Default: `MUSTER_CONTEXT`. A login is used only when it is
   * named.
   */
  context?: string | undefined;
}

/** Where and how to connect, with all defaults applied. */
export interface ConnectTarget {
  /** One or more members. */
  readonly addresses: Address[];
  /** The token's text, not yet validated. */
  readonly token: string | undefined;
  /** How long connecting may take. */
  readonly timeoutMs: Millis;
  /** `MUSTER_TIMEOUT`: the default timeout of calls and key operations. */
  readonly requestTimeoutMs: Millis | undefined;
}

/**
 * Completes a program's options from its environment.
 *
 * @throws {TypeError} when an option is invalid.
 */
export async function connectTarget(
  given: string | ConnectOptions,
  settings: UserSettings,
): Promise<ConnectTarget> {
  const options: ConnectOptions = typeof given === "string" ? { clusterip: given } : given;
  if (!isJsonObject(options as unknown)) {
    throw new TypeError('Invalid options: pass "HOST:PORT" or { clusterip: ["HOST:PORT"] }');
  }
  checkOptions("connect", options, {
    clusterip: true,
    timeoutMs: true,
    token: true,
    context: true,
  });
  const variable = (name: string) => settings.environment(`MUSTER_${name}`) || undefined;
  const requestTimeoutMs = timeoutOf(variable("TIMEOUT"));
  const { timeoutMs = requestTimeoutMs ?? JOIN_MS, context = variable("CONTEXT") } = options;
  if (!Number.isInteger(timeoutMs) || timeoutMs < 1) {
    throw new TypeError(`Invalid timeoutMs ${timeoutMs}: expected an integer from 1`);
  }
  let token = options.token ?? (context === "none" ? undefined : variable("TOKEN"));
  let clusterip = options.clusterip ?? variable("CLUSTERIP");
  if (token !== undefined) {
    if (typeof token !== "string") throw new TypeError("Invalid token: it must be a string");
    if (token.startsWith("@")) token = await settings.readFile(token.slice(1));
  }
  if (context !== undefined && context !== "none" && (token === undefined || !clusterip)) {
    const login = await loginNamed(context, settings).catch((error) => {
      // A given token needs no login.
      if (token === undefined) throw error;
    });
    token ??= login?.token;
    clusterip ??= login?.addresses;
  }
  const addresses = addressesOf(clusterip ?? `127.0.0.1:${DEFAULT_PORT}`);
  return { addresses, token, timeoutMs, requestTimeoutMs };
}

function timeoutOf(text: string | undefined): Millis | undefined {
  if (text === undefined) return undefined;
  try {
    return Math.min(parseDuration(text), CALL_TIMEOUT_MAX_MS);
  } catch (cause) {
    throw new TypeError(`Invalid MUSTER_TIMEOUT "${text}": write it like 500ms, 5s or 1m30s`, {
      cause,
    });
  }
}

async function loginNamed(name: string, settings: UserSettings): Promise<SavedCluster> {
  const { contexts } = await readContexts(settings);
  if (Object.hasOwn(contexts, name)) return contexts[name] as SavedCluster;
  throw new TypeError(`There is no login "${name}", or it cannot be read: see muster login --help`);
}

function addressesOf(clusterip: string | readonly string[]): Address[] {
  const texts = typeof clusterip === "string"
    ? clusterip.split(",").map((text) => text.trim()).filter((text) => text !== "")
    : clusterip;
  if (!Array.isArray(texts)) {
    throw new TypeError(
      'Invalid clusterip: expected a string or an array, like ["127.0.0.1:8001"]',
    );
  }
  if (texts.length === 0) throw new TypeError("clusterip must list at least one member");
  return texts.map((text) => parseTypedAddress(text));
}
