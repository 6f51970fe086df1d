/** What the workers of some languages cannot do. */
export type Ability =
  /** To serve several calls at once, and to hear that one is given up. */
  | "concurrency"
  /** To change its services while it runs. */
  | "advertising"
  /** To print beside what they answer. */
  | "printing"
  /** To pass on half of a surrogate pair, which is no text. */
  | "half pairs"
  /** To have U+0000 in a string. */
  | "NUL"
  /** To have whole numbers past those that a float keeps. */
  | "long numbers"
  /** To refuse a node that is more than one release behind. */
  | "version check";

/** A language that `scripts/clients` has a file for. */
export interface Language {
  readonly name: string;
  /** What has to be there to run it. */
  readonly interpreter: string;
  /** Runs its worker. */
  readonly worker: readonly string[];
  /** Makes its programs in a folder, where they then run. */
  readonly build?: (folder: string) => Promise<void>;
  /** Where its client runs. Default: here. */
  readonly cwd?: string;
  /** Runs its client; workers are all that some languages have. */
  readonly client?: readonly string[];
  /** What its programs find in their environment. */
  readonly env?: Readonly<Record<string, string>>;
  /** What its worker cannot do. */
  readonly lacks?: readonly Ability[];
  /** Whether its workers take direct calls. */
  readonly hasDirectPath?: boolean;
}

/** The files that a person copies. */
export const CLIENTS: string = new URL("../../../scripts/clients/", import.meta.url).pathname;
/** Programs that use them: the same in each language. */
export const PROGRAMS: string = new URL("../../clients/programs/", import.meta.url).pathname;
/** Programs that use the installable libraries. */
export const LIBRARY: string = new URL("../../clients/library/", import.meta.url).pathname;
