/** Moves secret values out of a service's variables, commands and files. */
import { utf8Bytes } from "../../../base/core/mod.ts";
import { SECRET_BYTES } from "../../../hosting/secrets/mod.ts";
import { SECRET_NAME } from "../model/mod.ts";
import { SECRET_LABEL_CHARACTERS } from "./limits.ts";
import type { Service } from "./stack.ts";
import { digestOf } from "./values.ts";

/** An application's secrets by name. Those that the user sets have no value. */
export type Secrets = Map<string, string | undefined>;

const CREDENTIAL_NAME =
  /(pass(word|wd|phrase)?|secret|token|credentials?|(api|[_.-])keys?(_base)?|[_.-](pwd?|salt))$/i;
const EMBEDDED_CREDENTIAL =
  /:\/\/[^\s:/@]*:[^\s@$][^\s@/]*@|(password=|pwd=|--requirepass )["']?[^\s$"';]|PRIVATE KEY-----/i;
const SWITCH = /^(|true|false|yes|no|on|off|null|none|0|1)$/i;
/** The start of `--name=value`. */
const FLAG_PREFIX = /^--[a-z][a-z.-]*=(?=[^=])/;
/** The words before a script, like `bash -e -c`. */
const SHELL_CALL = /(^|[ /])(a|ba|da|z)?sh( -[\w-]+| pipefail)* -[a-z]*c[a-z]*$/;

/** Whether a variable or flag holds a credential, to judge by its name or its value's form. */
export function isCredential(name: string, value: string): boolean {
  return EMBEDDED_CREDENTIAL.test(value) || (CREDENTIAL_NAME.test(name) && !SWITCH.test(value));
}

/** A valid name for a secret that resembles `label`. */
export function secretNameFor(label: string): string {
  return label.toUpperCase().replaceAll(/\W+/g, "_").slice(0, SECRET_LABEL_CHARACTERS)
    .replace(/^(?=\d|$)/, "_");
}

/** Stores one program's secret values, and returns what stands for them in `services.json`. */
export class SecretValues {
  /** The program's `secrets`: those that it gets as environment variables. */
  readonly variables: string[];
  /** The program's `substitute`: the secrets that replace `${NAME}` in its command or `env`. */
  readonly substituted: string[] = [];
  readonly #service: Service;
  readonly #secrets: Secrets;
  readonly #hidesLiterals: boolean;

  /** Adds to `secrets`. With `hidesLiterals`, credentials in the Compose file are stored too. */
  constructor(service: Service, secrets: Secrets, hidesLiterals: boolean) {
    this.variables = [...service.options.secrets ?? []];
    this.#service = service;
    this.#secrets = secrets;
    this.#hidesLiterals = hidesLiterals;
  }

  /** Returns the program's `env`. */
  hideEnvironment(): Record<string, string> {
    const { environment, fromVariables } = this.#service;
    const env = new Map<string, string>();
    for (const [name, value] of environment) {
      const isSecret = fromVariables.environment?.includes(name) ||
        (this.#hidesLiterals && isCredential(name, value));
      const isTaken = this.#secrets.has(name) && this.#secrets.get(name) !== value;
      if (!isSecret || value === "") {
        env.set(name, value);
      } else if (SECRET_NAME.test(name) && !isTaken) {
        this.variables.push(this.#store(name, value));
      } else {
        env.set(name, this.#substitute(this.#nameFor(name, name), value));
      }
    }
    return Object.fromEntries(env);
  }

  /**
   * Returns a command without its secrets.
   *
   * @param fromVariables The indexes of the words that variables have supplied.
   * @param before The entrypoint that gets these words as arguments.
   */
  hideWords(
    setting: string,
    words: readonly string[],
    fromVariables: readonly number[] = [],
    before: readonly string[] = [],
  ): string[] {
    const visible = words.map((word, at) => {
      const isSecret = fromVariables.includes(at) || this.#hasLiteral(word, words[at - 1] ?? "");
      return isSecret ? FLAG_PREFIX.exec(word)?.[0] ?? "" : word;
    });
    return words.map((word, at) => {
      const prefix = visible[at] ?? "";
      const isScript = SHELL_CALL.test([...before, ...words.slice(0, at)].join(" "));
      if (isScript) this.#noteCredentialIn(setting, word);
      if (prefix === word) return word;
      // The name includes a digest of the other words. A rollback runs an old command with today's
      // secrets, and must not get the value of a different argument that now has this position.
      const name = this.#nameFor(`${setting}_${at}`, visible);
      if (isScript) {
        this.variables.push(this.#store(name, word));
        return `eval "$${name}"`;
      }
      const text = "an argument is stored as a secret, but the host's process list can show it";
      this.#service.report("fact", setting, text);
      return prefix + this.#substitute(name, word.slice(prefix.length));
    });
  }

  /** Returns the name of the secret that holds the file at `target`. */
  hideFile(target: string, content: string): string {
    return this.#store(this.#nameFor(`FILE_${target.split("/").at(-1)}`, target), content);
  }

  #hasLiteral(word: string, previous: string): boolean {
    if (!this.#hidesLiterals) return false;
    const prefix = FLAG_PREFIX.exec(word)?.[0];
    const flag = /^--[\w.-]+$/.test(previous) && !word.startsWith("-") ? previous : "";
    return isCredential(prefix?.slice(0, -1) ?? flag, word.slice(prefix?.length)) ||
      this.#repeatsCredential(word);
  }

  /**
   * Whether a word contains the value of a credential variable. A password like `postgres` is also
   * an ordinary word, so it counts only after `-p` or `-a`.
   */
  #repeatsCredential(word: string): boolean {
    return [...this.#service.environment].some(([name, value]) => {
      const forms = /^([a-z]*|.{0,5})$/.test(value) ? [`-p${value}`, `-a ${value}`] : [value];
      return isCredential(name, value) && forms.some((form) => word.includes(form));
    });
  }

  #noteCredentialIn(setting: string, script: string): void {
    const hasCredential = EMBEDDED_CREDENTIAL.test(script) || this.#repeatsCredential(script) ||
      [...script.matchAll(/\$\{?(\w+)/g)].some(([, name = ""]) => CREDENTIAL_NAME.test(name));
    if (!hasCredential) return;
    const text = "if the script passes its password as an argument, the process list can show it";
    this.#service.report("fact", setting, text);
  }

  #nameFor(label: string, place: unknown): string {
    return `${secretNameFor(label)}_${digestOf([this.#service.name, place]).toUpperCase()}`;
  }

  #substitute(name: string, value: string): string {
    this.substituted.push(this.#store(name, value));
    return `\${${name}}`;
  }

  #store(name: string, value: string): string {
    if (utf8Bytes(value) > SECRET_BYTES || value.includes("\0")) {
      const text = `${name} must be text of at most ${SECRET_BYTES} bytes to be stored as a secret`;
      this.#service.report("refused", "secrets", text);
    }
    this.#secrets.set(name, value);
    return name;
  }
}
