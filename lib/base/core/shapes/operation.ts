import type { Action, Need } from "../access.ts";
import type { Shape, TypeOf } from "./shapes.ts";

/**
 * A right that an operation needs: an action, any one of several, or rights that depend on the
 * request. `enqueue` and `consume` apply to the request's `queue`.
 */
export type RightsRule<Request> =
  | Action
  | readonly [Action, ...Action[]]
  | { readonly description: string; needs(request: Request): readonly Need[] };

/**
 * A route under `/api/v1`, as `METHOD /path?parameter&parameter`. The segment `:name` fills the
 * request field of that name, and `*name` is the rest of the path.
 */
export type HttpRoute = `${"GET" | "POST" | "PUT" | "PATCH" | "DELETE"} /${string}`;

/** The type of a reply, and its description. */
export interface ReplyOf<Value> {
  /** A noun phrase or a sketch of the fields, in Markdown. */
  readonly description: string;
  /** Never set: it only carries the type. */
  readonly type?: [Value];
}

/** A row of a service's table of operations. */
export interface Operation<Request = unknown, Reply = unknown> {
  /** Its arguments. */
  readonly request: Shape<Request>;
  /** What it returns. */
  readonly reply: ReplyOf<Reply>;
  /** What a caller needs in a secured cluster: all of these. Required if clients may call it. */
  readonly rights?: readonly RightsRule<NoInfer<Request>>[];
}

/**
 * An operation that the manual or the HTTP API lists. A request argument `requestId` makes it safe
 * to repeat an operation that is not idempotent.
 */
export interface ServiceOperation<Request = unknown, Reply = unknown>
  extends Operation<Request, Reply> {
  /** What it does, in one line. */
  readonly description: string;
  /** What a caller needs in a secured cluster: all of these. */
  readonly rights: readonly [RightsRule<NoInfer<Request>>, ...RightsRule<NoInfer<Request>>[]];
  /** Its route, if the HTTP API has it. */
  readonly http?: HttpRoute;
  /** It may wait for something to happen, so HTTP counts it as a long poll. */
  readonly waits?: true;
  /** It is an operator's action, which is logged when it comes over HTTP. */
  readonly audited?: true;
}

/** An intersection as one object type, which editors show by its fields. */
export type Flat<Value> = { [Name in keyof Value]: Value[Name] } & NonNullable<unknown>;

/** For each operation of a table, the pair of its arguments and its reply. */
export type Signatures<Table extends Record<string, Operation>> = {
  [Op in keyof Table]: [
    Flat<TypeOf<Table[Op]["request"]>>,
    NonNullable<Table[Op]["reply"]["type"]>[0],
  ];
};

/** Declares an operation, and infers its types. */
export function operation<Request, Reply>(
  row: ServiceOperation<Request, Reply>,
): ServiceOperation<Request, Reply> {
  return row;
}

/** Declares a reply. The manual prints the description of a {@linkcode ServiceOperation}'s. */
export function reply<Value>(description: string = ""): ReplyOf<Value> {
  return { description };
}

/** The argument shapes of a table, by operation. */
export function requestsOf(table: Record<string, Operation>): Record<string, Shape> {
  return Object.fromEntries(Object.entries(table).map(([op, { request }]) => [op, request]));
}

/** The rights that a request needs in a secured cluster. */
export function needsOfOperation({ rights = [] }: Operation, request: unknown): Need[] {
  const needOf = (action: Action): Need =>
    action === "enqueue" || action === "consume"
      ? { action, name: (request as { queue?: string }).queue ?? "" }
      : { action };
  let needs: Need[] = [];
  for (const rule of rights) {
    if (typeof rule === "string") needs.push(needOf(rule));
    else if ("needs" in rule) needs = needs.concat(rule.needs(request));
    else needs.push(rule.map(needOf).reduceRight((or, need) => ({ ...need, or })));
  }
  return needs;
}

/** An operation's rights, in Markdown. */
export function describeRights({ rights }: ServiceOperation): string {
  return rights.map((rule) =>
    typeof rule === "object" && "needs" in rule
      ? rule.description
      : [rule].flat().map((action) => `\`${action}\``).join(" or ")
  ).join("; ");
}
