"""httpx-sse and `ctl events` follow the streams."""

import subprocess
from itertools import islice
from threading import Timer

import pytest

# Longer than the default read timeout of httpx, 5 s.
IDLE_S = 7


@pytest.mark.slow
def test_the_event_stream_survives_idleness_and_resumes_on_another_node(cluster):
    (account, token), market = cluster.new_account(), cluster.new_market()
    cluster.bet(cluster.new_account()[0], market, "LAY", 5000)
    path = "/v1/events?types=fill"
    with cluster.follow(path, token) as events:
        cluster.bet(account, market, "BACK", 200)
        Timer(IDLE_S, cluster.bet, (account, market, "BACK", 300)).start()
        seen = list(islice(events, 2))
    cluster.bet(account, market, "BACK", 400)
    with cluster.follow(path, token, node=1, last_id=seen[-1].id) as events:
        seen.append(next(events))
    assert [event.event for event in seen] == ["fill"] * 3
    fills = [event.json()["data"] for event in seen]
    assert [(fill["account"], fill["size"]) for fill in fills] == [(account, size) for size in (200, 300, 400)]


def test_a_market_feed_survives_idleness_and_resumes_on_another_node(cluster):
    (account, token), market = cluster.new_account(), cluster.new_market()
    path = f"/v1/markets/{market}/feed"
    with cluster.follow(path, token) as events:
        Timer(IDLE_S, cluster.bet, (account, market, "LAY")).start()
        image, delta = islice(events, 2)
    assert (image.event, delta.event) == ("image", "delta")
    cluster.bet(cluster.new_account()[0], market, "BACK", 300)
    with cluster.follow(path, token, node=1, last_id=delta.id) as events:
        # The missed trade comes in a delta, or with an image. An empty event is not JSON.
        trades = next(trades for event in events if (trades := event.json().get("trades")))
    assert [trade["size"] for trade in trades] == [300]


def test_ctl_prints_the_stream_and_resumes_from_the_cursor_that_it_names(cluster):
    with cluster.follow("/v1/events?types=order") as events:
        account, market = cluster.new_account()[0], cluster.new_market()
        for _ in range(4):
            cluster.bet(account, market, "LAY")
        cell = next(event.json()["cell"] for event in events if event.json()["data"]["account"] == account)
    cursor, lines = "start", []
    for _ in range(2):
        command = cluster.command("ctl", "events", "--json", "--cells", str(cell), "--limit", "2", "--cursor", cursor)
        done = subprocess.run(command, capture_output=True, text=True, check=True)
        cursor, lines = done.stderr.split()[-1], lines + done.stdout.splitlines()
    with cluster.follow(f"/v1/events?cursor=start&cells={cell}") as events:
        assert lines == [event.data for event in islice(events, 4)]


def test_ctl_is_quiet_on_a_closed_pipe(cluster):
    command = cluster.command("ctl", "events", "--cursor", "start")
    ctl = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    try:
        ctl.stdout.close()
        cluster.new_account()
        assert (ctl.stderr.read(), ctl.wait()) == (b"", 0)
    finally:
        ctl.kill()
