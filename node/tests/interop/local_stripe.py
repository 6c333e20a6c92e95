"""Runs localstripe on the loopback port that the argument names. Its own command would listen on all interfaces.

localstripe has no disputes and no Checkout, so this adds them in the form of Stripe's API reference. It also refuses
some amounts and the fields that Stripe's own types lack, as Stripe would,
and can act as if all events and PaymentIntents were old.
"""

import importlib
import re
import sys

import stripe
from aiohttp import web
from localstripe import resources, server

disputes, failed_keys, settings = {}, set(), {}


PARAMS = {
    "/v1/checkout/sessions": ("checkout._session_create_params", "SessionCreateParams"),
    "/v1/payment_intents": ("_payment_intent_create_params", "PaymentIntentCreateParams"),
}


def is_known(path, field):
    """Whether the library's types have a field such as `line_items[0][quantity]`."""
    module, kind = PARAMS[path]
    types = vars(importlib.import_module(f"stripe.params.{module}"))
    for name in re.findall(r"[a-z_]+", field.partition("metadata")[0] + "metadata" * ("metadata" in field)):
        if kind is None or name not in (fields := types[kind].__annotations__):
            return False
        kind = next(iter(re.findall(r"\w+CreateParams\w+", str(fields[name]))), None)
    return True


async def put_dispute(request):
    dispute = await request.json()
    disputes[dispute["id"]] = dispute
    resources.PaymentIntent._api_retrieve(dispute["payment_intent"]).latest_charge.disputed = True
    return web.Response()


async def list_disputes(request):
    wanted = request.query.get("payment_intent")
    found = [one for one in disputes.values() if wanted in (None, one["payment_intent"])]
    return web.json_response({"object": "list", "data": found, "has_more": False})


sessions, debits = {}, set()
CARD = {"number": "4242424242424242", "exp_month": 12, "exp_year": 2099, "cvc": "123"}


async def create_session(request):
    given, name = await request.post(), f"cs_{request.headers['Idempotency-Key'].replace('-', '_')}"

    def metadata(prefix):
        return {key[len(prefix) + 1 : -1]: value for key, value in given.items() if key.startswith(prefix)}

    price = "line_items[0][price_data]"
    session = {
        "id": name, "object": "checkout.session", "status": "open", "payment_intent": None,
        # Stripe's addresses have a long fragment.
        "url": f"{request.url.origin()}/_config/pay/{name}#{'f' * 700}", "success_url": given["success_url"],
        "amount_total": int(given[f"{price}[unit_amount]"]), "currency": given[f"{price}[currency]"],
        "metadata": metadata("metadata"), "intent_metadata": metadata("payment_intent_data[metadata]"),
    }  # fmt: skip
    return web.json_response(sessions.setdefault(name, session))


async def list_sessions(request):
    found = [one for one in sessions.values() if one["payment_intent"] == request.query["payment_intent"]]
    return web.json_response({"object": "list", "data": found, "has_more": False})


async def use_session(request):
    if (session := sessions.get(request.match_info["id"])) is None:
        return web.json_response({"error": {"code": "resource_missing"}}, status=404)
    if request.path.endswith("/expire"):
        if session["status"] != "open":
            return web.json_response({"error": {}}, status=400)
        session |= {"status": "expired", "url": None}
    return web.json_response(session)


async def pay_session(request):
    session = sessions[request.match_info["id"]]
    if request.method == "GET" or session["status"] != "open":
        return web.Response(text="<form method=post><button>Pay</button></form>", content_type="text/html")
    card = resources.PaymentMethod(type="card", card=CARD)
    intent = resources.PaymentIntent(
        session["amount_total"], session["currency"], payment_method=card.id, metadata=session["intent_metadata"]
    )
    session |= {"status": "complete", "url": None, "payment_intent": intent.id}
    if "debit" not in request.query:
        resources.PaymentIntent._api_confirm(intent.id)
    else:
        debits.add(intent.id)
    raise web.HTTPSeeOther(session["success_url"])


async def put_settings(request):
    settings.update(await request.json())
    return web.Response()


@web.middleware
async def imitate(request, handler):
    if request.path.startswith("/v1/payment_intents") and request.headers.get("Stripe-Version") != stripe.api_version:
        return web.Response(status=403)
    if request.method == "POST" and request.path in PARAMS:
        given = await request.post()
        is_managed = "mode" in given and given.get("managed_payments[enabled]") != "false"
        if is_managed or not all(is_known(request.path, field) for field in given):
            return web.json_response({"error": {"type": "invalid_request_error"}}, status=400)
    if request.path.rpartition("/")[2] in debits:
        intent = resources.PaymentIntent._api_retrieve(request.path.rpartition("/")[2])
        return web.json_response(intent._export() | {"status": "processing"})
    if settings.get("is_all_old") and request.method == "GET" and request.path in ("/v1/events", "/v1/payment_intents"):
        return web.json_response({"object": "list", "data": [], "has_more": False})
    amount = (await request.post()).get("amount") if request.path == "/v1/payment_intents" else None
    if amount == "10":
        error = {"type": "invalid_request_error", "code": "amount_too_small"}
        return web.json_response({"error": error}, status=400, headers={"Request-Id": "req_1"})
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
    server.app.router.add_post("/v1/checkout/sessions", create_session)
    server.app.router.add_get("/v1/checkout/sessions", list_sessions)
    server.app.router.add_get("/v1/checkout/sessions/{id}", use_session)
    server.app.router.add_post("/v1/checkout/sessions/{id}/expire", use_session)
    server.app.router.add_route("*", "/_config/pay/{id}", pay_session)
    web.run_app(server.app, host="127.0.0.1", port=int(sys.argv[1]), print=None)
