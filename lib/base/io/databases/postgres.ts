import postgres from "npm:postgres@4.3.0";
import { ClusterError } from "../../core/mod.ts";
import { CONNECT_MS, type DriverConnection } from "./driver.ts";
import { refusal } from "./failures.ts";
import { secureOptionsOf } from "./tls.ts";
import type { DatabaseUrl } from "./url.ts";

/** Has the server close the connection of a host that has been silent for 10 s. */
const KEEPALIVE = Object.entries({
  tcp_keepalives_idle: 4,
  tcp_keepalives_interval: 2,
  tcp_keepalives_count: 3,
  tcp_user_timeout: 10_000,
});

const UNCONFIRMED = "the wait for a synchronous standby was cancelled";

/** Opens a connection to PostgreSQL. */
export async function connect(
  url: DatabaseUrl,
  onClosed: () => void,
  onNotification?: (payload: string) => void,
): Promise<DriverConnection> {
  const options = new Map(url.options);
  const schema = options.get("schema");
  options.delete("schema");
  if (!schema) return await open({ ...url, options }, onClosed, onNotification);
  const path = url.options.get("search_path") ?? searchPathOf(schema);
  const withPath = { ...url, options: new Map(options).set("search_path", path) };
  const connection = await open(withPath, onClosed, onNotification).catch((error) => {
    if (!/^unsupported startup parameter.*search_path/.test(error.message)) throw error;
    return open({ ...url, options }, onClosed, onNotification);
  });
  // A pooler refuses the setting or drops it, and PostgreSQL skips a schema that does not exist.
  if (schema.split(",").some((name) => name.trim() === connection.schema)) return connection;
  await connection.close();
  throw refusal(
    "the schema in its URL is not in use: create it, grant USAGE on it, and behind a pooler " +
      "run ALTER ROLE … SET search_path",
  );
}

function searchPathOf(schemas: string): string {
  return schemas.split(",").map((name) => `"${name.trim().replaceAll('"', '""')}"`).join();
}

async function open(
  { base, options, tls }: DatabaseUrl,
  onClosed: () => void,
  onNotification?: (payload: string) => void,
): Promise<DriverConnection & { readonly schema: unknown }> {
  let onName: ((name: string) => void) | undefined;
  let cancelledWaits = 0;
  const sql = withoutPrompt(() =>
    postgres(`${base}?${new URLSearchParams([...options])}`, {
      // With its own "prefer", the driver needs no second connection to a server without TLS.
      ssl: tls.mode === "prefer" && Object.keys(tls).length === 1
        ? "prefer"
        : secureOptionsOf(tls) ?? false,
      max: 1,
      max_lifetime: null,
      connect_timeout: CONNECT_MS / 1_000,
      // Such a commit succeeds with a warning, whose text depends on the server's language.
      onnotice: ({ routine }) => {
        if (routine === "SyncRepWaitForLSN") cancelledWaits++;
      },
      // The driver's types omit this option.
      ...{ onnotify: (_channel: string, payload: string) => onNotification?.(payload) },
      onparameter: (key, value) => key === "application_name" && onName?.(value),
      onclose: onClosed,
      connection: { application_name: "muster" },
    })
  );
  const close = (): Promise<void> => sql.end({ timeout: 0 });
  let timer: ReturnType<typeof setTimeout> | undefined;
  try {
    // Unlike the driver's pool, a reserved connection is not replaced when it breaks.
    const reserved = await sql.reserve();
    timer = setTimeout(close, CONNECT_MS);
    const session = await reserved.unsafe(
      "select pg_backend_pid() as pid, current_schema() as schema",
    );
    // A pooler announces a process id of its own. Its next transaction may run on a backend that
    // lacks our prepared statements, and our settings would reach other clients.
    const isDirect = session[0]?.["pid"] === session.state.pid;
    const canPrepare = isDirect || options.get("prepare") === "true";
    const settings = KEEPALIVE.filter(([name]) => isDirect && !options.has(name))
      .map(([name, value]) =>
        // PostgreSQL 11 has no tcp_user_timeout.
        `select set_config('${name}', '${value}', false) ` +
        `where current_setting('${name}', true) is not null`
      );
    if (settings.length > 0) await reserved.unsafe(settings.join(";"));
    return {
      backend: isDirect ? session.state.pid : undefined,
      schema: session[0]?.["schema"],
      watchName: (listener) => onName = listener,
      async query(text, parameters = []) {
        const prepare = canPrepare && parameters.length > 0;
        const cancelledBefore = cancelledWaits;
        const result = await reserved.unsafe(text, parameters as never[], { prepare });
        if (cancelledWaits > cancelledBefore) throw new ClusterError("UNAVAILABLE", UNCONFIRMED);
        return { rows: [...result] as never[], rowCount: result.count ?? 0 };
      },
      close,
    };
  } catch (error) {
    await close();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

/** Keeps the driver from looking for `~/.pgpass` if Deno would stop the node to ask about it. */
function withoutPrompt<T>(configure: () => T): T {
  const { state } = Deno.permissions.querySync({ name: "sys", kind: "homedir" });
  if (state !== "prompt" || Deno.env.has("PGPASSFILE")) return configure();
  Deno.env.set("PGPASSFILE", "/dev/null");
  try {
    return configure();
  } finally {
    Deno.env.delete("PGPASSFILE");
  }
}
