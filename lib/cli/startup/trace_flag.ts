import type { CommandContext } from "../context.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import type { FurtherPart } from "../../node/mod.ts";
import { aboutFlags } from "../exit_code.ts";

/** The standard OpenTelemetry variables, which also enable tracing. */
const ENDPOINT_VARIABLES = ["OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];

/** `--trace`: the collector and the sampling ratio. */
export const TRACE_FLAG: Flag = {
  name: "trace",
  value: "URL[,RATIO]",
  summary: "send traces to an OpenTelemetry collector, like http://HOST:4318 (ratio 0.01)",
};

/** Loads the tracing parts if tracing is configured. Throws `UsageError` for invalid settings. */
export async function tracingOf(
  args: ParsedArguments,
  context: Pick<CommandContext, "environment" | "postJson">,
): Promise<FurtherPart[]> {
  const given = args.text(TRACE_FLAG.name);
  const read = (name: string) => context.environment(name);
  if (given === undefined ? !ENDPOINT_VARIABLES.some(read) : given === "") return [];
  const { readTracePlan, tracingParts } = await import("../../monitoring/tracing/mod.ts");
  try {
    const plan = given ? readTracePlan(given, args.sourceOf(TRACE_FLAG.name)) : undefined;
    return tracingParts(plan, read, await context.postJson());
  } catch (error) {
    throw aboutFlags(error);
  }
}
