import pytest

import muster


@pytest.mark.muster(services="services.json")
def test_a_new_user_is_welcomed(muster_client: muster.Client) -> None:
    assert muster_client.call("greet", {"name": "Ada"}) == "Hello Ada"

    welcome = muster_client.queue("welcome")
    job = welcome.put({"name": "Ada"})
    assert welcome.result(job.id, timeout=30) == "Sent: Hello Ada"
