import type { Clock } from "../../base/core/mod.ts";
import type { Paint } from "./palette.ts";

/**
 * Timestamps for log lines: ISO 8601 in a file or pipe (`2026-11-25T20:27:33+01:00`), and only the
 * time on a terminal, with a date line at the start and whenever the day changes.
 */
export class LineTimes {
  readonly #clock: Pick<Clock, "wallTime">;
  readonly #isTerminal: boolean;
  readonly #paint: Paint;
  #date = "";

  /** The first line on a terminal is preceded by the date. */
  constructor(clock: Pick<Clock, "wallTime">, isTerminal: boolean, paint: Paint) {
    this.#clock = clock;
    this.#isTerminal = isTerminal;
    this.#paint = paint;
  }

  /** The date line, if one is due. */
  dateLine(): string[] {
    const { date, zone } = partsOf(this.#clock.wallTime());
    if (!this.#isTerminal || date === this.#date) return [];
    this.#date = date;
    return [this.#paint("gone", `${date}, UTC${zone}`)];
  }

  /** The text with a timestamp, preceded by the date line if one is due. */
  lines(text: string): string[] {
    const { date, time, zone } = partsOf(this.#clock.wallTime());
    const stamp = this.#isTerminal ? time : `${date}T${time}${zone}`;
    return [...this.dateLine(), `${this.#paint("gone", stamp)} ${text}`];
  }
}

/** The local time, as ISO 8601 parts. */
function partsOf(wallTime: number): { date: string; time: string; zone: string } {
  const at = new Date(wallTime);
  const date = [at.getFullYear(), two(at.getMonth() + 1), two(at.getDate())].join("-");
  const time = [at.getHours(), at.getMinutes(), at.getSeconds()].map(two).join(":");
  const offset = -at.getTimezoneOffset();
  const ahead = Math.abs(offset);
  const zone = `${offset < 0 ? "-" : "+"}${two(Math.floor(ahead / 60))}:${two(ahead % 60)}`;
  return { date, time, zone };
}

function two(part: number): string {
  return String(part).padStart(2, "0");
}
