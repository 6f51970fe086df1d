/**
 * Turns what earlier releases have stored into today's form. A capability calls its migration where
 * it opens or reads the data, and the rest of its code sees only today's form. Stored data must
 * open in every later release, so nothing here is ever deleted.
 *
 * Each kind of data has a directory with its own entry point, so that a node loads only what it
 * uses. A migration of replicated data must give the same result on every replica.
 *
 * @module
 */
export { RETIRED_GATES, SECRET_GATE } from "./gates.ts";
