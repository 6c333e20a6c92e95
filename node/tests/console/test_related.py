"""Non-runners and results in an event whose markets have the same runners."""

from playwright.sync_api import expect

from screens import act, button, rows, submit


def race(cluster):
    """A win market, and those for two and three places."""
    event, names = next(cluster.ids), ["Winner", "Top 2", "Top 3"]
    return [
        cluster.new_market("ABCDE", event=event, name=name, winners=winners, non_runners="COVERED")
        for winners, name in enumerate(names, 1)
    ]


def test_a_runner_is_removed_from_two_markets_and_dismissed_in_the_third(cluster, visit, inspect):
    markets = race(cluster)
    page = visit(cluster, f"/operator/markets/{markets[0]}")
    button(page, "Remove E").click()
    page.get_by_label("Factor in Top 2").fill("12.5")
    inspect(page, "remove-runner")
    submit(page, "Remove runner", {"Reduction factor": "20"})
    message = page.get_by_role("dialog", name="Related markets are suspended")
    expect(message.get_by_role("link")).to_have_text(["Top 3"])
    inspect(page, "related-suspended")
    assert [cluster.get(f"/markets/{market}")["runners"][4]["removed"] for market in markets] == [20_000, 12_500, None]
    message.get_by_role("link").click()
    expect(rows(page, "Markets of the event").last).to_contain_text("Related market changed")
    inspect(page, "related-dismiss")
    act(page, "Dismiss for Top 3", "Dismiss")
    expect(button(page, "Dismiss for Top 3")).to_have_count(0)
    button(page, "Open").click()
    expect(button(page, "Suspend")).to_be_visible()


def test_a_winner_suspends_the_place_markets(cluster, visit):
    page = visit(cluster, f"/operator/markets/{race(cluster)[0]}")
    act(page, "Settle", "Review", {"B": "Won"})
    submit(page, "Confirm")
    expect(page.get_by_role("dialog", name="Related markets").get_by_role("link")).to_have_text(["Top 2", "Top 3"])


def test_one_finishing_order_settles_all_if_it_fills_their_places(cluster, visit, inspect):
    markets = race(cluster)
    page = visit(cluster, f"/operator/markets/{markets[0]}")
    button(page, "Settle").click()
    page.get_by_label("Also settle Top 2 and Top 3").check()
    submit(page, "Review", {"B": "Won", "D": "2nd"})
    expect(page.get_by_role("alert")).to_have_text("Mark the first 3 runners.")
    inspect(page, "settle-all")
    submit(page, "Review", {"C": "3rd"})
    expect(page.get_by_role("dialog", name="Confirm")).to_contain_text("This also settles Top 2 and Top 3.")
    submit(page, "Confirm")
    expect(rows(page, "Markets of the event")).to_contain_text(["Closed"] * 3)
    runners = [cluster.get(f"/markets/{market}")["runners"] for market in markets]
    assert ["".join(one["name"] for one in listed if one["status"] == "WINNER") for listed in runners] == ["B", "BD", "BCD"]
