/**
 * Validates the login for a container registry, `USER:PASSWORD@REGISTRY`, when an operator sets the
 * secret `MUSTER_REGISTRY_LOGIN`. A malformed value thus never replaces a working one.
 */
import { adviceFor, type Mistake } from "../../../base/core/mod.ts";
import { isRegistryPrefix, registryNamed } from "./image_reference.ts";

const MISTAKES: readonly Mistake[] = [
  { pattern: /^\{/, advice: 'this is JSON; in config.json, "auth" is USER:PASSWORD in Base64' },
  { pattern: /^["']/, advice: "leave out the quotes" },
  { pattern: /^MUSTER_REGISTRY_LOGIN=/, advice: "leave out the name and the =" },
  { pattern: /^(docker|podman) login /, advice: "this is a command" },
  { pattern: /^(https?|docker):\/\/|@\w+:\/\/[^@]*$/, advice: "leave out the scheme" },
  { pattern: /^:/, advice: "the user is empty" },
  { pattern: /^[^:]+:@[^@]*$/, advice: "the password is empty" },
  { pattern: /^[^:]*$/, advice: "a token needs its user, and Base64 must be decoded" },
  { pattern: /@hub\.docker\.com$/, advice: "the registry of Docker Hub is docker.io" },
  { pattern: /@[\w.:-]+\/[^@]*$/, advice: "leave out the path after the registry's host" },
];

/**
 * The logins in the secret's value, one a line. A password may have several lines itself, as the
 * JSON key of a service account does, so the value is split only if a line is a login. If such a
 * value were taken whole, that line would be sent to the last line's registry.
 */
export function loginsIn(value: string): string[] {
  const lines = value.trim().split(/\s*\n\s*/);
  return lines.some((line) => faultOf(line) === undefined) ? lines : [value];
}

/** Says what is wrong with the logins, without quoting them; `undefined` if all are well-formed. */
export function registryLoginFault(value: string): string | undefined {
  const faults = loginsIn(value).map(faultOf);
  const at = faults.findIndex((fault) => fault !== undefined);
  if (at < 0 || faults.length === 1) return faults[at];
  return `each of several logins takes one line, and number ${at + 1} is wrong: ${faults[at]}`;
}

function faultOf(value: string): string | undefined {
  const login = value.trim();
  const advice = adviceFor(login, MISTAKES);
  if (advice !== undefined) return advice;
  const registry = registryNamed(/^[^:]+:.+@([^@]+)$/s.exec(login)?.[1] ?? "");
  if (registry !== undefined && isRegistryPrefix(registry)) return undefined;
  return "end it with @ and the registry's host, which for Docker Hub is docker.io";
}
