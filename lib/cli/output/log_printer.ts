import { legibleLines } from "../../base/core/mod.ts";
import type { AskedMember } from "../../messaging/client/surveys/mod.ts";
import type { StoredLine } from "../../hosting/logs/mod.ts";
import type { Output } from "../context.ts";
import {
  jsonLine,
  LineTimes,
  type Paint,
  paletteFor,
  sanitize,
  type Tone,
} from "../terminal/mod.ts";

const TONES: Readonly<Record<string, Tone>> = { error: "bad", warning: "doubtful", info: "gone" };

/** Prints programs' lines in the format of a node's log, or as JSON. */
export class LogPrinter {
  readonly #output: Output;
  readonly #asJson: boolean;
  readonly #paint: Paint;
  readonly #times: LineTimes;
  #wallTime = 0;

  constructor(output: Output, asJson: boolean) {
    this.#output = output;
    this.#asJson = asJson;
    this.#paint = paletteFor(output.isTerminal, output.columns);
    this.#times = new LineTimes({ wallTime: () => this.#wallTime }, output.isTerminal, this.#paint);
  }

  /** With `hasMembers`, each line also names its member. */
  print(lines: readonly (StoredLine & { member: AskedMember })[], hasMembers: boolean): void {
    const printed = lines.flatMap((line) => {
      if (this.#asJson) return jsonLine(line);
      const { at, program, worker, member, text, level } = line;
      this.#wallTime = at;
      const number = worker === undefined ? "" : `#${Number(worker)}`;
      const where = hasMembers ? `@${sanitize(member.name)}` : "";
      const who = this.#paint("name", `${sanitize(program)}${number}${where}`);
      const tone = Object.hasOwn(TONES, level ?? "") ? TONES[level as string] : undefined;
      return legibleLines(text)
        .flatMap((each) => this.#times.lines(`${who} ${this.#paint(tone, each)}`));
    });
    for (const each of printed) this.#output.out(each);
  }
}
