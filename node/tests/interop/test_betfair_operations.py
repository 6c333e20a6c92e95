"""The Betfair-compatible operations, through betfairlightweight. betfair_parser checks the shape of its answers."""

import gzip
import json
import socket
import ssl
import subprocess
import uuid

import pytest
import requests
from betfair_parser.spec.navigation import Navigation, flatten_nav_tree
from betfairlightweight.exceptions import APIError

from betfair import eventually, levels, place

RPC, REST = "/exchange/betting/json-rpc/v1", "/exchange/betting/rest/v1.0/"
THREE = [{"id": n, "name": f"Runner {n}"} for n in (1, 2, 3)]


def new_client(cluster, betfair, node):
    account, _ = cluster.new_account()
    user, password = f"user{account}", " p&ss=wörd+%"
    cluster.http.put(f"/v1/accounts/{account}/login", json={"user": user, "password": password}).raise_for_status()
    key = cluster.post(f"/v1/accounts/{account}/keys", name="test")["app_key"]
    return betfair.client(node=node, username=user, password=password, app_key=key)


@pytest.fixture
def ada(cluster, betfair):
    return new_client(cluster, betfair, node=1)


@pytest.fixture
def ben(cluster, betfair):
    return new_client(cluster, betfair, node=2)


@pytest.fixture
def post(betfair, ada):
    """Sends a body with ada's session, past the client and its checks."""

    def send(path, body, **headers):
        data = body if isinstance(body, bytes) else json.dumps(body)
        return requests.post(betfair.url() + path, data=data, headers=ada.request_headers | headers, timeout=60)

    return send


def hook(cluster, verb, market, **fields):
    subprocess.run(cluster.command("ctl", "hook", verb, json.dumps({"marketId": f"1.{market}"} | fields)), check=True)


def limit(side="BACK", runner=1, **order):
    return {"orderType": "LIMIT", "selectionId": runner, "side": side, "limitOrder": {"price": 3, "size": 2} | order}


def match(backer, layer, market, price, size, runner=1, **options):
    place(layer, market, "LAY", price, size, runner)
    return place(backer, market, "BACK", price, size, runner, **options)


def runner_book(client, market, runner=1, **options):
    return client.betting.list_runner_book(f"1.{market}", runner, **options)[0].runners[0]


def codes(report):
    return [report.error_code] + [one.get("errorCode") for one in json.loads(report.json())["instructionReports"]]


def test_the_catalogue_is_filtered_sorted_and_counted(cluster, ada, ben):
    event, venue = next(cluster.ids), uuid.uuid4().hex
    sport, competition = {"id": 7, "name": "Horse Racing"}, {"id": event, "name": "Gold Cup"}
    record = {"name": "Meeting", "sport": sport, "competition": competition, "country": "IE", "venue": venue}
    cluster.http.put(f"/v1/catalogue/events/{event}", json=record).raise_for_status()
    late = cluster.new_market(event=event, market_time="2090-06-01T15:30Z", market_type="PLACE", race_type="Flat")
    early = cluster.new_market(event=event, market_time="2090-06-01T14:00Z", flags={"starting_price": True})
    bare = cluster.new_market()
    match(ada, ben, late, 3, 5)
    place(ada, bare, "BACK", 3, 2)
    own = {"marketIds": [f"1.{market}" for market in (bare, late, early)]}

    def found(sort=None, **conditions):
        projection = ["EVENT", "EVENT_TYPE", "COMPETITION", "MARKET_DESCRIPTION", "RUNNER_METADATA"]
        return [int(m.market_id[2:]) for m in ada.betting.list_market_catalogue(own | conditions, projection, sort, 9)]

    assert found() == found("LAST_TO_START")[::-1] == [early, late, bare]
    assert (found("MAXIMUM_TRADED")[0], found("MAXIMUM_AVAILABLE")[0]) == (late, bare)
    assert found(venues=[venue]) == found(marketCountries=["ie"]) == found(competitionIds=[event]) == [early, late]
    assert found(textQuery="gol*cup") == found(marketStartTime={"to": "2090-06-01T15:30:00Z"}) == [early, late]
    assert found(raceTypes=["Flat"]) == found(marketTypeCodes="PLACE") == [late]
    assert (found(bspOnly=True), found(withOrders=["EXECUTION_COMPLETE"])) == ([early], [late])
    assert found(eventTypeIds=["10"]) == found(withOrders=["EXECUTABLE"]) == [bare]
    assert found(turnInPlayEnabled=False) == found(eventIds=[1]) == []
    assert [(one.venue, one.market_count) for one in ada.betting.list_venues(own)] == [(venue, 2)]
    assert [one.market_count for one in ada.betting.list_time_ranges(own, "DAYS")] == [2, 1]
    menu = flatten_nav_tree(Navigation.parse(json.dumps(ada.navigation.list_navigation())), market_id=own["marketIds"])
    assert [market.group_name for market in menu] == ["Gold Cup", "Gold Cup", None]
    with pytest.raises(APIError, match="has only ODDS and"):
        found(marketBettingTypes=["LINE"])


def test_offers_are_rolled_up_and_virtualised(cluster, ada):
    market = cluster.new_market(flags={"cross_matching": True})
    for price, size in (2, 2), (3, 4), (4, 10), (5, 6):
        place(ada, market, "BACK", price, size)

    def offers(runner=1, virtualise=False, **overrides):
        projection = {"priceData": ["EX_BEST_OFFERS"], "exBestOffersOverrides": overrides, "virtualise": virtualise}
        prices = runner_book(ada, market, runner, price_projection=projection).ex
        return levels(prices.available_to_lay + prices.available_to_back)

    assert offers(bestPricesDepth=1) == [(2, 2)]
    assert offers(rollupModel="STAKE", rollupLimit=5) == [(3, 6), (4, 10), (5, 6)]
    assert offers(rollupModel="PAYOUT", rollupLimit=31) == [(4, 16)]
    assert (offers(2), offers(2, virtualise=True)[:2]) == ([], [(2, 2), (1.5, 8)])


def test_matches_are_rolled_up_and_partitioned(cluster, ada, ben, post):
    market = cluster.new_market(commission_bp=500)
    for price, size, strategy in (2, 2, "a"), (2, 4, "b"), (5, 2, "b"):
        match(ada, ben, market, price, size, customer_strategy_ref=strategy)

    def matches(projection, **options):
        return levels(runner_book(ada, market, match_projection=projection, order_projection="ALL", **options).matches)

    assert matches("NO_ROLLUP") == [(2, 2), (2, 4), (5, 2)]
    assert (matches("ROLLED_UP_BY_PRICE"), matches("ROLLED_UP_BY_AVG_PRICE")) == ([(2, 6), (5, 2)], [(2.75, 8)])
    assert matches("NO_ROLLUP", matched_since="2090-01-01") == []
    params = {"marketIds": [f"1.{market}"], "matchProjection": "ROLLED_UP_BY_AVG_PRICE", "customerStrategyRefs": ["b"]}
    runner = post(REST + "listMarketBook", params | {"partitionMatchedByStrategyRef": True}).json()[0]["runners"][0]
    assert runner["matchesByStrategy"] == {"b": {"matches": [{"side": "BACK", "price": 3, "size": 6}]}}
    (profit,) = ada.betting.list_market_profit_and_loss([f"1.{market}"], net_of_commission=True)
    assert (profit.commission_applied, [runner.if_win for runner in profit.profit_and_losses]) == (5, [13.3, -8])


def test_current_orders_are_paged_and_sorted(cluster, ada, ben):
    crowded, other = cluster.new_market(), cluster.new_market()
    reports = [ada.betting.place_orders(f"1.{crowded}", [limit()] * 200) for _ in range(6)]
    bets = [one.bet_id for report in reports for one in report.place_instruction_reports]
    bets.append(match(ada, ben, other, 3, 2))

    def page(**options):
        report = ada.betting.list_current_orders(**options)
        return [order.bet_id for order in report.orders], report.more_available

    assert (page(), page(from_record=1000)) == ((bets[:1000], True), (bets[1000:], False))
    assert page(sort_dir="LATEST_TO_EARLIEST", record_count=2) == (bets[:-3:-1], True)
    assert page(order_by="BY_MATCH_TIME", include_item_description=True) == (bets[-1:], False)
    assert page(date_range={"to": "2020-01-01"}) == page(bet_ids=[1, 2**63]) == page(market_ids=["1.1"]) == ([], False)


def test_cleared_orders_and_the_statement_agree_with_the_balance(cluster, ada, ben):
    event = next(cluster.ids)
    won, lost = (cluster.new_market(event=event, runners=THREE, commission_bp=500) for _ in range(2))
    first = match(ada, ben, won, 3, 10, customer_strategy_ref="s")
    match(ada, ben, won, 5, 10)
    match(ada, ben, lost, 2, 4, runner=2)
    void, lapsed = match(ada, ben, lost, 9, 3, runner=3), place(ada, won, "BACK", 50, 2)
    hook(cluster, "remove-runner", lost, selectionId=3, reductionFactor=0)

    def cleared(*fields, **options):
        orders = ada.betting.list_cleared_orders(include_item_description=True, **options).orders
        return [tuple(getattr(order, field) for field in fields) for order in orders]

    assert (cleared("bet_id"), cleared("bet_id", bet_status="VOIDED")) == ([], [(void,)])
    for market in won, lost:
        hook(cluster, "settle", market, winners=[1])

    def paid_out():
        assert all(cluster.get(f"/v1/markets/{market}").get("settled_at") for market in (won, lost))

    eventually(paid_out)
    for is_final in False, True:
        if is_final:
            cluster.post(f"/v1/markets/{won}/finalise")
        assert cleared("profit", "bet_outcome") == [(-4, "LOST"), (20, "WON"), (40, "WON")]
        assert cleared("bet_id", from_record=1, record_count=1) == cleared("bet_id", bet_ids=[first]) == [(first,)]
        assert cleared("price_matched", "size_settled", group_by="SIDE") == [(2, 4), (4, 20)]
        assert cleared("profit", "commission", "bet_count", "market_id", group_by="EVENT") == [(56, 3, 3, None)]
        assert cleared("customer_strategy_ref", "profit", group_by="STRATEGY") == [(None, 36), ("s", 20)]
        assert cleared("profit", group_by="MARKET", customer_strategy_refs=["s"]) == [(20,)]
        assert cleared("profit", runner_ids=[{"marketId": f"1.{lost}", "selectionId": 2}]) == [(-4,)]
        assert cleared("bet_id", "size_cancelled", bet_status="LAPSED") == [(lapsed, 2)]
        assert cleared(side="LAY") == cleared(event_type_ids=[7]) == []
        assert cleared(settled_date_range={"from": "2090-01-01"}) == []
    wallet = f"/v1/accounts/{ada.username.removeprefix('user')}"
    cluster.post(f"{wallet}/withdraw", amount=100, reference="out")
    # More wallet lines than one page holds, none of which is an item.
    busy = f"1.{cluster.new_market()}"
    for _ in range(17):
        bets = ada.betting.place_orders(busy, [limit()] * 61).place_instruction_reports
        ada.betting.cancel_orders(busy, [{"betId": bet.bet_id} for bet in bets[1:]])
    assert cluster.http.get(f"{wallet}/statement").json()["lines"][0]["number"] > 1000

    def statement(**options):
        items = ada.account.get_account_statement(**options).account_statement
        return [(item.amount, item.balance - 1_000_000) for item in items]

    assert statement() == [(-1, 52), (-4, 53), (-3, 57), (60, 60), (1_000_000, 0)]
    assert statement(include_item="EXCHANGE", from_record=1, record_count=1) == [(-3, 57)]


def test_targets_fill_or_kill_and_asynchronous_orders(cluster, ada, ben):
    market = cluster.new_market()

    def placed(async_=None, **order):
        return ada.betting.place_orders(f"1.{market}", [limit(**order)], async_=async_).place_instruction_reports[0]

    place(ben, market, "LAY", 3, 12)
    assert placed(size=None, betTargetType="PAYOUT", betTargetSize=10).size_matched == 3.33
    assert placed(size=None, betTargetType="BACKERS_PROFIT", betTargetSize=10).size_matched == 5
    assert placed(size=4, timeInForce="FILL_OR_KILL").order_status == "EXPIRED"
    assert placed(size=4, timeInForce="FILL_OR_KILL", minFillSize=3).size_matched == 3.67
    hook(cluster, "turn-inplay", market, betDelay=1)
    assert placed(async_=True, runner=9).error_code == "INVALID_RUNNER"
    pending = placed(async_=True, price=7)
    assert (pending.status, pending.order_status, pending.bet_id) == ("SUCCESS", "PENDING", None)

    def rests():
        assert levels(runner_book(ada, market, order_projection="EXECUTABLE").orders) == [(7, 2)]

    eventually(rests)


def test_bets_at_the_starting_price(cluster, ada, ben):
    market = cluster.new_market(flags={"starting_price": True})
    back = {"orderType": "MARKET_ON_CLOSE", "side": "BACK", "marketOnCloseOrder": {"liability": 10}}
    lay = {"orderType": "LIMIT_ON_CLOSE", "side": "LAY", "limitOnCloseOrder": {"liability": 60, "price": 10}}
    for client, order in (ada, back), (ben, lay):
        assert client.betting.place_orders(f"1.{market}", [order | {"selectionId": 1}]).status == "SUCCESS"
    (waiting,) = ben.betting.list_current_orders().orders
    assert (waiting.order_type, waiting.bsp_liability, waiting.status) == ("LIMIT_ON_CLOSE", 60, "EXECUTABLE")
    assert codes(ben.betting.cancel_orders(f"1.{market}", [{"betId": waiting.bet_id}]))[1] == "INVALID_BID_TYPE"
    projection = {"priceData": ["SP_AVAILABLE", "SP_TRADED"]}
    prices = runner_book(ada, market, price_projection=projection).sp
    assert (prices.near_price, prices.actual_sp, levels(prices.lay_liability_taken)) == (7, None, [(10, 60)])
    (profit,) = ben.betting.list_market_profit_and_loss([f"1.{market}"], include_bsp_bets=True)
    assert [runner.if_win for runner in profit.profit_and_losses] == [-60, 10]
    hook(cluster, "turn-inplay", market, betDelay=0)
    (bet,) = ada.betting.list_current_orders().orders
    assert (bet.size_matched, bet.average_price_matched) == (10, 7)
    assert runner_book(ada, market, price_projection=projection).sp.actual_sp == 7
    late = ada.betting.place_orders(f"1.{market}", [back | {"selectionId": 1}])
    assert codes(late)[1] == "MARKET_NOT_OPEN_FOR_BSP_BETTING"


def test_a_repeated_or_refused_change_has_no_effect(cluster, ada):
    market, api = f"1.{cluster.new_market()}", ada.betting

    def twice(operation, instruction):
        first, second = (operation(market, [instruction], operation.__name__) for _ in range(2))
        assert (first.status, second.error_code) == ("SUCCESS", "DUPLICATE_TRANSACTION")
        (order,) = api.list_current_orders(order_projection="EXECUTABLE").orders
        return order

    bet = {"betId": twice(api.place_orders, limit(size=10)).bet_id}
    assert twice(api.cancel_orders, bet | {"sizeReduction": 2}).size_remaining == 8
    assert twice(api.update_orders, bet | {"newPersistenceType": "PERSIST"}).persistence_type == "PERSIST"
    assert codes(api.update_orders(market, [bet | {"newPersistenceType": "PERSIST"}])) == ["NO_ACTION_REQUIRED"] * 2
    bet = {"betId": twice(api.replace_orders, bet | {"newPrice": 4}).bet_id}
    refused = api.replace_orders(market, [bet | {"newPrice": 4.001}, {"betId": 1, "newPrice": 5}])
    assert codes(refused) == ["BET_ACTION_ERROR", "INVALID_ODDS", "INVALID_BET_ID"]
    stale = api.replace_orders(market, [bet | {"newPrice": 5}], market_version={"version": 1})
    assert stale.error_code == "INVALID_MARKET_VERSION"
    assert api.cancel_orders(market, [bet, bet]).error_code == "DUPLICATE_BETIDS"
    assert codes(api.cancel_orders(market, [bet, {"betId": 1}])) == ["PROCESSED_WITH_ERRORS", None, "INVALID_BET_ID"]


def test_a_reduction_may_leave_less_than_the_minimum_stake_unless_rounding_pays(cluster, ada):
    number = cluster.new_market()

    def reduce(price, by):
        bet = {"betId": place(ada, number, "LAY", price, 2), "sizeReduction": by}
        return ada.betting.cancel_orders(f"1.{number}", [bet]).cancel_instruction_reports[0].error_code

    assert [reduce(2, 1.5), reduce(2.24, 1.51), reduce(1.01, 1.5)] == [None, "INVALID_BET_SIZE", "INVALID_BET_SIZE"]


def test_a_bet_on_a_removed_runner_and_a_stray_limit_order(cluster, ada):
    runners = [{"id": runner, "name": str(runner)} for runner in (1, 2, 3)]
    number = cluster.new_market(runners=runners, flags={"starting_price": True}, non_runners="COVERED")
    cluster.post(f"/v1/markets/{number}/remove-runner", runner=3, factor=1000)
    refused = ada.betting.place_orders(f"1.{number}", [limit(), limit(runner=3)])
    assert codes(refused) == ["MARKET_SUSPENDED", "ERROR_IN_ORDER", "RUNNER_REMOVED"]
    cluster.post(f"/v1/markets/{number}/open")
    assert codes(ada.betting.place_orders(f"1.{number}", [limit(runner=3)])) == ["BET_ACTION_ERROR", "RUNNER_REMOVED"]
    at_start = limit() | {"orderType": "MARKET_ON_CLOSE", "marketOnCloseOrder": {"liability": 10}}
    assert ada.betting.place_orders(f"1.{number}", [at_start]).status == "SUCCESS"
    (order,) = ada.betting.list_current_orders(market_ids=[f"1.{number}"]).orders
    assert order.order_type == "MARKET_ON_CLOSE"


def test_bad_input_changes_nothing(cluster, ada, post):
    number = cluster.new_market()
    market, bet = f"1.{number}", place(ada, number, "BACK", 3, 2)
    for bad, code in [
        (limit(price=3.01), "INVALID_ODDS"),
        (limit(size=2.001), "INVALID_BET_SIZE"),
        (limit(runner=9), "INVALID_RUNNER"),
        (limit(minFillSize=1), "UNEXPECTED_MIN_FILL_SIZE"),
        (limit() | {"orderType": "MARKET_ON_CLOSE"}, "INVALID_ORDER_TYPE"),
        (limit() | {"customerOrderRef": "x" * 33}, "INVALID_CUSTOMER_ORDER_REF"),
    ]:
        report = ada.betting.place_orders(market, [limit(), bad])
        assert codes(report) == ["BET_ACTION_ERROR", "RELATED_ACTION_FAILED", code]
    assert ada.betting.place_orders(market, [limit(size=600_000)] * 2).error_code == "INSUFFICIENT_FUNDS"
    for operation, body, fault in [
        ("placeOrders", {"marketId": market, "instructions": [limit()] * 201}, "ANGX-0002"),
        ("placeOrders", {"marketId": market, "instructions": [limit() | {"handicap": 0.3}]}, "ANGX-0002"),
        ("placeOrders", {"marketId": market, "instructions": [limit(size="2,50")]}, "DSC-0018"),
        ("placeOrders", {"marketId": market, "instructions": [limit() | {"minFillSize": 2}]}, "DSC-0018"),
        ("cancelOrders", {"betId": "1"}, "DSC-0018"),
        ("cancelOrders?marketId=1.1", b"", "DSC-0008"),
        ("cancelOrders", b'{"marketId":', "DSC-0008"),
        ("cancelOrders", bytes(range(256)), "DSC-0008"),
        ("cancelOrders", b" " * (10 << 20), "ANGX-0014"),
        ("cancelOrders", gzip.compress(b" " * (10 << 20)), "ANGX-0014"),
    ]:
        response = post(REST + operation, body)
        assert (response.status_code, response.json()["faultstring"]) == (400, fault)
    cancel = {"method": "SportsAPING/v1.0/cancelOrders", "id": 1}
    for body in [], [cancel] * 51, cancel | {"marketId": "1.1"}:
        assert post(RPC, body).json()["error"]["code"] in (-32600, -32602)
    assert [(order.bet_id, order.size_remaining) for order in ada.betting.list_current_orders().orders] == [(bet, 2)]


def test_a_batch_runs_in_order_and_may_be_compressed(cluster, post):
    params = {"marketId": f"1.{cluster.new_market()}", "instructions": [limit()] * 10}
    calls = [{"method": "SportsAPING/v1/placeOrders", "params": params}, 7, {"method": "listCurrentOrders", "id": "c"}]
    response = post(RPC, gzip.compress(json.dumps(calls).encode()), **{"Content-Encoding": "gzip"})
    _, bad, listed = response.json()
    assert (bad["error"]["code"], listed["id"], len(listed["result"]["currentOrders"])) == (-32600, "c", 10)
    assert response.headers["content-encoding"] == "gzip"
    assert "content-encoding" not in post(RPC, calls[2], **{"Accept-Encoding": "gzip;q=0"}).headers


def test_a_session_alone_can_only_manage_keys(post):
    def account(operation, key=None):
        return post(f"/exchange/account/rest/v1.0/{operation}/", {"appName": "new"}, **{"X-Application": key}).json()

    assert account("getAccountDetails")["faultstring"] == "AANGX-0011"
    key = account("createDeveloperAppKeys")["appVersions"][0]["applicationKey"]
    assert account("getAccountDetails", key)["currencyCode"] == "GBP"
    assert account("createDeveloperAppKeys")["faultstring"] == "AANGX-0007"
    assert [app["appName"] for app in account("getDeveloperAppKeys")] == ["test", "new"]


@pytest.mark.slow
def test_silence_ends_a_connection_and_trips_the_heartbeat(cluster, betfair, ada, post):
    def heartbeat(seconds):
        call = {"method": "HeartbeatAPING/v1.0/heartbeat", "params": {"preferredTimeoutSeconds": seconds}}
        return tuple(post("/exchange/heartbeat/json-rpc/v1", call).json()["result"].values())

    def cancelled():
        assert not ada.betting.list_current_orders(order_projection="EXECUTABLE").orders

    place(ada, cluster.new_market(), "BACK", 3, 2)
    assert heartbeat(1) == ("NONE", 10)
    address, tls = (betfair.info["host"], betfair.info["port"]), ssl.create_default_context(cafile=betfair.info["ca"])
    tls.check_hostname = False
    plain, idle, stream = (betfair.enter_context(socket.create_connection(address, 60)) for _ in range(3))
    with tls.wrap_socket(idle) as idle, tls.wrap_socket(stream, server_hostname="stream-api.test") as stream:
        assert json.loads(stream.recv(999))["op"] == "connection"
        assert plain.recv(1) == idle.recv(1) == b""
    eventually(cancelled)
    assert (heartbeat(999), heartbeat(0)) == (("CANCELLATION_REQUEST_SUBMITTED", 300), ("NONE", 0))


@pytest.mark.slow
def test_the_printed_snippet_works_after_restarts(cluster, betfair, tmp_path, capsys):
    command, users = [cluster.program, "dev", "--data", tmp_path, "--http-port", "0", "--quic-port", "0"], []
    for _ in range(2):
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as dev:
            try:
                first = next(line for line in dev.stdout if line.startswith("import "))
                snippet = first + "".join(iter(dev.stdout.readline, "\n"))
                info = json.loads((tmp_path / "info.json").read_text())
                users.append(info["exchange_api"]["users"])
                operator = cluster.authorization(info["operator_token"])
                for verb in "stop", "start":
                    url = f"{info['nodes'][1]['http']}/v1/dev/nodes/1/{verb}"
                    requests.post(url, headers=operator, timeout=60).raise_for_status()
                # In this process, where the `betfair` fixture confines it to loopback.
                exec(snippet, {})  # noqa: S102
                assert "('1.1" in capsys.readouterr().out
            finally:
                dev.kill()
    assert users[0] == users[1]


@pytest.mark.slow
def test_bench_places_and_finds_its_bets(cluster):
    load = ["--mode", "api", "--wallets", "3", "--markets", "2", "--clients", "3", "--batch", "2", "--warm-up", "0"]
    for command in cluster.command("bench"), [cluster.program, "bench", "--embedded"]:
        report = json.loads(subprocess.check_output([*command, *load, "--duration", "2s", "--json"]))
        assert report["mode"] == "api" and report["found"] == report["acknowledged"] > 0
