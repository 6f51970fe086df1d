/** A span as it came to the collector. */
export interface ReceivedSpan {
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId?: string;
  readonly traceState?: string;
  readonly name: string;
  readonly kind: number;
  readonly startTimeUnixNano: string;
  readonly endTimeUnixNano: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly status: { readonly code?: number; readonly message?: string };
}

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue?: string; readonly intValue?: string };
}

/** A collector of OpenTelemetry, as far as a node needs it: OTLP over HTTP, as JSON. */
export class OtelCollector implements AsyncDisposable {
  readonly spans: ReceivedSpan[] = [];
  /** How many messages have come. */
  messages = 0;
  /** The headers of the last one. */
  headers: Headers = new Headers();
  /** What it answers with; `undefined`: nothing, ever. */
  status: number | undefined = 200;
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  readonly #silent: Array<() => void> = [];

  constructor() {
    this.#server = Deno.serve(
      { hostname: "127.0.0.1", port: 0, onListen: () => {} },
      (request) => this.#answer(request),
    );
  }

  /** Where it listens, for `--trace`. */
  get url(): string {
    return `http://127.0.0.1:${this.#server.addr.port}`;
  }

  /** The spans of one name. */
  named(name: string): ReceivedSpan[] {
    return this.spans.filter((span) => span.name === name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const answer of this.#silent) answer();
    await this.#server.shutdown();
  }

  async #answer(request: Request): Promise<Response> {
    const isOtlp = request.method === "POST" && new URL(request.url).pathname === "/v1/traces" &&
      request.headers.get("content-type") === "application/json";
    const { resourceSpans } = await request.json();
    this.messages++;
    this.headers = request.headers;
    if (!isOtlp) return new Response(null, { status: 400 });
    const { status } = this;
    if (status === undefined) await new Promise<void>((resolve) => this.#silent.push(resolve));
    if (status !== 200) return new Response("no", { status: status ?? 500 });
    for (const { scopeSpans } of resourceSpans) {
      for (const { spans } of scopeSpans) {
        for (const span of spans) {
          const attributes = (span.attributes as Attribute[])
            .map(({ key, value }) => [key, value.stringValue ?? value.intValue]);
          this.spans.push({ ...span, attributes: Object.fromEntries(attributes) });
        }
      }
    }
    return Response.json({});
  }
}
