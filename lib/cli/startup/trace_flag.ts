import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import type { FurtherPart } from "../../node/mod.ts";
import { aboutFlags } from "../exit_code.ts";

/** By which other programs are told of their collector, too. */
const ENDPOINT_VARIABLES = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];

/** `--trace`: the collector, and the part of the calls that is traced. */
export const TRACE_FLAG: Flag = {
  name: "trace",
  value: "URL[,RATIO]",
  summary: "send traces to an OpenTelemetry collector, like http://HOST:4318 (ratio 0.01)",
};

/**
 * What traces the calls of a node, if a person wants that; loaded only then.
 *
 * @throws {UsageError} when what is said of it makes no sense.
 */
export async function tracingOf(
  args: ParsedArguments,
  context: Pick<CommandContext, "environment" | "postJson">,
): Promise<FurtherPart[]> {
  const given = args.text(TRACE_FLAG.name);
  const read = (name: string) => context.environment(name);
  if (given === undefined ? !ENDPOINT_VARIABLES.some(read) : given === "") return [];
  const { readTracePlan, tracingParts } = await import("../../tracing/mod.ts");
  try {
    const plan = given ? readTracePlan(given, args.sourceOf(TRACE_FLAG.name)) : undefined;
    return tracingParts(plan, read, await context.postJson());
  } catch (error) {
    throw aboutFlags(error);
  }
}
