// @ts-check
/**
 * The service `order` of the deployed shop, which has no databases: it prices an order and stores
 * nothing. `orders.ts` is the real one. Each input line is a request, and each output line a reply.
 */
import { stdin } from "node:process";
import { createInterface } from "node:readline";

const PRICE = 5;

for await (const line of createInterface({ input: stdin })) {
  const { customer, item, quantity } = JSON.parse(line) ?? {};
  const isValid = item === "tea" && Number.isInteger(quantity) && quantity > 0;
  const reply = isValid
    ? `${quantity} tea for ${customer} would cost ${quantity * PRICE}`
    : "refused: the shop sells tea, in whole units";
  console.log(JSON.stringify(reply));
}
