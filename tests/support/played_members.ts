import { type Message, type Ports, SeededRandom } from "../../lib/base/core/mod.ts";
import type { FakeLink } from "./fake_link.ts";
import { type House, Street } from "./street.ts";

/** What the member at that number answers to a message; `undefined`: nothing. */
export type Answers = (house: number, message: Message) => Message | undefined;

/** The members of a street, whose answers the test gives. Whoever asks them lives in its time. */
export class PlayedMembers {
  readonly street: Street;
  readonly ports: Ports;
  /** Who was asked for what, but for the list of the members. */
  readonly asked: [house: number, type: string][] = [];
  /** What each says of who is there. */
  listed: unknown[] = [];
  readonly #answers: Answers;

  constructor(houses: readonly House[], answers: Answers = () => undefined) {
    this.street = new Street(houses);
    this.ports = { ...this.street.ports, random: new SeededRandom(1) };
    this.#answers = answers;
  }

  /** Lets the time pass until something has come of it: what, and when. */
  comesTo<T>(work: Promise<T>): Promise<[T, at: number]> {
    return this.street.comesTo(work, (link) => this.#serve(link));
  }

  /** Lets so much time pass. */
  async pass(ms: number): Promise<void> {
    await this.comesTo(new Promise<void>((over) => this.street.clock.setTimer(ms, over)));
  }

  #serve(link: FakeLink): void {
    const [house = -1] = [...this.street.links].find(([, each]) => each === link) ?? [];
    for (const message of link.take()) {
      const { type, id } = message;
      if (type === "hello" || type === "bye") continue;
      if (type === "members") {
        link.receive({ type, id, members: this.listed });
        continue;
      }
      this.asked.push([house, type]);
      const answer = this.#answers(house, message);
      if (answer !== undefined) link.receive({ ...answer, id });
    }
  }
}
