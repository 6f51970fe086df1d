import type { ClusterError, JsonObject, NodeId } from "../../core/mod.ts";
import { isHidden, type NumberedMember, type NumbersView } from "../../client/surveys/mod.ts";
import type { Key, Tone } from "../terminal/mod.ts";

/** Events that are kept to be shown: more than a screen has lines for. */
const EVENTS_KEPT = 100;

/** An event as it was told, and when. */
export interface TopEvent {
  /** What happened, in words. */
  readonly text: string;
  /** What its colour says. */
  readonly tone: Tone | undefined;
  /** The time of day, in milliseconds since 1970. */
  readonly at: number;
}

/** What led to a member's state, as a member answered `why`. */
export interface TopWhy {
  /** Whose state. */
  readonly node: NodeId;
  /** The answer, or why there is none; `undefined` while it is awaited. */
  readonly answer: JsonObject | ClusterError | undefined;
}

/** What stands in the place of the members. */
export type TopPage = "members" | "queues" | "why" | "help";

/** All that `muster top` shows, and what a person did to it. */
export interface TopState {
  /** The numbers that were told last; `undefined` before the first. */
  readonly view: NumbersView | undefined;
  /** Since when no member has answered, as a time of day; `undefined`: one does. */
  readonly silentSince: number | undefined;
  /** The latest is the last. */
  readonly events: readonly TopEvent[];
  /** Which page is shown. */
  readonly page: TopPage;
  /** What was asked last; `undefined` when nothing was. */
  readonly why: TopWhy | undefined;
  /** Lines of the page that are above the screen. */
  readonly scrolled: number;
  /** The member that keys are for; `undefined`: the first. */
  readonly chosen: NodeId | undefined;
  /** Which of `ORDERS` the members stand in. */
  readonly order: number;
  /** A text that all that are shown have in them. */
  readonly filter: string;
  /** Whether what is typed is added to the filter. */
  readonly isTyping: boolean;
  /** Whether the numbers stand still. */
  readonly isPaused: boolean;
}

/** What happens to it. */
export type TopInput =
  /** `end`: lines of the page that can be above the screen, at most. */
  | { readonly type: "key"; readonly key: Key; readonly end: number }
  | { readonly type: "numbers"; readonly view: NumbersView }
  | { readonly type: "silence"; readonly since: number }
  | { readonly type: "event"; readonly event: TopEvent }
  | { readonly type: "why"; readonly why: TopWhy };

/** What a person wants done beside. */
export type TopWish = { readonly type: "end" } | { readonly type: "why"; readonly node: NodeId };

/** How the members may stand; `of`: those with more of it come first. */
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

/** Before anything was heard or typed. */
export const TOP_BEGINNING: TopState = {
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

/** The state after something has happened, and what is to be done. */
export function topStep(state: TopState, input: TopInput): { state: TopState; wish?: TopWish } {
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
      // The person may look at something else by now.
      return { state: input.why.node === state.why?.node ? { ...state, why: input.why } : state };
  }
}

/** The members that are to be seen, in their order. */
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

/** Where the chosen member stands among those shown: the first, when it is not one of them. */
export function chosenPlace(state: TopState, shown: readonly NumberedMember[]): number {
  return Math.max(0, shown.findIndex(({ member }) => member.id === state.chosen));
}

function textOf({ name, address, state, role, tags, services }: NumberedMember["member"]): string {
  const pairs = Object.entries(tags).map(([key, value]) => `${key}=${value}`);
  return [name, address, state, role, ...pairs, ...services].join("\n").toLowerCase();
}

/** What a key does to the filter that is being typed. */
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
): { state: TopState; wish?: TopWish } {
  const back: TopState = { ...state, page: "members", why: undefined, scrolled: 0 };
  const pressed = "character" in key ? key.character : key.name;
  switch (pressed) {
    case "q":
      return state.page === "members" ? { state, wish: { type: "end" } } : { state: back };
    case "escape":
      return { state: state.page === "members" ? { ...state, filter: "" } : back };
    case "enter":
      return state.page === "members" ? asked(state) : { state: back };
    case "?":
      return { state: state.page === "help" ? back : { ...back, page: "help" } };
    case "u":
      return { state: state.page === "queues" ? back : { ...back, page: "queues" } };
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

/** How far keys move; one that leads to an end leads there from everywhere. */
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

function asked(state: TopState): { state: TopState; wish?: TopWish } {
  const shown = shownMembers(state);
  const node = shown[chosenPlace(state, shown)]?.member.id;
  if (node === undefined) return { state };
  const why: TopWhy = { node, answer: undefined };
  return {
    state: { ...state, page: "why", why, chosen: node, scrolled: 0 },
    wish: { type: "why", node },
  };
}
