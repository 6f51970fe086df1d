import type { Millis, Need } from "../core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import { type KnownToken, rulesOf } from "./client_sessions.ts";
import { kindOf, RuleRights, type TokenRecord } from "./rules/mod.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/**
 * What the cluster knows of the tokens of programs, as this node's copy has it. Those that machines
 * come in with are nobody's business but the master's.
 */
export class TokenBook {
  readonly #table: Pick<AgreedTable<SecurityTable, SecurityCommand>, "copy">;
  readonly #wallTime: () => Millis;

  /** @param wallTime milliseconds since 1970, by this machine's clock. */
  constructor(
    table: Pick<AgreedTable<SecurityTable, SecurityCommand>, "copy">,
    wallTime: () => Millis,
  ) {
    this.#table = table;
    this.#wallTime = wallTime;
  }

  /** Another text whenever a token or role may have changed, or the time of a token is over. */
  get version(): string {
    const { tokens, revision } = this.#table.copy;
    const ended = tokens.values().filter((record) => this.#isOver(record));
    return `${revision} ${[...ended].length}`;
  }

  /** Those of these tokens that are known, whether their time is over or not. */
  known(ids: unknown): KnownToken[] {
    const { tokens, roles } = this.#table.copy;
    const records = (Array.isArray(ids) ? ids : []).map((id) => tokens.get(String(id)))
      .filter((record) => record !== undefined && isOfProgram(record)) as TokenRecord[];
    return records.map((record) => ({
      record,
      roles: Object.fromEntries(record.roles.map((role) => [role, roles.get(role) ?? []])),
    }));
  }

  /** A token that counts now; `undefined` when it was revoked, or its time is over. */
  find(id: string): KnownToken | undefined {
    return this.known([id]).find(({ record }) => !this.#isOver(record));
  }

  /** Whether the token of a principal is valid and has a right. */
  allows(principal: string, need: Need): boolean {
    const known = this.find(principal.replace("client:", ""));
    return known !== undefined && new RuleRights(rulesOf(known)).allows(need);
  }

  #isOver({ expiresAt }: TokenRecord): boolean {
    return expiresAt !== null && expiresAt <= this.#wallTime();
  }
}

function isOfProgram({ id }: TokenRecord): boolean {
  const kind = kindOf(id);
  return kind === "admin" || kind === "client";
}
