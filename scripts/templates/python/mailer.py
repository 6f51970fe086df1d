"""A queue worker. A job that raises an exception is retried."""

import muster

cluster = muster.Client()


def welcome(job: muster.Job) -> str:
    greeting = cluster.call("greet", job.body)
    print(f'sending "{greeting}"')
    return f"Sent: {greeting}"


if __name__ == "__main__":
    with cluster:
        cluster.queue("welcome").work(welcome)  # On SIGTERM, it lets the running jobs finish.
