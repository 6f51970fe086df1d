import type { Need } from "../access.ts";
import type { Json } from "../json/json.ts";
import type { CarriedPaths } from "../ports/ports.ts";
import { needsOfOperation, type Operation, requestsOf } from "./operation.ts";
import { type Shape, tagged, type TypeOf } from "./shapes.ts";

/** Who may call a system service. */
export interface Callers {
  /** Clients get `UNKNOWN_SERVICE` unless it is `anyone`. */
  readonly from: "member" | "voter" | "anyone";
  /**
   * Requires a token for all that needs more than `see`. By default, members and their programs
   * without `allow` need none.
   *
   * - `direct`: this member has checked the token, so the handler gets its `rights`.
   * - `direct-or-relayed`: a voter may also have checked it, and passed the call on.
   * - `direct-or-self`: this member's own calls need none.
   */
  readonly token?: "direct" | "direct-or-relayed" | "direct-or-self";
  /** Where a request's large values may arrive as `EncodedJson`, such as `body.value`. */
  readonly carried?: CarriedPaths;
}

/** Takes a request to a service, by whatever path the caller has, and returns the reply. */
export type Send = (service: string, body: Json) => Promise<unknown>;

/** The entry of a service in a part's `services`. */
export type Offered<Call> = Record<
  string,
  Callers & {
    readonly needs?: (body: Json) => readonly Need[];
    readonly serve: (body: Json, call: Call) => Json | Promise<Json>;
  }
>;

/** The reply of an operation. */
export type ReplyIn<Row extends Operation> = NonNullable<Row["reply"]["type"]>[0];

/** A request for one of a table's operations, which the field `Tag` names. */
export type RequestIn<Table extends Record<string, Operation>, Tag extends string = "op"> = {
  [Op in keyof Table]: Record<Tag, Op> & TypeOf<Table[Op]["request"]>;
}[keyof Table];

/** What the declaration of every system service gives. */
export interface Service<Request, Reply> {
  /** The name by which it is called. */
  readonly name: string;
  /** Validates a request, or throws `BAD_REQUEST`. */
  parse(body: unknown): Request;
  /** Serves it. The handler gets only valid requests of callers with the rights that they need. */
  offer<Call>(handler: (request: Request, call: Call) => Reply | Promise<Reply>): Offered<Call>;
}

/** A system service with one operation. */
export interface SingleService<Request, Reply> extends Service<Request, Reply> {
  /** Calls it. The reply is not validated. */
  call(request: Request, send: Send): Promise<Reply>;
}

/** A system service with a table of operations. */
export interface TableService<Table extends Record<string, Operation>, Tag extends string = "op">
  extends Service<RequestIn<Table, Tag>, ReplyIn<Table[keyof Table]>> {
  /** Calls it. The reply is not validated. */
  call<Op extends keyof Table>(
    request: RequestIn<Table, Tag> & Record<Tag, Op>,
    send: Send,
  ): Promise<ReplyIn<Table[Op]>>;
}

/** The requests of a service. */
export type RequestOf<Of extends Pick<Service<unknown, unknown>, "parse">> = ReturnType<
  Of["parse"]
>;

/** Declares a system service with one operation. */
export function singleService<Request, Reply>(
  name: string,
  callers: Callers,
  row: Operation<Request, Reply>,
): SingleService<Request, Reply> {
  return declareService(name, callers, row.request, [row], () => row);
}

/** Declares a system service whose requests name their operation in the field `tag`. */
export function tableService<Table extends Record<string, Operation>, Tag extends string = "op">(
  name: string,
  { tag = "op" as Tag, ...callers }: Callers & { readonly tag?: Tag },
  table: Table,
): TableService<Table, Tag> {
  const request = tagged(tag, requestsOf(table)) as Shape<RequestIn<Table, Tag>>;
  const rowOf = (parsed: RequestIn<Table, Tag>) => table[parsed[tag]] as Operation;
  return declareService(name, callers, request, Object.values(table), rowOf);
}

function declareService<Request, Reply>(
  name: string,
  callers: Callers,
  shape: Shape<Request>,
  rows: readonly Operation[],
  rowOf: (request: Request) => Operation,
): Service<Request, Reply> & { call<Result>(request: Request, send: Send): Promise<Result> } {
  const parse = (body: unknown): Request => {
    shape(body, name);
    return body as Request;
  };
  const needs = (body: Json): Need[] => {
    const request = parse(body);
    return needsOfOperation(rowOf(request), request);
  };
  const access = rows.some(({ rights }) => rights !== undefined) ? { ...callers, needs } : callers;
  return {
    name,
    parse,
    offer(handler) {
      // This is not checked earlier, because the client's bundle has its tables without rights.
      if (callers.from === "anyone" && rows.some(({ rights }) => rights === undefined)) {
        throw new TypeError(`Clients may call "${name}", so each of its operations needs "rights"`);
      }
      return { [name]: { ...access, serve: (body, call) => handler(parse(body), call) as Json } };
    },
    call: <Result>(request: Request, send: Send) => send(name, request as Json) as Promise<Result>,
  };
}
