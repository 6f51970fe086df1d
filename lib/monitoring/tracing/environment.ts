import { messageOf } from "../../base/core/mod.ts";
import type { NodeContext, Part } from "../../base/part/mod.ts";
import type { PostJson } from "./collector.ts";
import { readTracePlan, type TracedParts, type TracePlan, tracingBy } from "./tracing.ts";

/** Reads an environment variable; `undefined` if it is unset or may not be read. */
export type ReadVariable = (name: string) => string | undefined;

/**
 * Configures tracing from an explicit plan and OpenTelemetry's standard variables.
 *
 * Those variables are often inherited and meant for other programs, so a value that Muster cannot
 * use turns tracing off with a warning and never stops the node.
 *
 * @param explicit the plan of `--trace`, which overrides the endpoint variables.
 * @returns the parts to add to the node.
 */
export function tracingParts(
  explicit: TracePlan | undefined,
  read: ReadVariable,
  post: PostJson,
): ((below: TracedParts, node: NodeContext) => Part)[] {
  if (read("OTEL_SDK_DISABLED")?.trim().toLowerCase() === "true") {
    return explicit === undefined ? [] : [turnedOff("OTEL_SDK_DISABLED is true")];
  }
  try {
    const plan = explicit ?? inheritedPlan(read);
    return plan === undefined ? [] : [tracingBy({ ...plan, headers: headersOf(read) }, post)];
  } catch (error) {
    return [turnedOff(messageOf(error))];
  }
}

/** An exporter setting: the variable for traces overrides the general one. */
function setting(read: ReadVariable, suffix: string): { name: string; value: string } {
  const specific = `OTEL_EXPORTER_OTLP_TRACES_${suffix}`;
  const name = read(specific) ? specific : `OTEL_EXPORTER_OTLP_${suffix}`;
  return { name, value: read(name)?.trim() ?? "" };
}

function inheritedPlan(read: ReadVariable): TracePlan | undefined {
  const { name, value } = setting(read, "ENDPOINT");
  if (value === "" || read("OTEL_TRACES_EXPORTER")?.toLowerCase() === "none") return undefined;
  const protocol = setting(read, "PROTOCOL");
  if (protocol.value.toLowerCase() === "grpc") {
    throw new TypeError(`${protocol.name} is grpc; pass the collector's HTTP address to --trace`);
  }
  const plan = readTracePlan(value, name);
  // The variable for traces is a complete URL, to which no path is added.
  return name.includes("TRACES") ? { ...plan, url: value.replace(/,[^,/]*$/, "") } : plan;
}

function headersOf(read: ReadVariable): Record<string, string> {
  const { name, value } = setting(read, "HEADERS");
  const headers = new Headers();
  try {
    for (const pair of value.split(",").filter((pair) => pair.trim() !== "")) {
      const [, key = "", encoded = ""] = /^([^=]*)=(.*)$/s.exec(pair) ?? [];
      headers.append(key.trim(), decodeURIComponent(encoded.trim()));
    }
  } catch {
    // The original error would print the value, which is usually a credential.
    throw new TypeError(`Invalid ${name}: expected NAME=VALUE[,…] with percent-encoded values`);
  }
  return Object.fromEntries(headers);
}

function turnedOff(reason: string): (below: TracedParts, node: NodeContext) => Part {
  const message = `Tracing is off: ${reason}`;
  return (_below, { events }) => ({
    name: "tracing",
    start: () => events.emit({ event: "warning", code: "NOT_SUPPORTED", message }),
    status: () => ({ failure: message }),
  });
}
