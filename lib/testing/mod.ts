/**
 * Helpers for testing programs that use Muster, on Deno and Node.js.
 *
 * @module
 */
export {};
