"""Runs localstripe on the loopback port that the argument names. Its own command would listen on all interfaces.

localstripe has no disputes, so this adds a list of them in the form of Stripe's API reference.
"""

import sys

from aiohttp import web
from localstripe import resources, server

disputes = {}


async def put_dispute(request):
    dispute = await request.json()
    disputes[dispute["id"]] = dispute
    resources.PaymentIntent._api_retrieve(dispute["payment_intent"]).latest_charge.disputed = True
    return web.Response()


async def list_disputes(request):
    found = [one for one in disputes.values() if one["payment_intent"] == request.query["payment_intent"]]
    return web.json_response({"object": "list", "data": found, "has_more": False})


if __name__ == "__main__":
    # It would save its objects in a file that all its instances share.
    resources.Store.dump_to_disk = lambda _: None
    server.app.router.add_post("/_config/disputes", put_dispute)
    server.app.router.add_get("/v1/disputes", list_disputes)
    web.run_app(server.app, host="127.0.0.1", port=int(sys.argv[1]), print=None)
