import postgres from "npm:postgres@4.3.0";
import { CONNECT_MS, type DriverConnection } from "./driver.ts";

/** Opens a connection to PostgreSQL. */
export async function connect(
  url: string,
  onClosed: () => void,
  onNotification?: (payload: string) => void,
): Promise<DriverConnection> {
  const sql = withoutPrompt(() =>
    postgres(url, {
      max: 1,
      max_lifetime: null,
      connect_timeout: CONNECT_MS / 1_000,
      onnotice: () => {},
      // The driver's types omit this option.
      ...{ onnotify: (_channel: string, payload: string) => onNotification?.(payload) },
      onclose: onClosed,
      connection: { application_name: "muster" },
    })
  );
  const close = (): Promise<void> => sql.end({ timeout: 0 });
  try {
    // Unlike the driver's pool, a reserved connection is not replaced when it breaks.
    const reserved = await sql.reserve();
    return {
      async query(text, parameters = []) {
        const prepare = parameters.length > 0;
        const result = await reserved.unsafe(text, parameters as never[], { prepare });
        return { rows: [...result] as never[], rowCount: result.count ?? 0 };
      },
      close,
    };
  } catch (error) {
    await close();
    throw error;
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
