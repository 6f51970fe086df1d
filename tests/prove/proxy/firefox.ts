/** A headless Firefox, driven through WebDriver BiDi. Playwright needs a patched build. */
import { until } from "../support/host_nodes.ts";
import { PEER_PORTS } from "./ports.ts";

/** The parts of BiDi's messages that are used here. */
interface Reply {
  readonly id?: number;
  readonly type: string;
  readonly result: {
    readonly type?: string;
    readonly context?: string;
    readonly result?: { readonly value: string };
  };
}

/** One Firefox with a new profile. It accepts any certificate. */
export class Firefox implements AsyncDisposable {
  readonly #home = Deno.makeTempDirSync({ prefix: "muster-firefox-" });
  readonly #process: Deno.ChildProcess;
  readonly #pending = new Map<number, (reply: Reply) => void>();
  #socket: WebSocket | undefined;
  #nextId = 0;

  private constructor() {
    const port = `--remote-debugging-port=${PEER_PORTS.firefox}`;
    // Firefox ends at this timeout, and the commands that wait for it then fail.
    this.#process = new Deno.Command("timeout", {
      args: ["600", "firefox-esr", "--headless", "--profile", this.#home, port],
      env: { HOME: this.#home },
      stdout: "null",
      stderr: "null",
    }).spawn();
  }

  static async start(): Promise<Firefox> {
    await using stack = new AsyncDisposableStack();
    const firefox = stack.use(new Firefox());
    await until("Firefox listens", () => firefox.#connect(), 60);
    const capabilities = { alwaysMatch: { acceptInsecureCerts: true } };
    await firefox.#send("session.new", { capabilities });
    stack.move();
    return firefox;
  }

  /** Opens a URL in a new tab, and calls a function there. Its result must be JSON. */
  async run<Result>(url: string, script: () => Promise<Result>): Promise<Result> {
    const { context } = await this.#send("browsingContext.create", { type: "tab" });
    await this.#send("browsingContext.navigate", { context, url, wait: "complete" });
    const { result } = await this.#send("script.evaluate", {
      expression: `(${script})().then(JSON.stringify)`,
      target: { context },
      awaitPromise: true,
      userActivation: true,
    });
    await this.#send("browsingContext.close", { context });
    return JSON.parse(result?.value ?? "null");
  }

  #connect(): Promise<boolean> {
    const socket = this.#socket = new WebSocket(`ws://127.0.0.1:${PEER_PORTS.firefox}/session`);
    socket.onmessage = ({ data }) => {
      const reply: Reply = JSON.parse(data);
      this.#pending.get(reply.id ?? -1)?.(reply);
    };
    return new Promise((resolve) => {
      socket.onopen = () => resolve(true);
      socket.onclose = () => {
        resolve(false);
        for (const answer of this.#pending.values()) answer({ type: "closed", result: {} });
      };
    });
  }

  async #send(method: string, params: object): Promise<Reply["result"]> {
    const id = this.#nextId++;
    this.#socket?.send(JSON.stringify({ id, method, params }));
    const reply = await new Promise<Reply>((resolve) => this.#pending.set(id, resolve));
    this.#pending.delete(id);
    if (reply.type === "success" && reply.result.type !== "exception") return reply.result;
    throw new Error(`${method} failed in Firefox: ${JSON.stringify(reply)}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process[Symbol.asyncDispose]();
    // Its child processes may still be writing there.
    await until("the profile is removed", () => this.#removeHome(), 20);
  }

  #removeHome(): Promise<boolean> {
    return Deno.remove(this.#home, { recursive: true }).then(() => true, () => false);
  }
}
