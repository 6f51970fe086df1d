/**
 * Sends requests through the proxy to Django on a real server, and prints what came of them. It
 * runs in its own network namespace. Its arguments are the server's command, with `$PORT`.
 */
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { join } from "../../../lib/mod.ts";
import { eventually } from "../../support/eventually.ts";

const APP = `
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path


def order(request):
    with open("orders", "ab") as orders:
        orders.write(request.body + b"\\n")
    return HttpResponse(request.body)


settings.configure(
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    ALLOWED_HOSTS=["*"],
    MIDDLEWARE=[
        "django.middleware.security.SecurityMiddleware",
        "django.middleware.common.CommonMiddleware",
    ],
    SECURE_SSL_REDIRECT=True,
    SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
)
urlpatterns = [path("order", order), path("up", lambda _: HttpResponse("up"))]
application = get_wsgi_application()
`;
/** Longer than uWSGI waits for a body, and than gunicorn keeps an idle connection. */
const LATE_MS = 5_000;

/** Sends an order as a load balancer that ends TLS would. Returns the status or the error. */
async function post(port: number, body: string, how?: "late" | "expect"): Promise<string> {
  const headers = {
    "Content-Length": body.length,
    "X-Forwarded-Proto": "https",
    ...how === "expect" && { Expect: "100-continue" },
  };
  const outgoing = request({ host: "127.0.0.1", port, method: "POST", path: "/order", headers });
  const responded = once(outgoing, "response");
  if (how !== undefined) outgoing.flushHeaders();
  if (how === "late") await delay(LATE_MS);
  if (how === "expect") await Promise.race([once(outgoing, "continue"), responded]);
  outgoing.end(body);
  const [response] = await responded as [IncomingMessage];
  const text = Buffer.concat(await response.toArray()).toString();
  return `${response.statusCode} ${text === body ? "echoed" : text}`;
}

await Deno.writeTextFile("app.py", APP);
const node = await join({ port: 0, clusterip: [], makeMasterOnError: true });
try {
  const http = { port: 0, health: "/up", trustedProxies: ["127.0.0.1"] };
  const web = await node.serve("web", { command: Deno.args, cwd: Deno.cwd(), http, workers: 1 });
  await eventually("it is ready", () => web.status().workers[0]?.state === "ready", [], 60_000);
  const port = web.status().http?.port as number;
  const answers: Record<string, number> = {};
  const send = async (body: string, how?: "late" | "expect") => {
    const answer = await post(port, body, how).catch(String);
    answers[answer] = (answers[answer] ?? 0) + 1;
  };
  let next = 0;
  const clients = Array.from({ length: 6 }, async () => {
    while (next < 300) await send(`order ${next++}`);
  });
  await Promise.all([...clients, send("late", "late"), send("expected", "expect")]);
  const orders = (await Deno.readTextFile("orders")).trim().split("\n");
  console.log(JSON.stringify({ answers, executed: orders.length, distinct: new Set(orders).size }));
} finally {
  await node.leave("the test is over", { isForced: true });
}
Deno.exit(0);
