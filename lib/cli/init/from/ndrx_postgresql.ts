/** Enduro/X's settings for PostgreSQL, as those of `buildserver -r PostgreSQL`. */
import { globalSections, type IniSections } from "./ndrx_ini.ts";
import type { Environment } from "./reader.ts";
import type { Place, Report } from "./report.ts";
import type { Budget } from "./values.ts";

type Env = Readonly<Record<string, string>>;

const DRIVER = /libndrxxa(?:pq|ecpg)\b/;
/** It tells PostgreSQL where the switch is built into the server. */
const ADDRESS = /(?<!jdbc:)postgres(?:ql)?:\/\//;
/** How deep variables may refer to each other, which ends a cycle. */
const NESTING = 8;

/** Whether a variable configures Enduro/X's XA layer, under its old or its new name. */
function isXaVariable(name: string): boolean {
  return /^(?:NDRX_XA_|XATMI_(?:OPEN|CLOSE)INFO$)/.test(name);
}

/** Finds each program's database: in its ini sections, else its `<envs>`, else the environment. */
export class PostgresSettings {
  readonly #ini: IniSections;
  readonly #environment: Environment;
  readonly #budget: Budget;
  readonly #report: Report;

  constructor(ini: IniSections, environment: Environment, budget: Budget, report: Report) {
    this.#ini = ini;
    this.#environment = environment;
    this.#budget = budget;
    this.#report = report;
  }

  /**
   * Splits off a program's open string, and the variables that may hold its password.
   *
   * @param own its variables under Enduro/X's names.
   * @returns `undefined` if it does not use PostgreSQL.
   */
  split(
    program: Place,
    env: Env,
    own: ReadonlyMap<string, string>,
  ): { env: Env; secrets: Env } | undefined {
    const tag = env["NDRX_CCTAG"] ?? this.#environment("NDRX_CCTAG") ?? "";
    const sections = globalSections(this.#ini, tag);
    const valueOf = (name: string, depth = 0): string | undefined => {
      const written = depth < NESTING
        ? sections.findLast((each) => each.has(name))?.get(name)
        : undefined;
      const value = written ?? own.get(name) ?? this.#environment(name);
      this.#budget.spend(program.line, value ?? "");
      return written?.replace(/\$\{(\w+)\}/g, (all, inner) => valueOf(inner, depth + 1) ?? all) ??
        value;
    };
    const open = valueOf("NDRX_XA_OPEN_STR") ?? "";
    if (!DRIVER.test(valueOf("NDRX_XA_DRIVERLIB") ?? "") && !ADDRESS.test(open)) return undefined;
    if (open === "" || open.includes("${")) {
      const why = "its NDRX_XA_OPEN_STR is missing, or has an unset ${NAME} or a ${dec=...}";
      this.#report.warn(program, `${why}: complete XATMI_OPENINFO`);
    }
    const isSecret = ([name, value]: [string, string]) =>
      !/^(?:NDRX|XATMI)_/.test(name) && value !== "" &&
      (name === "PGPASSWORD" || open.includes(value) || ADDRESS.test(value));
    const others = Object.entries(env).filter(([name]) => !isXaVariable(name));
    return {
      env: Object.fromEntries(others.filter((each) => !isSecret(each))),
      secrets: { XATMI_OPENINFO: open, ...Object.fromEntries(others.filter(isSecret)) },
    };
  }
}
