// @ts-check
/**
 * The shop's web page: an ordinary HTTP server with no dependencies. It sends each order to the
 * service `order` with the `muster` command, or with the command in its arguments. A busy site
 * would use a client library instead of starting a process for each order.
 */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { createServer } from "node:http";
import { argv, env } from "node:process";

const FORM_LENGTH = 4096;
const ORDERS_IN_FLIGHT = 8;
const [muster = "muster", ...musterArguments] = argv.slice(2);
let inFlight = 0;

/** @param {string} message */
function page(message) {
  const escaped = message.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Tea shop</title>
<style>body { font: 1.1rem/2 system-ui; max-width: 36rem; margin: 3rem auto }</style>
<h1>Tea shop, release ${env["MUSTER_RELEASE"] ?? "dev"}</h1>
<p role="status">${escaped}</p>
<form method="post" action="/">
  <input type="hidden" name="id" value="${randomUUID()}">
  <label>Customer <input name="customer" value="ada" size="10" required></label>
  <label>Quantity <input name="quantity" type="number" value="1" min="1" max="99" required></label>
  <button>Order</button>
</form>
`;
}

/**
 * @param {URLSearchParams} form
 * @returns {Promise<[status: number, message: string]>}
 */
function placeOrder(form) {
  const customer = form.get("customer");
  const quantity = Number(form.get("quantity"));
  if (!customer || !Number.isInteger(quantity) || quantity < 1) {
    return Promise.resolve([400, "An order needs a customer and a quantity of at least 1"]);
  }
  if (inFlight >= ORDERS_IN_FLIGHT) return Promise.resolve([503, "The shop is busy; try again"]);
  // The form carries the id, so that sending it twice places one order.
  const order = { id: form.get("id") ?? randomUUID(), customer, item: "tea", quantity };
  const command = [...musterArguments, "call", "order", JSON.stringify(order)];
  inFlight++;
  return new Promise((resolve) => {
    execFile(muster, command, (error, stdout, stderr) => {
      inFlight--;
      if (error === null) resolve([200, `Your order: ${JSON.parse(stdout)}`]);
      else resolve([502, stderr.trim() || `Cannot run ${muster}: install it in /usr/local/bin`]);
    });
  });
}

createServer((request, response) => {
  /** @param {[status: number, message: string]} result */
  const send = ([status, message]) => {
    response.statusCode = status;
    response.setHeader("content-type", "text/html; charset=utf-8").end(page(message));
  };
  if (request.url === "/up") return void response.end("ok\n");
  if (request.url?.split("?")[0] !== "/") return send([404, "There is no such page"]);
  if (request.method !== "POST") return send([200, "Tea costs 5 a box."]);
  let form = "";
  request.setEncoding("utf8").on("data", (chunk) => {
    if (form.length <= FORM_LENGTH) form += chunk;
  }).on("end", () => {
    if (form.length > FORM_LENGTH) send([413, "The form is too large"]);
    else placeOrder(new URLSearchParams(form)).then(send);
  });
}).listen(Number(env["PORT"]), "127.0.0.1");
