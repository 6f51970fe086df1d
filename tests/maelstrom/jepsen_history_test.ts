import { assertEquals } from "@std/assert";
import { listsHistory, registerHistories } from "../../scripts/dev/maelstrom/jepsen_history.ts";

/** The lines without their numbers and times, which others have. */
function told(history: string | undefined): string[] {
  return (history ?? "").trimEnd().split("\n").map((line) =>
    line.replace(/:index \d+ :time -?\d+ /, "")
  );
}

Deno.test("a register's history is as Knossos reads it", () => {
  const line = { key: "a", value: null, ok: true, end: 0 };
  const histories = registerHistories([
    { ...line, op: "put", value: "x", start: 1, end: 4 },
    { ...line, op: "get", value: "x", start: 2, end: 3 },
    { ...line, op: "cas", expected: "x", value: 2, succeeded: true, start: 5, end: 6 },
    { ...line, op: "cas", expected: "x", value: 3, succeeded: false, start: 7, end: 8 },
    { ...line, op: "put", value: { b: [1, null] }, ok: null, start: 9, end: 10 },
    { ...line, op: "delete", start: 11, end: 12 },
    { ...line, op: "get", start: 13, end: 14 },
    { ...line, key: "b", op: "put", value: true, ok: false, start: 1, end: 2 },
  ]);
  assertEquals([...histories.keys()], ["a", "b"]);
  assertEquals(told(histories.get("a")), [
    "{:process 0 :type :invoke :f :write :value :absent}",
    "{:process 0 :type :ok :f :write :value :absent}",
    '{:process 0 :type :invoke :f :write :value "x"}',
    "{:process 1 :type :invoke :f :read :value nil}",
    '{:process 1 :type :ok :f :read :value "x"}',
    '{:process 0 :type :ok :f :write :value "x"}',
    '{:process 0 :type :invoke :f :cas :value ["x" 2]}',
    '{:process 0 :type :ok :f :cas :value ["x" 2]}',
    '{:process 0 :type :invoke :f :cas :value ["x" 3]}',
    '{:process 0 :type :fail :f :cas :value ["x" 3]}',
    '{:process 0 :type :invoke :f :write :value {"b" [1 nil]}}',
    '{:process 0 :type :info :f :write :value {"b" [1 nil]}}',
    "{:process 1 :type :invoke :f :write :value :absent}",
    "{:process 1 :type :ok :f :write :value :absent}",
    "{:process 1 :type :invoke :f :read :value nil}",
    "{:process 1 :type :ok :f :read :value :absent}",
  ]);
  assertEquals(told(histories.get("b")).at(-1), "{:process 0 :type :fail :f :write :value true}");
});

Deno.test("a history of lists is as Elle reads it", () => {
  const txn = [["append", 5, 1], ["r", 6, [2, 3]]] as const;
  const history = listsHistory([
    {
      txn: txn.map(([kind, key, value]) => [kind, key, value as number]),
      ok: true,
      start: 1,
      end: 2,
    },
    { txn: [["r", 6, null]], ok: null, start: 1, end: 3 },
  ]);
  assertEquals(told(history), [
    "{:process 0 :type :invoke :f :txn :value [[:append 5 1] [:r 6 nil]]}",
    "{:process 1 :type :invoke :f :txn :value [[:r 6 nil]]}",
    "{:process 0 :type :ok :f :txn :value [[:append 5 1] [:r 6 [2 3]]]}",
    "{:process 1 :type :info :f :txn :value [[:r 6 nil]]}",
  ]);
});

Deno.test("a call that comes at the instant of an answer takes no busy process", () => {
  const read = { op: "get", key: "a", value: 1, ok: true } as const;
  const history = registerHistories([{ ...read, start: 1, end: 2 }, { ...read, start: 2, end: 3 }]);
  assertEquals(told(history.get("a")).slice(2).map((line) => line.slice(1, 24).trim()), [
    ":process 0 :type :invok",
    ":process 1 :type :invok",
    ":process 0 :type :ok :f",
    ":process 1 :type :ok :f",
  ]);
});
