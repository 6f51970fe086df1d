import { type JsonObject, type Metric, type NodeId, VERSION } from "../../base/core/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { CallTracer } from "../../base/rpc/mod.ts";
import { Collector, type PostJson } from "./collector.ts";
import { otlpJson } from "./spans/mod.ts";
import { Tracer } from "./tracer.ts";

/** The parts that tracing depends on. */
export interface TracedParts {
  /** Provides member names. */
  readonly membership: {
    readonly directory: { find(text: string): { readonly name: string } };
  };
}

/** A factory for the tracing part. */
export function tracingBy(
  plan: TracePlan,
  post: PostJson,
): (below: TracedParts, node: NodeContext) => Tracing {
  return (below, node) => new Tracing(node, below, plan, post);
}

/** The part that traces a node's calls and exports the spans. */
export class Tracing implements Part {
  readonly name = "tracing";
  /** The tracer for the node's calls and state operations. */
  readonly supplies: { readonly tracer: CallTracer };
  readonly #plan: TracePlan;
  readonly #tracer: Tracer;
  readonly #collector: Collector;

  /** Exports nothing until a span ends. */
  constructor(node: NodeContext, below: TracedParts, plan: TracePlan, post: PostJson) {
    const { url, ratio, headers } = plan;
    this.#plan = plan;
    this.#collector = new Collector(node.ports.clock, post, {
      url,
      headers,
      encode: (spans) => {
        const { name } = node.self;
        const resource = { "service.name": "muster", "service.instance.id": name };
        return otlpJson(resource, VERSION, spans);
      },
      onSilence: (reason) =>
        node.events.emit({
          event: "warning",
          code: "UNREACHABLE",
          message:
            `The collector at ${url} is not accepting traces: ${reason}; calls are unaffected`,
        }),
      onPartial: (reason) =>
        node.events.emit({
          event: "warning",
          code: "BAD_REQUEST",
          message: `The collector at ${url} reports a partial success: ${reason}`,
        }),
    });
    const nameOf = (member: NodeId) => {
      try {
        return below.membership.directory.find(member).name;
      } catch {
        // The member was just forgotten.
        return member;
      }
    };
    this.#tracer = new Tracer(node, ratio, nameOf, (span) => this.#collector.add(span));
    this.supplies = { tracer: this.#tracer };
  }

  status(): JsonObject {
    const { queue: { sent, dropped, waiting }, failure = null } = this.#collector;
    const { begun } = this.#tracer;
    return {
      collector: this.#plan.url,
      ratio: this.#plan.ratio,
      begun,
      sent,
      waiting,
      dropped,
      failure,
    };
  }

  *metrics(): Generator<Metric> {
    const { sent, dropped } = this.#collector.queue;
    yield ["muster_spans_sent_total", sent];
    yield ["muster_spans_dropped_total", dropped];
  }

  async stop(): Promise<void> {
    await this.#collector.stop();
  }
}

/** Where a node sends its traces, and how many calls it traces. */
export interface TracePlan {
  /** The export URL, like `http://127.0.0.1:4318/v1/traces`. */
  readonly url: string;
  /** The fraction of untraced calls that start a trace, from 0 to 1. */
  readonly ratio: number;
  /** HTTP headers of every export, such as credentials. */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Sampling 1% shows what is slow at negligible cost. */
const USUAL_RATIO = 0.01;
const EXAMPLE = "like http://127.0.0.1:4318";

/** Parses `http://HOST:PORT[,RATIO]`, or throws a `TypeError` that names `source`. */
export function readTracePlan(text: string, source = "trace"): TracePlan {
  const [, address = text, ratioText] = /^(.*?)(?:,([^,/]*))?$/s.exec(text) ?? [];
  const url = URL.parse(address);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new TypeError(
      `Invalid ${source} "${address}": expected the address of an OTLP/HTTP collector, ` +
        `${EXAMPLE}, optionally followed by a comma and a sampling ratio`,
    );
  }
  if (url.username !== "" || url.password !== "" || url.search !== "" || url.hash !== "") {
    throw new TypeError(`Invalid ${source}: expected a scheme, a host and a port, ${EXAMPLE}`);
  }
  const ratio = ratioText === undefined ? USUAL_RATIO : Number(ratioText);
  if (ratioText?.trim() === "" || !(ratio >= 0 && ratio <= 1)) {
    throw new TypeError(
      `Invalid ratio "${ratioText}" in ${source}: expected a number from 0 to 1, and 1 traces every call`,
    );
  }
  // Like OpenTelemetry's general endpoint variable, the flag omits this path.
  return { url: `${url.href.replace(/\/+$/, "")}/v1/traces`, ratio };
}
