import { ClusterError } from "../../core/mod.ts";

/** Characters of a response after which the rest is not read. */
const BODY_CHARACTERS = 65_536;

/**
 * Posts JSON to a URL, and reads the beginning of the response.
 *
 * @throws {ClusterError} `NOT_PERMITTED`, naming the permission that is missing.
 */
export async function postJson(
  url: string,
  text: string,
  signal: AbortSignal,
  headers: Readonly<Record<string, string>> = {},
): Promise<{ status: number; retryAfter: string | null; body: string }> {
  const { protocol, hostname, port } = new URL(url);
  const host = `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
  // On a terminal, Deno's permission prompt would stop the node.
  if (Deno.permissions.querySync({ name: "net", host }).state !== "granted") {
    const flag = `--allow-net=${host}`;
    throw new ClusterError("NOT_PERMITTED", `start with --allow-net, or with ${flag} too`, {
      details: { missing: [flag] },
    });
  }
  const response = await fetch(url, {
    method: "POST",
    headers: { ...headers, "content-type": "application/json" },
    body: text,
    redirect: "manual",
    signal,
  }).catch((error) => {
    // The message is only "fetch failed". Use the cause, without the URL that it repeats.
    if (!(error instanceof TypeError && error.cause instanceof Error)) throw error;
    const reason = error.cause.message.replace(`error sending request for url (${url}): `, "");
    throw new Error(reason, { cause: error });
  });
  const decoder = new TextDecoder();
  let body = "";
  try {
    for await (const chunk of response.body ?? []) {
      body += decoder.decode(chunk, { stream: true });
      if (body.length > BODY_CHARACTERS) break;
    }
  } catch {
    // The status stands: treating this as a failure would send accepted data twice.
  }
  return { status: response.status, retryAfter: response.headers.get("retry-after"), body };
}
