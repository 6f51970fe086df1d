/**
 * Decides which of a process's secrets are masked in its output. A Compose project's deploy stores
 * every value of its environment files as a *staged* secret, and masking a host's or user's name
 * would make the logs useless. So a staged value stays readable if both it and its name look like a
 * setting.
 */
import type { ProgramStart } from "../ports/processes.ts";
import { withoutSecrets } from "./secrets.ts";

const CREDENTIAL_NAME =
  /PASS|PAS?W|PS?W|KENNWORT|SENHA|CONTRASE|CLAVE|LOGIN|SECRET|TOKEN|KEY|SALT|PEPPER|CRED|AUTH|PRIV|SIGN|CRYPT|CIPHER|HASH|SEED|COOKIE|JWT|PSK|LICEN|HOOK|DSN|CODE|(^|_)(PIN|OTP|PAT|SK|MDP)(_|$)/i;
/**
 * Names with these endings are ordinary settings even if they match `CREDENTIAL_NAME`, as in
 * `KEYCLOAK_HOST` or `ACCESS_TOKEN_TTL`.
 */
const SETTING_NAME =
  /(^|_)(HOST(NAME)?|PORT|USER(NAME)?|NAME|TITLE|DB|DATABASE|DOMAIN|DIR|FILE|TTL|DRIVER|PROVIDERS?|TYPE|METHOD|MODE)$/i;
/** Names with these words are settings too, unless they match `CREDENTIAL_NAME`. */
const SETTING_WORD = new RegExp(
  `(^|_)(${
    `ENV(IRONMENT)? STAGE LEVEL TZ (TIME)?ZONE LANG(UAGE)? LOCALE COUNTRY CURRENCY CHARSET ENCODING
  UR[LI] ENDPOINT ORIGINS? HOSTS SERVER ADDR(ESS)? IP PROTOCOL SCHEME SCHEMA E?MAIL FROM SENDER
  LOCATION PATH FOLDER BUCKET REGION PREFIX VERSION TAG IMAGE FORMAT BACKEND ENGINE ADAPTER STORAGE
  CONNECTION CHANNEL QUEUE THEME SIZE MEMORY LIMIT MAX MIN COUNT WORKERS THREADS TIMEOUT INTERVAL
  P?[UG]ID ENABLED? DISABLED? DEBUG`.split(/\s+/).join("|")
  })(_|$)`,
  "i",
);
/** A file's path says what it is under any name. */
const PATH = /^\.{0,2}\//;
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
  // An unknown name says nothing about its value, nor does that of a secret that only replaces
  // `${NAME}`, as in an argument. Such a value stays readable only if a setting has it too.
  const isUnknown = (name: string) =>
    !substitution?.hidden.includes(name) && !CREDENTIAL_NAME.test(name);
  const repeats = staged.filter(([name, value]) =>
    (substitution?.names.includes(name) || isUnknown(name)) &&
    settings.some(([, other]) => other === value)
  );
  const readable = new Map([...settings, ...repeats]);
  return Object.fromEntries(Object.entries(secrets).filter(([name]) => !readable.has(name)));
}

/** Those variables of an `envFile` that are plainly credentials, by their name or as a URL. */
export function credentialsIn(variables: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(variables).filter(([name, value]) =>
      withoutSecrets(value) !== value || (CREDENTIAL_NAME.test(name) && !isSetting(name, value))
    ),
  );
}

function isSetting(name: string, value: string): boolean {
  if (NEVER_SECRET.test(value)) return true;
  const hasSettingName = SETTING_NAME.test(name) && !OWNED_CREDENTIAL.test(name);
  if (!hasSettingName) {
    if (CREDENTIAL_NAME.test(name) || value.includes(" ")) return false;
    if (!SETTING_WORD.test(name) && !PATH.test(value)) return false;
  }
  if (HAS_CREDENTIAL.test(value)) return false;
  return value.split(/[ ,./:@_-]/).every((word) => ORDINARY_WORD.test(word));
}
