"""`stakehold sink kafka` writes to librdkafka's mock cluster, and librdkafka's consumer reads it back."""

import json
import random
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from threading import Event

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

from mock_kafka import MockKafka

TOPIC = "stakehold.events"
# Keeps every partition within the mock's retention.
BETS_MAX = 1000


@pytest.fixture(scope="module", autouse=True)
def idle_demo(cluster):
    """On a slow machine, the demo's bots would fill the mock's retention."""
    for market in cluster.get("/v1/markets?statuses=open")["markets"]:
        cluster.post(f"/v1/markets/{market['market']}/suspend")


@pytest.fixture
def kafka():
    with closing(MockKafka()) as mock:
        yield mock


@contextmanager
def running_sink(cluster, kafka):
    """Ends with SIGKILL."""
    command = cluster.command("sink", "kafka", "--brokers", kafka.brokers)
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as sink:
        try:
            yield sink
        finally:
            sink.kill()
            print(sink.stderr.read())


def wait_for_log(sink, text):
    log = ""
    while text not in log:
        line = sink.stderr.readline()
        assert line, f"the sink ended without saying {text!r}:\n{log}"
        log += line


@contextmanager
def load(cluster):
    traders = [(cluster.new_account()[0], side) for side in ("BACK", "LAY")]
    markets, stop = [cluster.new_market() for _ in range(7)], Event()

    def trade():
        for n in range(BETS_MAX):
            account, side = traders[n % len(traders)]
            cluster.bet(account, markets[n % len(markets)], side)
            if stop.wait(0.01):
                break

    with ThreadPoolExecutor() as pool:
        trading = pool.submit(trade)
        try:
            yield
        finally:
            stop.set()
        trading.result()


def journals(cluster):
    """Each cell's events as (cursor, JSON), from the first to one that is later than this call."""
    ends, found = {}, {}
    with cluster.follow("/v1/events?types=post") as events:
        while len(ends) < cluster.cells:
            cluster.new_account()
            event = next(events).json()
            ends[event["cell"]] = event["sequence"]
    for cell, end in ends.items():
        with cluster.follow(f"/v1/events?cursor=start&cells={cell}", node=2) as events:
            found[cell] = [(event.id, event.data) for _, event in zip(range(end), events)]
    return found


def assert_topic_equals_stream(cluster, kafka, sink):
    """Returns how often a partition went back to the first event."""
    expected, restarts = journals(cluster), 0
    found = {cell: [] for cell in expected}
    with cluster.http.stream("GET", "/v1/events") as response:
        cluster_id = response.headers["Stakehold-Cluster"]
    settings = {"bootstrap.servers": kafka.brokers, "group.id": "test", "enable.auto.commit": False, "check.crcs": True}
    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(TOPIC, cell, OFFSET_BEGINNING) for cell in expected])
        while any(len(found[cell]) < len(expected[cell]) for cell in expected):
            assert sink.poll() is None
            if (record := consumer.poll(1)) is None:
                continue
            assert record.error() is None
            seen, headers = found[record.partition()], dict(record.headers())
            sequence = json.loads(record.value())["sequence"]
            assert headers["stakehold-cluster"].decode() == cluster_id
            if sequence > len(seen):
                seen.append((headers["stakehold-cursor"].decode(), record.value().decode()))
            else:
                restarts += sequence == 1
    for cell, events in expected.items():
        assert found[cell][: len(events)] == events
    return restarts


def assert_refused(cluster, kafka, message):
    with running_sink(cluster, kafka) as sink:
        wait_for_log(sink, message)
        assert sink.wait() == 1


def test_the_topic_equals_the_stream_after_20_kills_under_load(cluster, kafka):
    pauses = random.Random(1)
    with load(cluster):
        for _ in range(20):
            with running_sink(cluster, kafka) as sink:
                wait_for_log(sink, "copying events")
                time.sleep(pauses.uniform(0, 0.4))
                assert sink.poll() is None
    with running_sink(cluster, kafka) as sink:
        # Only a first batch that was in flight at a kill can repeat the first event.
        assert assert_topic_equals_stream(cluster, kafka, sink) <= cluster.cells


@pytest.mark.slow
def test_it_outlasts_an_outage_of_all_brokers_and_exits_cleanly_on_sigterm(cluster, kafka):
    with running_sink(cluster, kafka) as sink:
        wait_for_log(sink, "copying events")
        with load(cluster):
            kafka.stop()
            wait_for_log(sink, "Kafka is not available; retrying")
            kafka.start()
        assert_topic_equals_stream(cluster, kafka, sink)
        sink.terminate()
        assert sink.wait() == 0


def test_it_refuses_too_few_partitions(cluster, kafka):
    kafka.create_topic(TOPIC, 2)
    assert_refused(cluster, kafka, "has 2 partitions and needs 4")


def test_it_refuses_an_accounts_token(cluster, kafka, monkeypatch):
    monkeypatch.setenv("STAKEHOLD_TOKEN", cluster.new_account()[1])
    assert_refused(cluster, kafka, "needs the operator's token")


def test_it_reports_brokers_that_are_down_at_the_start(cluster, kafka):
    kafka.stop()
    assert_refused(cluster, kafka, "Check --brokers")


@pytest.mark.parametrize(
    ("headers", "message"),
    [({}, "a record that the sink did not write"), ({"stakehold-cluster": "other"}, 'events of cluster "other"')],
)
def test_it_refuses_a_topic_with_other_records(cluster, kafka, headers, message):
    producer = Producer({"bootstrap.servers": kafka.brokers})
    producer.produce(TOPIC, b"{}", partition=2, headers=headers)
    assert producer.flush(60) == 0
    assert_refused(cluster, kafka, message)
