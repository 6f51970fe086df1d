"""What is particular to Python. python_library_slow_test.ts sets MUSTER_CLUSTERIP."""

import asyncio
import gc
import io
import json
import os
import pickle
import random
import resource
import ssl
import subprocess
import sys
import threading
import unittest
import weakref
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, redirect_stderr, suppress
from contextvars import ContextVar
from hashlib import sha256
from unittest import mock

import muster
from muster._codec import _is_deeper, encode
from muster._config import parse_address
from muster._tls import public_key_of

ADDRESS = os.environ["MUSTER_CLUSTERIP"]

PUBLISHER = """
import atexit, multiprocessing, muster
client = muster.Client()
def publish(first):
    for number in range(first, first + 3000):
        client.publish_nowait("exit", number)
child = multiprocessing.get_context("fork").Process(target=publish, args=(0,))
child.start()
child.join()
publish(3000)
atexit.register(publish, 6000)
"""

DAEMON_PUBLISHER = """
import muster, threading
client, started = muster.Client(), threading.Event()
def publish():
    while True:
        client.publish_nowait("endless")
        started.set()
threading.Thread(target=publish, daemon=True).start()
started.wait()
"""

# The tracer stands for a signal handler that runs before every line.
INTERRUPTED_PUBLISHER = """
import muster, sys
client = muster.Client()
def flush(frame, *_):
    client.flush()
    return flush if frame.f_globals["__name__"] == "muster._publisher" else None
client.publish_nowait("interrupted")
sys.settrace(flush)
for _ in range(3):
    client.publish_nowait("interrupted")
"""


class Blocking(unittest.TestCase):
    def setUp(self):
        self.client = muster.Client(ADDRESS)
        self.addCleanup(self.client.close)

    def fails(self, code):
        return self.assertRaisesRegex(muster.ClusterError, f"^{code}:")

    def test_short_timeouts_retire_a_connection_only_once_they_add_up(self):
        self.client.members()
        peer = self.client._session().connector._peer
        with mock.patch.object(peer, "_write", return_value=True):  # Requests get no answer.
            for timeout in (0, 0.001, 0.02):
                with self.fails("TIMEOUT"):
                    self.client.kv.get("any", timeout=timeout)
            self.assertFalse(peer.retired.is_set())
            with mock.patch("muster._session.ATTEMPT_S", 0.1):
                for _ in range(10):
                    with suppress(muster.ClusterError):
                        self.client.kv.get("any", timeout=0.02)
        self.assertTrue(peer.retired.is_set())

    def test_stale_reads_do_not_keep_the_connection_to_a_member_that_is_cut_off(self):
        self.client.members()
        peer = self.client._session().connector._peer
        for _ in range(10):
            self.client.kv.get("any", stale=True)
            unanswered = mock.patch.object(peer, "_write", return_value=True)
            hasty = mock.patch("muster._session.ATTEMPT_S", 0.1)
            with unanswered, hasty, suppress(muster.ClusterError):
                self.client.kv.get("any", timeout=0.02)
        self.assertTrue(peer.retired.is_set())

    def test_threads_share_a_client_among_thousands_of_files(self):
        def increment(_):
            with self.client.lock("counter"):
                self.client.kv.put("counter", self.client.kv.get("counter").value + 1)

        resource.setrlimit(resource.RLIMIT_NOFILE, (4096, 4096))
        with ExitStack() as files, ThreadPoolExecutor(8) as pool:
            for _ in range(3000):
                files.callback(os.close, os.dup(2))
            self.client.kv.put("counter", 0)
            list(pool.map(increment, range(24)))
        self.assertEqual(self.client.kv.get("counter").value, 24)

    def test_a_fork_writes_beside_its_parent_and_leaves_its_lock_alone(self):
        self.client.kv.delete(prefix="fork/")
        with self.client.lock("parent") as lock:
            child = os.fork()
            if child == 0:
                try:
                    self.client.kv.put("fork/child", [lock.held, lock.release()])
                    self.client.close()
                finally:
                    os._exit(0)
            os.waitpid(child, 0)
            self.client.kv.put("fork/parent", lock.held, lease=lock.lease.id)
            values = [entry.value for entry in self.client.kv.list("fork/")]
        self.assertEqual(values, [[False, False], True])

    def test_leaving_a_lost_lock_raises(self):
        with self.fails("LEASE_NOT_FOUND"), self.client.lock("lost") as lock:
            self.client.close()
            self.assertTrue(lock.lost.is_set())

    def test_close_ends_a_watch(self):
        with ThreadPoolExecutor() as pool:
            changes = pool.submit(list, self.client.kv.watch("quiet"))
            self.client.close()
            self.assertEqual(changes.result(30), [])

    def test_a_write_replaces_an_expired_session(self):
        first = self.client.kv.put("expiry", 1)
        session = self.client._session()._sequences.session
        self.client.kv("apply", command={"type": "session-close", "session": session})
        self.client.kv.put("expiry", 2)
        self.assertEqual(self.client.kv.get("expiry", revision=first).value, 1)
        result = self.client.kv.transaction(
            then=[muster.Op.get("expiry"), muster.Op.delete("expiry")]
        )
        self.assertEqual((result.results[0].value, result.results[1]), (2, 1))

    def test_values_arrive_unchanged_or_raise(self):
        deep = []
        for _ in range(64):
            deep = [deep]
        for value in (float("inf"), 2**60, -(2**53) - 1, 10**30, 10**400, {"__proto__": 1}, deep):
            self.assertRaises(ValueError, self.client.call, "echo", value)
        for value in (2**53, 10**18, 1e30, "9007199254740993", "__proto__", [[]] * 100):
            self.assertEqual(self.client.call("echo", value), value)

    def test_a_process_that_exits_normally_sends_its_queued_events(self):
        with self.client.subscribe("exit") as events:
            subprocess.run([sys.executable, "-Bc", PUBLISHER], timeout=60, check=True)
            self.client.publish("exit", "end")
            heard = list(iter(lambda: next(events).body, "end"))
        self.assertEqual(heard, list(range(9000)))

    def test_the_events_of_a_daemon_thread_do_not_keep_a_process_alive(self):
        subprocess.run([sys.executable, "-Bc", DAEMON_PUBLISHER], timeout=30, check=True)

    def test_a_signal_handler_can_flush_in_the_midst_of_publishing(self):
        subprocess.run([sys.executable, "-Bc", INTERRUPTED_PUBLISHER], timeout=30, check=True)

    def test_a_wrong_token_is_reported_and_not_retried(self):
        wrong = os.environ["MUSTER_TOKEN"][:-40] + "0" * 40
        for token, code in ((wrong, "TOKEN_INVALID"), ("", "SECURED")):
            with self.fails(code), muster.Client(ADDRESS, token=token) as client:
                client.kv.get("key")


class Async(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.client = muster.AsyncClient(ADDRESS)
        self.addAsyncCleanup(self.client.close)

    async def test_a_timed_out_job_is_held_until_its_task_has_cleaned_up(self):
        queue, states = self.client.queue("async"), []
        await queue.create(run_timeout=0.5, backoff=0, attempts=100)

        async def handle(job):
            if job.attempt > 1:
                return await job.step("echo", lambda: self.client.call("echo", job.body))
            try:
                await asyncio.Future()
            finally:
                for _ in range(10):
                    states.append((await queue.job(job.id))["failures"])

        working = asyncio.create_task(queue.work(handle))
        self.assertEqual(await queue.result((await queue.put(7)).id, timeout=30), 7)
        self.assertEqual(states, [0] * 10)
        working.cancel()
        await asyncio.wait([working])

    def test_the_end_of_the_event_loop_releases_jobs(self):
        async def main():
            started = asyncio.Event()

            async def handle(_):
                started.set()
                await asyncio.Future()

            self.working = asyncio.create_task(self.client.queue("interrupted").work(handle))
            await asyncio.wait_for(started.wait(), 30)

        with muster.Client(ADDRESS) as client:
            queue = client.queue("interrupted")
            queue.create(attempts=1)
            job = queue.put(None)
            asyncio.run(main())
            self.assertEqual(queue.job(job.id)["failures"], 0)

    async def test_operations_and_async_handlers_occupy_no_threads(self):
        queue, everyone, before = self.client.queue("many"), asyncio.Event(), set()
        await queue.create()
        await queue.put_many(muster.NewJob(n) for n in range(100))
        before.update(threading.enumerate())
        arrived = []

        async def meet(*_):
            arrived.append(len(set(threading.enumerate()) - before))
            if len(arrived) == 100:
                everyone.set()
            await everyone.wait()

        working = asyncio.create_task(queue.work(lambda job: job.step("meet", meet), 100))
        replies = await asyncio.gather(*(self.client.call("echo", n, 60) for n in range(300)))
        self.assertEqual(replies, list(range(300)))
        await asyncio.wait_for(everyone.wait(), 30)
        self.assertLess(max(arrived), 10)
        working.cancel()
        await asyncio.wait([working])
        self.assertEqual((await queue.show())["counts"]["running"], 0)

    async def test_bodies_that_exceed_the_socket_buffer_arrive_whole(self):
        bodies = [str(n) * 900_000 for n in range(10)]
        replies = await asyncio.gather(*(self.client.call("echo", body, 60) for body in bodies))
        self.assertTrue(replies == bodies)

    async def test_a_bad_or_cancelled_put_does_not_harm_those_in_its_request(self):
        queue = self.client.queue("shared")
        await queue.create(max_jobs=40)

        async def put_all(puts):
            outcomes = await asyncio.gather(*puts, return_exceptions=True)
            return [getattr(each, "code", type(each).__name__) for each in outcomes]

        puts = [asyncio.create_task(queue.put(n, priority=99 if n == 5 else 0)) for n in range(10)]
        await asyncio.sleep(0)
        puts[1].cancel()
        expected = ["EnqueuedJob"] * 10
        expected[1], expected[5] = "CancelledError", "BAD_REQUEST"
        self.assertEqual(await put_all(puts), expected)
        await queue.purge("ready")
        outcomes = await put_all(queue.put(n) for n in range(50))
        self.assertEqual(sorted(outcomes), ["EnqueuedJob"] * 40 + ["QUEUE_FULL"] * 10)
        stored = {job["body"] for job in (await queue.peek(limit=100))["jobs"]}
        self.assertEqual(stored, {n for n in range(50) if outcomes[n] == "EnqueuedJob"})

    async def test_a_cancelled_waiter_leaves_the_queue(self):
        async def acquire():
            async with self.client.lock("queue", ttl=600):
                pass

        async with self.client.lock("queue") as lock:
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(acquire(), 0.2)
        self.assertFalse(await lock.wait_lost())
        await asyncio.wait_for(acquire(), 30)

    async def test_a_cancelled_wait_loses_no_change(self):
        async with self.client.kv.watch("later") as changes, self.client.lease() as lease:
            with self.assertRaises(asyncio.TimeoutError):
                await asyncio.wait_for(changes.__anext__(), 0.01)
            await self.client.kv.put("later", 1, lease=lease.id)
            self.assertEqual((await changes.__anext__()).value, 1)

    async def test_a_handler_runs_on_this_loop_and_is_cancelled_with_its_caller(self):
        app, events = muster.Services(), asyncio.Queue()

        @app.service("slow.one")
        async def slow(_):
            events.put_nowait(asyncio.get_running_loop())
            try:
                await asyncio.Future()
            finally:
                events.put_nowait("cancelled")

        waiting = mock.patch("muster._threads.CoroutineRunner.run", side_effect=AssertionError)
        waiting.start()  # No thread waits for the handler.
        self.addCleanup(waiting.stop)
        serving = asyncio.create_task(self.client.serve(app))
        while "slow.one" not in (await self.client.members())[0]["services"]:
            self.assertFalse(serving.done())
        call = asyncio.create_task(self.client.call("slow.one", timeout=600))
        self.assertIs(await asyncio.wait_for(events.get(), 30), asyncio.get_running_loop())
        call.cancel()
        self.assertEqual(await asyncio.wait_for(events.get(), 30), "cancelled")
        serving.cancel()
        await asyncio.wait([call, serving])

    async def test_a_cancelled_serve_answers_the_calls_in_flight(self):
        arrived, finish = asyncio.Queue(), asyncio.Event()

        async def handle(body, call):
            arrived.put_nowait(body)
            await finish.wait()
            return 6 // await call.acall("echo", body)

        async def until_offered(is_offered):
            while ("drained" in (await self.client.members())[0]["services"]) != is_offered:
                self.assertFalse(serving.done())

        serving = asyncio.create_task(self.client.serve({"drained": handle}, 4))
        await until_offered(True)
        calls = [asyncio.create_task(self.client.call("drained", n, 60)) for n in range(4)]
        for _ in calls:
            await asyncio.wait_for(arrived.get(), 30)
        serving.cancel()
        await until_offered(False)
        with redirect_stderr(io.StringIO()):
            finish.set()
            failure, *replies = await asyncio.gather(*calls, return_exceptions=True)
        self.assertEqual((failure.code, replies), ("HANDLER_FAILED", [6, 3, 2]))
        await asyncio.wait([serving])


WORKER = """
import asyncio, muster, multiprocessing, os, signal, sys, time
mode = sys.argv[1]
stop = muster.Cancellation()
def handle(job):
    child = multiprocessing.Process(target=time.sleep, args=(600,))
    if mode != "own":
        child.start()
    while child.is_alive():  # It must not inherit the drain.
        child.terminate()
        child.join(0.05)
    os.kill(os.getpid(), signal.SIGTERM)
    job.progress("signalled")
    return "drained"
async def main():
    async with muster.AsyncClient() as client:
        work = lambda name: client.queue(name).work(lambda job: asyncio.to_thread(handle, job._job))
        await asyncio.gather(work(mode), work("idle"))
if mode == "asyncio":
    asyncio.run(main())
if mode == "own":
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
muster.Client().queue(mode).work(handle, 1, stop)
sys.exit(7)
"""


class Handlers(unittest.TestCase):
    def setUp(self):
        self.client, self.stop = muster.Client(ADDRESS), muster.Cancellation()
        self.pool = ThreadPoolExecutor()
        self.addCleanup(self.client.close)
        self.addCleanup(self.pool.shutdown)
        self.addCleanup(self.stop.set)

    def test_sigterm_drains_and_exits_unless_the_application_handles_it(self):
        self.client.queue("idle").create()
        for mode, status in {"threads": 0, "asyncio": 0, "own": 7}.items():
            queue = self.client.queue(mode)
            queue.create()
            job = queue.put(None)
            worker = subprocess.run([sys.executable, "-Bc", WORKER, mode], timeout=60, check=False)
            self.assertEqual(worker.returncode, status, mode)
            self.assertEqual(queue.result(job.id, timeout=30), "drained")

    def test_each_job_starts_without_context_variables(self):
        variable = ContextVar("variable", default="unset")

        def handle(_):
            seen = variable.get()
            variable.set("earlier job")
            return seen

        async def ahandle(job):
            return handle(job)

        def work(queue, handler):
            variable.set("worker")
            queue.work(handler, 2, self.stop)

        for handler in (handle, ahandle):
            queue = self.client.queue(f"context-{handler.__name__}")
            queue.create()
            jobs = queue.put_many([muster.NewJob(None)] * 8)
            self.pool.submit(work, queue, handler)
            self.assertEqual({queue.result(job.id, timeout=30) for job in jobs}, {"unset"})

    def test_a_finished_job_is_freed_without_the_garbage_collector(self):
        queue, freed = self.client.queue("freed"), threading.Event()
        queue.create()
        queue.put_many([muster.NewJob(None)] * 8)
        gc.disable()
        self.addCleanup(gc.enable)

        def handle(job):
            job.step("step", lambda: None)
            weakref.finalize(job, freed.set)

        self.pool.submit(queue.work, handle, 1, self.stop)
        self.assertTrue(freed.wait(30))

    def test_a_refused_result_does_not_harm_the_settlements_beside_it(self):
        queue, together = self.client.queue("settled"), threading.Barrier(8)
        queue.create()
        jobs = queue.put_many(muster.NewJob(70_000 if n == 3 else n) for n in range(8))

        def handle(job):
            together.wait(30)
            return "x" * job.body

        self.pool.submit(queue.work, handle, 8, self.stop, on_failure=lambda *_: None)
        with self.assertRaisesRegex(muster.ClusterError, "cannot be stored"):
            queue.result(jobs.pop(3).id, timeout=30)
        lengths = [len(queue.result(job.id, timeout=30)) for job in jobs]
        self.assertEqual(lengths, [0, 1, 2, 4, 5, 6, 7])

    @mock.patch("muster._consumer.SETTLEMENT_BYTES", 1)
    @mock.patch("muster._consumer.GATHER_S", 30)
    def test_settlements_that_exceed_a_request_do_not_wait_for_the_next_jobs(self):
        queue = self.client.queue("overflowing")
        queue.create()
        jobs = queue.put_many(muster.NewJob(n) for n in range(8))
        self.pool.submit(queue.work, lambda job: job.body < 4 or self.stop.wait(), 4, self.stop)
        self.assertEqual([queue.result(job.id, timeout=20) for job in jobs[:4]], [True] * 4)

    def test_closing_a_subscription_counts_what_it_drops(self):
        with self.client.subscribe("drop.a") as events, self.client.subscribe("drop.b") as marker:
            for topic in ["drop.a"] * 3 + ["drop.b"]:
                self.client.publish(topic)
            self.assertEqual([next(marker).topic, next(events).topic], ["drop.b", "drop.a"])
        self.assertEqual([events.dropped, marker.dropped], [2, 0])

    def test_whatever_an_async_handler_does_fails_only_its_call_or_job(self):
        class Odd(muster.ClusterError):
            def __init__(self):
                pass

        async def fail(error):
            raise error

        errors = [SystemExit(3), KeyboardInterrupt(), asyncio.CancelledError(), StopIteration()]
        errors += [GeneratorExit(), Odd(), ValueError("\ud800" * 2_000_000)]

        async def handle(body, _call=None):
            if body == "stop":
                asyncio.get_running_loop().stop()
                return "alive"
            await (asyncio.gather(fail(SystemExit())) if body == "task" else fail(errors[body]))

        async def run_job(job):
            return await handle(job.body)

        queue, failures = self.client.queue("raising"), []
        queue.create(attempts=1)
        self.pool.submit(self.client.serve, {"raising": handle}, 1, cancelled=self.stop)
        self.pool.submit(queue.work, run_job, 1, self.stop)
        while "raising" not in self.client.members()[0]["services"]:
            pass
        with redirect_stderr(io.StringIO()) as log:
            for body in [*range(len(errors)), "task"]:
                with self.assertRaisesRegex(muster.ClusterError, "^(HANDLER_FAILED|CANCELLED)"):
                    self.client.call("raising", body, 20)
                failures.append(queue.put(body).id)
                with self.assertRaisesRegex(muster.ClusterError, "^JOB_FAILED"):
                    queue.result(failures[-1], timeout=20)
        for _ in range(2):
            self.assertEqual(self.client.call("raising", "stop", 20), "alive")
            self.assertEqual(queue.result(queue.put("stop").id, timeout=20), "alive")
        self.assertRegex(log.getvalue(), f"(?s)Job {failures[0]} .*in fail.*SystemExit: 3")


class Parsing(unittest.TestCase):
    def test_a_url_or_token_is_not_quoted_as_an_address(self):
        for text in ("postgres://u:5ec4e7@db/app", f"muster-1-{0:064}-a{0:010}-5ec4e7{0:034}"):
            with self.assertRaises(ValueError) as raised:
                parse_address(text)
            self.assertNotIn("5ec4e7", str(raised.exception))

    def test_addresses(self):
        for text, full in {
            "a.b": "a.b:8001",
            "a:1": "a:1",
            "::1": "[::1]:8001",
            "[::1]:2": "[::1]:2",
        }.items():
            self.assertEqual(str(parse_address(text)), full)
        for text in ("", "8001", "a:", "a:0", "a:65536", "::1:8001", "[a]", "http://a"):
            self.assertRaises(ValueError, parse_address, text)
        rng = random.Random(1)
        for _ in range(2000):
            try:
                address = parse_address("".join(rng.choices("a1.::[]", k=rng.randrange(8))))
            except ValueError:
                continue
            self.assertEqual(parse_address(str(address)), address)

    def test_a_damaged_certificate_raises_only_value_error(self):
        with muster.Client(ADDRESS) as client:
            authority = client.call("muster.security", {"op": "ca-status"})["authorities"][0]
        der = ssl.PEM_cert_to_DER_cert(authority["certificate"])
        self.assertEqual(sha256(public_key_of(der)).hexdigest(), authority["pin"])
        rng = random.Random(1)
        for at in range(len(der)):
            self.assertRaises(ValueError, public_key_of, der[:at])
            damaged = der[:at] + bytes([rng.randrange(256)]) + der[at + 1 :]
            with suppress(ValueError):
                self.assertIn(public_key_of(damaged), damaged)

    def test_the_scan_of_a_message_finds_what_a_walk_would(self):
        rng = random.Random(1)

        def generate(levels, leaf):
            text = "".join(rng.choices('[]{}"\\:,é', k=rng.randrange(5)))
            if not levels:
                return text if leaf is None else leaf
            items = [generate(levels - 1, leaf), generate(rng.randrange(min(levels, 3)), None)]
            rng.shuffle(items)
            return items if rng.random() < 0.5 else {text: items[0], f"{text}.": items[1]}

        for _ in range(300):
            levels = rng.randrange(1, 12)
            padding = " " * rng.choice([0, 1_000, 100_000])  # Sparse escapes take another path.
            data = (json.dumps(generate(levels, None)) + padding).encode()
            self.assertEqual(
                [_is_deeper(data, levels - 1), _is_deeper(data, levels)], [True, False]
            )
            leaf = rng.choice([2**53 + 1, -(2**53) - 1, {"__proto__": 1}])
            self.assertRaises(ValueError, encode, {"body": generate(levels, leaf)})

    def test_a_message_is_not_walked_for_a_long_integer_that_is_exact(self):
        with mock.patch("muster._codec._check_value", side_effect=AssertionError):
            encode({"session": 10**15, "body": [2**53, -(2**53), 0.9876543210987654]})

    def test_a_value_that_could_not_be_encoded_can_be_once_it_is_fixed(self):
        body = []
        for fault, error in ((object(), TypeError), (body, ValueError)):
            body.append(fault)
            self.assertRaises(error, encode, {"body": body})
            body.clear()
            self.assertEqual(encode({"body": body}), b'{"body":[]}')

    def test_a_cancellation_behaves_as_an_event(self):
        for event in (threading.Event(), muster.Cancellation()):
            self.assertEqual([event.wait(timeout) for timeout in (-1, 0, 0.001)], [False] * 3)
            with ThreadPoolExecutor() as pool:
                waits = pool.map(event.wait, (None, 30, 30))
                event.set()
            self.assertEqual([*waits, event.wait(0), event.is_set()], [True] * 5)
            event.clear()
            self.assertEqual([event.wait(0), event.is_set()], [False, False])
            self.assertTrue(repr(event))

    def test_errors_survive_pickling(self):
        error = muster.ClusterError("TIMEOUT", "late", True, {"outcome": "unknown"})
        self.assertEqual(vars(pickle.loads(pickle.dumps(error))), vars(error))


if __name__ == "__main__":
    unittest.main()
