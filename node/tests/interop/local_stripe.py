"""Runs localstripe on the loopback port that the argument names. Its own command would listen on all interfaces.

localstripe has no disputes, so this adds a list of them in the form of Stripe's API reference. It also refuses
some amounts as Stripe would, and can act as if all events and PaymentIntents were old.
"""

import sys

from aiohttp import web
from localstripe import resources, server

disputes, failed_keys, settings = {}, set(), {}


async def put_dispute(request):
    dispute = await request.json()
    disputes[dispute["id"]] = dispute
    resources.PaymentIntent._api_retrieve(dispute["payment_intent"]).latest_charge.disputed = True
    return web.Response()


async def list_disputes(request):
    wanted = request.query.get("payment_intent")
    found = [one for one in disputes.values() if wanted in (None, one["payment_intent"])]
    return web.json_response({"object": "list", "data": found, "has_more": False})


async def put_settings(request):
    settings.update(await request.json())
    return web.Response()


@web.middleware
async def imitate(request, handler):
    if request.path.startswith("/v1/payment_intents") and "Stripe-Version" not in request.headers:
        return web.Response(status=403)
    if settings.get("is_all_old") and request.method == "GET" and request.path in ("/v1/events", "/v1/payment_intents"):
        return web.json_response({"object": "list", "data": [], "has_more": False})
    amount = (await request.post()).get("amount") if request.path == "/v1/payment_intents" else None
    if amount == "10":
        return web.json_response({"error": {"code": "amount_too_small"}}, status=400)
    if amount == "500":
        key = request.headers["Idempotency-Key"]
        headers = {"Idempotent-Replayed": "true"} if key in failed_keys else {}
        failed_keys.add(key)
        return web.Response(status=500, headers=headers)
    return await handler(request)


if __name__ == "__main__":
    # It would save its objects in a file that all its instances share.
    resources.Store.dump_to_disk = lambda _: None
    server.app.middlewares.append(imitate)
    server.app.router.add_post("/_config/settings", put_settings)
    server.app.router.add_post("/_config/disputes", put_dispute)
    server.app.router.add_get("/v1/disputes", list_disputes)
    web.run_app(server.app, host="127.0.0.1", port=int(sys.argv[1]), print=None)
