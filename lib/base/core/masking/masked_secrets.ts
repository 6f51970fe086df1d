/**
 * Decides which of a process's secrets are masked in its output. A Compose project's deploy stores
 * every value of its environment files as a *staged* secret, and masking a host's or user's name
 * would make the logs useless. So staged values that look like settings stay readable.
 */
import type { ProgramStart } from "../ports/processes.ts";

const CREDENTIAL_NAME =
  /PASS|PAS?W|PS?W|KENNWORT|SENHA|CONTRASE|CLAVE|LOGIN|SECRET|TOKEN|KEY|SALT|PEPPER|CRED|AUTH|PRIV|SIGN|CRYPT|CIPHER|HASH|SEED|COOKIE|JWT|PSK|LICEN|HOOK|DSN|CODE|(^|_)(PIN|OTP|PAT|SK|MDP)(_|$)/i;
/**
 * Names with these endings are ordinary settings even if they match `CREDENTIAL_NAME`, as in
 * `KEYCLOAK_HOST` or `ACCESS_TOKEN_TTL`.
 */
const SETTING_NAME =
  /(^|_)(HOST(NAME)?|PORT|USER(NAME)?|NAME|TITLE|DB|DATABASE|DOMAIN|DIR|FILE|TTL|DRIVER|PROVIDERS?|TYPE|METHOD|MODE)$/i;
/** Names in which such an ending only says whose credential it is, as in `PASSWORD_DB`. */
const OWNED_CREDENTIAL =
  /(PASS(WORD|WD|PHRASE)?|PS?WD?|KENNWORT|CRED\w*|PIN|SECRET|TOKEN|KEY|SALT)_(\w+_)?(USER|DB|DATABASE|HOST|DOMAIN)$/i;
/** As in `USER:PASSWORD`, `USER/PASSWORD@HOST` or a URL with a login. A URL's path can be a key. */
const HAS_CREDENTIAL = /:(?![\d/])|[:/].*@|:\/\/[^/]+\/.*[a-z]/i;
/** A boolean or null value, or a URL that has only a host. */
const NEVER_SECRET = /^(true|false|null|none|[a-z]+:\/\/[a-z][a-z.-]*(:\d+)?\/?)$/i;
/** What a person types between punctuation, like `shop`, `Berlin`, `INFO`, `db2` or `512mb`. */
const ORDINARY_WORD =
  /^(\p{Lu}?\p{Ll}{1,15}\d{0,2}|\p{Lu}{1,12}\d{0,2}|\d{1,9}[a-zA-Z]{0,2}|\w{0,4}|utf8mb4)$/u;

/** The secrets whose values must not appear in a process's output. */
export function maskedSecrets(
  { secrets = {}, isolation }: {
    readonly secrets?: ProgramStart["secrets"] | undefined;
    readonly isolation?: ProgramStart["isolation"] | undefined;
  },
): Record<string, string> {
  const { stagedSecrets, substitution } = isolation?.image ?? {};
  const names = stagedSecrets?.() ?? [];
  const staged = Object.entries(secrets).filter(([name]) => names.includes(name));
  const settings = staged
    .filter(([name, value]) => !substitution?.hidden.includes(name) && isSetting(name, value));
  // A `hidden` secret only replaces `${NAME}`, as in an argument, so its name says nothing about
  // its value. It stays readable only if a readable setting has the same value.
  const repeats = staged.filter(([name, value]) =>
    substitution?.names.includes(name) && settings.some(([, other]) => other === value)
  );
  const readable = new Map([...settings, ...repeats]);
  return Object.fromEntries(Object.entries(secrets).filter(([name]) => !readable.has(name)));
}

function isSetting(name: string, value: string): boolean {
  if (NEVER_SECRET.test(value)) return true;
  const hasSettingName = SETTING_NAME.test(name) && !OWNED_CREDENTIAL.test(name);
  if (!hasSettingName && (CREDENTIAL_NAME.test(name) || value.includes(" "))) return false;
  if (HAS_CREDENTIAL.test(value)) return false;
  return value.split(/[ ,./:@_-]/).every((word) => ORDINARY_WORD.test(word));
}
