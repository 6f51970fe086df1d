import type { Millis, Need } from "../../base/core/mod.ts";
import type { AgreedTable } from "../state/mod.ts";
import { type KnownToken, rulesOf } from "./client_sessions.ts";
import { kindOf, RuleRights, type TokenRecord } from "./rules/mod.ts";
import type { SecurityCommand } from "./security_commands.ts";
import type { SecurityTable } from "./security_table.ts";

/** Looks up client and admin tokens in this node's replica. It never reveals join tokens. */
export class TokenBook {
  readonly #table: Pick<AgreedTable<SecurityTable, SecurityCommand>, "copy">;
  readonly #wallTime: () => Millis;

  constructor(
    table: Pick<AgreedTable<SecurityTable, SecurityCommand>, "copy">,
    wallTime: () => Millis,
  ) {
    this.#table = table;
    this.#wallTime = wallTime;
  }

  /** Changes whenever a token or role may have changed, or a token has expired. */
  get version(): string {
    const { tokens, revision } = this.#table.copy;
    const ended = tokens.values().filter((record) => this.#isOver(record));
    return `${revision} ${[...ended].length}`;
  }

  /** The known tokens among `ids`, including expired ones. */
  known(ids: readonly string[]): KnownToken[] {
    const { tokens, roles } = this.#table.copy;
    const records = ids.map((id) => tokens.get(id))
      .filter((record) => record !== undefined && isOfProgram(record)) as TokenRecord[];
    return records.map((record) => ({
      record,
      roles: Object.fromEntries(record.roles.map((role) => [role, roles.get(role) ?? []])),
    }));
  }

  /** A valid token; `undefined` if it is revoked or expired. */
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
