import type { ClusterError, JsonObject, NodeId } from "../../../base/core/mod.ts";
import {
  isHidden,
  type NumberedMember,
  type NumbersView,
} from "../../../messaging/client/surveys/mod.ts";
import type { State } from "../../../monitoring/health/mod.ts";
import type { Key, Tone } from "../../terminal/mod.ts";

/** Events to keep: more than fit on a screen. */
const EVENTS_KEPT = 100;

/** The statistics, with the first line of `muster status` once that is known. */
export interface TopView extends NumbersView {
  /** It is a few seconds old. */
  readonly verdict?: State | undefined;
}

/** A cluster event, ready to display. */
export interface TopEvent {
  /** Its description. */
  readonly text: string;
  /** Its colour. */
  readonly tone: Tone | undefined;
  /** When it was received, in Unix milliseconds. */
  readonly at: number;
}

/** A `why` request and its reply. */
export interface TopWhy {
  /** The member to explain. */
  readonly node: NodeId;
  /** The reply or error; `undefined` while in flight. */
  readonly answer: JsonObject | ClusterError | undefined;
}

/** The pages of the main area. */
export type TopPage = "members" | "queues" | "web" | "usage" | "why" | "help";

/** The data and UI state of `muster top`. */
export interface TopState {
  /** The latest statistics, if any. */
  readonly view: TopView | undefined;
  /** The wall-clock time since which no member has answered, if so. */
  readonly silentSince: number | undefined;
  /** Recent events, oldest first. */
  readonly events: readonly TopEvent[];
  /** Which page is shown. */
  readonly page: TopPage;
  /** The current `why` request, if any. */
  readonly why: TopWhy | undefined;
  /** The scroll offset, in lines. */
  readonly scrolled: number;
  /** The selected member; `undefined` means the first. */
  readonly chosen: NodeId | undefined;
  /** The sort order, as an index into `ORDERS`. */
  readonly order: number;
  /** A substring that the members shown must contain. */
  readonly filter: string;
  /** Whether keystrokes edit the filter. */
  readonly isTyping: boolean;
  /** Whether polling is paused. */
  readonly isPaused: boolean;
}

/** An input to `topStep`. */
export type TopInput =
  /** `end` is the maximum scroll offset. */
  | { readonly type: "key"; readonly key: Key; readonly end: number }
  | { readonly type: "numbers"; readonly view: TopView }
  | { readonly type: "silence"; readonly since: number }
  | { readonly type: "event"; readonly event: TopEvent }
  | { readonly type: "why"; readonly why: TopWhy };

/** An effect that the caller of `topStep` must perform. */
export type TopEffect = { readonly type: "end" } | { readonly type: "why"; readonly node: NodeId };

/** The sort orders. Members sort by `of`, descending. */
export const ORDERS: readonly {
  readonly name: string;
  readonly of?: (member: NumberedMember) => number;
}[] = [
  { name: "join" },
  { name: "calls", of: ({ numbers }) => numbers?.callsPerSecond ?? -1 },
  { name: "failures", of: ({ numbers }) => numbers?.failuresPerSecond ?? -1 },
  { name: "p99", of: ({ numbers }) => numbers?.p99Ms ?? -1 },
  { name: "memory", of: ({ numbers }) => numbers?.residentBytes ?? -1 },
  { name: "cpu", of: ({ numbers }) => numbers?.cpu ?? -1 },
  { name: "round trip", of: ({ member }) => member.roundTripMs ?? -1 },
];

/** The initial state. */
export const INITIAL_TOP_STATE: TopState = {
  view: undefined,
  silentSince: undefined,
  events: [],
  page: "members",
  why: undefined,
  scrolled: 0,
  chosen: undefined,
  order: 0,
  filter: "",
  isTyping: false,
  isPaused: false,
};

/** Applies an input, and returns the new state and any effect. */
export function topStep(state: TopState, input: TopInput): { state: TopState; effect?: TopEffect } {
  switch (input.type) {
    case "key":
      return state.isTyping ? { state: typed(state, input.key) } : pressed(state, input);
    case "numbers":
      return { state: { ...state, view: input.view, silentSince: undefined } };
    case "silence":
      return { state: { ...state, silentSince: state.silentSince ?? input.since } };
    case "event":
      return { state: { ...state, events: [...state.events, input.event].slice(-EVENTS_KEPT) } };
    case "why":
      // Ignore the reply if the user has moved on.
      return { state: input.why.node === state.why?.node ? { ...state, why: input.why } : state };
  }
}

/** The members to show, filtered and sorted. */
export function shownMembers(
  { view, filter, order }: Pick<TopState, "view" | "filter" | "order">,
): readonly NumberedMember[] {
  const wanted = filter.toLowerCase();
  const shown = (view?.members ?? []).filter(({ member }) =>
    !isHidden(member) && textOf(member).includes(wanted)
  );
  const amount = ORDERS[order]?.of;
  return amount === undefined ? shown : shown.toSorted((a, b) => amount(b) - amount(a));
}

/** The selected member's index in `shown`, or 0 if it is absent. */
export function chosenPlace(state: TopState, shown: readonly NumberedMember[]): number {
  return Math.max(0, shown.findIndex(({ member }) => member.id === state.chosen));
}

function textOf({ name, address, state, role, tags, services }: NumberedMember["member"]): string {
  const pairs = Object.entries(tags).map(([key, value]) => `${key}=${value}`);
  return [name, address, state, role, ...pairs, ...services].join("\n").toLowerCase();
}

/** Applies a key to the filter being typed. */
function typed(state: TopState, key: Key): TopState {
  if ("character" in key) return { ...state, filter: state.filter + key.character };
  switch (key.name) {
    case "backspace":
      return { ...state, filter: Array.from(state.filter).slice(0, -1).join("") };
    case "enter":
      return { ...state, isTyping: false };
    case "escape":
      return { ...state, isTyping: false, filter: "" };
    default:
      return state;
  }
}

function pressed(
  state: TopState,
  { key, end }: TopInput & { type: "key" },
): { state: TopState; effect?: TopEffect } {
  const back: TopState = { ...state, page: "members", why: undefined, scrolled: 0 };
  const pressed = "character" in key ? key.character : key.name;
  switch (pressed) {
    case "q":
      return state.page === "members" ? { state, effect: { type: "end" } } : { state: back };
    case "escape":
      return { state: state.page === "members" ? { ...state, filter: "" } : back };
    case "enter":
      return state.page === "members" ? asked(state) : { state: back };
    case "?":
      return { state: state.page === "help" ? back : { ...back, page: "help" } };
    case "u":
      return { state: state.page === "queues" ? back : { ...back, page: "queues" } };
    case "w":
      return { state: state.page === "web" ? back : { ...back, page: "web" } };
    case "m":
      return { state: state.page === "usage" ? back : { ...back, page: "usage" } };
    case "p":
      return { state: { ...state, isPaused: !state.isPaused } };
    case "s":
      return { state: { ...back, order: (state.order + 1) % ORDERS.length } };
    case "/":
      return { state: { ...back, isTyping: true } };
    default:
      return { state: moved(state, STEPS[pressed] ?? 0, end) };
  }
}

/** How many rows each key moves. */
const STEPS: Readonly<Record<string, number>> = {
  "down": 1,
  "j": 1,
  "up": -1,
  "k": -1,
  "page-down": 10,
  "page-up": -10,
  "end": Infinity,
  "G": Infinity,
  "home": -Infinity,
  "g": -Infinity,
};

function moved(state: TopState, by: number, end: number): TopState {
  if (by === 0) return state;
  if (state.page !== "members") {
    return { ...state, scrolled: Math.min(end, Math.max(0, state.scrolled + by)) };
  }
  const shown = shownMembers(state);
  const place = Math.min(shown.length - 1, Math.max(0, chosenPlace(state, shown) + by));
  return { ...state, chosen: shown[place]?.member.id };
}

function asked(state: TopState): { state: TopState; effect?: TopEffect } {
  const shown = shownMembers(state);
  const node = shown[chosenPlace(state, shown)]?.member.id;
  if (node === undefined) return { state };
  const why: TopWhy = { node, answer: undefined };
  return {
    state: { ...state, page: "why", why, chosen: node, scrolled: 0 },
    effect: { type: "why", node },
  };
}
