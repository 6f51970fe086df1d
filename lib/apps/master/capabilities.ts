import { type Capability, isJsonObject } from "../../core/mod.ts";
import { type Application, outputsOf } from "../files/mod.ts";

/** The fields of `http` that version 0.3.0 knows, with `tls` only as files. */
const EARLIER_HTTP_FIELDS: readonly string[] = [
  ...["port", "bind", "hosts", "health", "tls"],
  ...["trustedProxies", "accessLog", "responseTimeoutMs", "shutdownDelayMs"],
];

/** What any master must support for an application, each with the field that needs it. */
export function* capabilitiesFor(application: Application): Generator<[Capability, string]> {
  if (application.env !== undefined) yield ["app-env", 'A top-level "env"'];
  for (const field of ["secrets", "volumes"] as const) {
    if (field in application) yield ["operations", `A top-level "${field}"`];
  }
  if (outputsOf(application).length > 0) yield ["operations", '"outputs"'];
  for (const queue of Object.values(application.queues)) {
    if ("onePhase" in queue) yield ["one-phase", '"onePhase"'];
  }
  for (const program of Object.values(application.programs)) {
    if ("replace" in program) yield ["stop-first", '"replace"'];
    if ("cron" in program) yield ["operations", '"cron"'];
    const http = isJsonObject(program["http"]) ? program["http"] : {};
    for (const field of Object.keys(http)) {
      if (!EARLIER_HTTP_FIELDS.includes(field)) yield ["operations", `"${field}"`];
    }
    const { tls } = http;
    if (tls && !(isJsonObject(tls) && "cert" in tls)) yield ["operations", '"tls" without files'];
  }
}
