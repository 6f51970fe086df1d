/** What one program adds to the top-level variables of its application. */
export interface ProgramVariables {
  /** Its name in the application. */
  readonly program: string;
  /** Its own `env`, which wins over the top-level one. */
  readonly env: Readonly<Record<string, string>>;
  /** Its `envFile`, whose contents only the members read. */
  readonly envFile?: string;
  /** The names of the secrets that it or its proxy gets, including top-level ones. */
  readonly secrets: readonly string[];
}

/** The environment variables in the live release's `services.json`, without secrets' values. */
export interface VariablesView {
  /** The live release; `null` if none. */
  readonly release: number | null;
  /** The top-level `env`, which programs, hooks and commands get. */
  readonly env: Readonly<Record<string, string>>;
  /** Its programs. */
  readonly programs: readonly ProgramVariables[];
}
