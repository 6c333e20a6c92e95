"""Three `serve` processes export to a collector that decodes with OpenTelemetry's own message classes."""

import json
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from opentelemetry.proto.collector.logs.v1.logs_service_pb2 import ExportLogsServiceRequest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import (
    ExportTraceServiceRequest,
    ExportTraceServiceResponse,
)

from betfair import eventually


def attributes(message):
    return {pair.key: pair.value.string_value for pair in message.attributes}


class Collector(ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Receiver)
        self.spans, self.logs, self.keys = [], [], set()
        # The next answers to traces, as (status, body), and the requests that got them.
        self.answers, self.answered = [], []
        self.is_answering = threading.Event()
        self.is_answering.set()

    @contextmanager
    def hung(self):
        self.is_answering.clear()
        try:
            yield
        finally:
            self.is_answering.set()

    def trace_of(self, request_id):
        """The (node, span) pairs of the call's trace."""
        spans = list(self.spans)
        ids = [span.trace_id for _, span in spans if attributes(span).get("stakehold.request_id") == request_id]
        return [(node, span) for node, span in spans if span.trace_id in ids]


class Receiver(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.is_answering.wait()
        self.server.keys.add(self.headers["X-Key"])
        if self.path == "/v1/traces" and self.server.answers:
            status, answer = self.server.answers.pop()
            self.server.answered.append(body)
            self.send_response(status)
            self.send_header("Retry-After", "1")
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)
            return
        if self.path == "/v1/traces":
            for batch in ExportTraceServiceRequest.FromString(body).resource_spans:
                node = attributes(batch.resource)["service.instance.id"]
                self.server.spans += [(node, span) for scope in batch.scope_spans for span in scope.spans]
        elif self.path == "/v1/logs":
            for batch in ExportLogsServiceRequest.FromString(body).resource_logs:
                self.server.logs += [record for scope in batch.scope_logs for record in scope.log_records]
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture(scope="module")
def collector():
    with Collector() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def nodes(serve_cluster, collector, tmp_path_factory):
    """Nodes 1 and 2 trace every call. Node 3 starts no traces."""
    headers = tmp_path_factory.mktemp("otlp") / "headers"
    headers.write_text("X-Key: k1\n")
    common = ["--otlp-endpoint", f"http://127.0.0.1:{collector.server_port}", "--otlp-headers-file", headers]
    with serve_cluster([[*common, "--otlp-sample-one-in", one_in] for one_in in "110"]) as cluster:
        yield cluster


def bet(nodes, node, account, market, headers=None):
    """Returns the request id."""
    order = {"account": account, "runner": 1, "side": "BACK", "price": 350, "size": 200}
    url = f"{nodes.urls[node]}/v1/markets/{market}/orders"
    response = nodes.http.post(url, json=order | {"reference": f"r{next(nodes.ids)}"}, headers=headers)
    assert response.is_success, response.text
    return response.headers["X-Request-Id"]


def test_one_trace_follows_a_bet_across_nodes_and_cells_and_is_named_in_the_logs(nodes, collector):
    market = nodes.new_market()
    nodes.post(f"/v1/markets/{market}/in-play", bet_delay_s=1)
    accounts = [nodes.new_account()[0] for _ in range(8)]
    with ThreadPoolExecutor(8) as pool:
        requests = list(pool.map(lambda at: (at % 2, bet(nodes, at % 2, accounts[at], market)), range(8)))

    def find_wide_trace():
        for node, request_id in requests:
            trace = collector.trace_of(request_id)
            ids = {span.span_id for _, span in trace}
            is_whole = all(span.parent_span_id in ids for _, span in trace if span.name != "gateway")
            cells = {attributes(span)["stakehold.cell"] for _, span in trace if span.name == "commit"}
            if is_whole and len(cells) == 2 and len({node for node, _ in trace}) >= 2:
                return node, request_id, {span.name: span for _, span in trace}
        raise AssertionError("no complete trace spans two cells and two nodes")

    node, request_id, spans = eventually(find_wide_trace)
    assert set(spans) == {"gateway", "peer_request", "order", "bet_delay", "funding", "commit"}
    gateway, delay = spans["gateway"], spans["bet_delay"]
    assert attributes(gateway)["stakehold.operation"] == "Place"
    # The delay is firm, so the money moves first.
    assert gateway.start_time_unix_nano <= spans["funding"].start_time_unix_nano <= delay.start_time_unix_nano
    assert delay.end_time_unix_nano <= gateway.end_time_unix_nano

    def check_logs():
        exported = [attributes(record) for record in collector.logs if record.trace_id == gateway.trace_id]
        assert [record["request_id"] for record in exported] == [request_id]
        lines = [json.loads(line) for line in nodes.log(node).splitlines() if request_id in line]
        assert [line["trace_id"] for line in lines] == [gateway.trace_id.hex()]

    eventually(check_logs)
    assert collector.keys == {"k1"}


def test_a_client_cannot_force_a_trace(nodes, collector):
    (account, _), market = nodes.new_account(), nodes.new_market()
    forced = "4bf92f3577b34da6a3ce929d0e0e4736"
    headers = {"traceparent": f"00-{forced}-00f067aa0ba902b7-01"}
    unsampled, sampled = (bet(nodes, node, account, market, headers) for node in (2, 0))

    def check_sampled():
        assert collector.trace_of(sampled)

    eventually(check_sampled)
    assert not collector.trace_of(unsampled)
    assert all(span.trace_id.hex() != forced for _, span in collector.spans)


def dropped_spans(nodes):
    pattern = r'otlp_records_total\{signal="traces",outcome="dropped"\} (\d+)'
    return sum(int(re.search(pattern, nodes.http.get(f"{url}/metrics").text)[1]) for url in nodes.urls)


@pytest.mark.parametrize("status", [429, 503])
def test_a_batch_that_an_overloaded_collector_turns_away_is_sent_again(nodes, collector, status):
    collector.answers.append((status, b""))
    nodes.new_account()

    def check_repeated():
        assert not collector.answers
        span = ExportTraceServiceRequest.FromString(collector.answered[-1]).resource_spans[0].scope_spans[0].spans[0]
        assert span in [stored for _, stored in list(collector.spans)]

    eventually(check_repeated)


def test_spans_that_a_partial_success_rejects_count_as_dropped(nodes, collector):
    before = dropped_spans(nodes)
    collector.answers.append((200, ExportTraceServiceResponse(partial_success={"rejected_spans": 1}).SerializeToString()))
    nodes.new_account()

    def check_counted():
        assert dropped_spans(nodes) == before + 1

    eventually(check_counted)


@pytest.mark.slow
def test_a_hung_collector_fails_no_call_and_its_records_are_counted(nodes, collector):
    (account, _), market = nodes.new_account(), nodes.new_market()

    before = dropped_spans(nodes)

    def check_dropped():
        bet(nodes, 0, account, market)
        return dropped_spans(nodes) > before

    with collector.hung():
        while not check_dropped():
            pass
    request_id = bet(nodes, 0, account, market)

    def check_recovered():
        assert collector.trace_of(request_id)

    eventually(check_recovered)
    assert "the collector does not accept records" in nodes.log(0)
