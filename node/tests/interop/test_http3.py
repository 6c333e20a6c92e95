"""aioquic, with default settings and the cluster's CA, uses the API over HTTP/3."""

import asyncio
import json
from collections import defaultdict
from urllib.request import ProxyHandler, build_opener

from aioquic.asyncio import QuicConnectionProtocol, connect
from aioquic.h3.connection import H3_ALPN, H3Connection
from aioquic.quic.configuration import QuicConfiguration


class Client(QuicConnectionProtocol):
    def __init__(self, *args, **kwargs):
        super().__init__(*args, **kwargs)
        self.http = H3Connection(self._quic)
        self.responses = defaultdict(asyncio.Queue)

    def quic_event_received(self, event):
        for part in self.http.handle_event(event):
            self.responses[part.stream_id].put_nowait(part)

    async def request(self, method, path, token, body=None):
        """Returns the response's headers, and the queue of its body's parts."""
        stream = self._quic.get_next_available_stream_id()
        headers = [
            (b":method", method.encode()),
            (b":scheme", b"https"),
            (b":authority", b"localhost"),
            (b":path", path.encode()),
            (b"authorization", f"Bearer {token}".encode()),
        ]
        self.http.send_headers(stream, headers, end_stream=body is None)
        if body is not None:
            self.http.send_data(stream, json.dumps(body).encode(), end_stream=True)
        self.transmit()
        parts = self.responses[stream]
        return dict((await parts.get()).headers), parts


async def read_json(parts):
    body = b""
    while True:
        part = await parts.get()
        body += part.data
        if part.stream_ended:
            return json.loads(body)


async def first_event(parts):
    text = b""
    while True:
        text += (await parts.get()).data
        for block in text.split(b"\n\n")[:-1]:
            fields = dict(line.split(": ", 1) for line in block.decode().splitlines())
            if "data" in fields:
                return fields["event"], json.loads(fields["data"])


def test_aioquic_reads_a_feed_and_places_a_bet(cluster):
    _, token = cluster.new_account()
    market = cluster.new_market()
    host, port = cluster.info["nodes"][0]["quic"].rsplit(":", 1)
    configuration = QuicConfiguration(alpn_protocols=H3_ALPN)
    configuration.load_verify_locations(cluster.info["ca"])

    async def trade():
        async with connect(host, int(port), configuration=configuration, create_protocol=Client) as client:
            headers, feed = await client.request("GET", f"/v1/markets/{market}/feed", token)
            assert headers[b"content-type"] == b"text/event-stream"
            name, book = await first_event(feed)
            assert (name, book["market"]) == ("image", market)

            # The feed stays open, so the bet needs a second concurrent stream.
            bet = {"runner": 1, "side": "BACK", "price": 350, "size": 500}
            headers, parts = await client.request("POST", f"/v1/markets/{market}/orders", token, bet)
            placed = await read_json(parts)
            assert headers[b":status"] == b"200", placed
            assert [(order["status"], order["size"]) for order in placed["orders"]] == [("OPEN", 500)]

    asyncio.run(asyncio.wait_for(trade(), 60))


def test_alt_svc_names_each_nodes_quic_port(cluster):
    for node in cluster.info["nodes"]:
        port = node["quic"].rsplit(":", 1)[1]
        with build_opener(ProxyHandler({})).open(f"{node['http']}/livez", timeout=60) as response:
            assert response.headers["Alt-Svc"].startswith(f'h3=":{port}"')
