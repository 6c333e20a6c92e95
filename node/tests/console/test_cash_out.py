"""Cash-out from the market's screen and from the positions, compared with the API."""

from playwright.sync_api import expect

from screens import button, expect_toast, fact, go, own_bets


def test_a_position_is_cashed_out_in_two_parts(cluster, visit, inspect):
    market, bettor, other = cluster.new_market(), cluster.new_account(), cluster.new_account()
    page = visit(cluster, f"/markets/{market}", bettor)
    cluster.bet(bettor, market, "BACK", 900, 700, runner=2)
    expect(own_bets(page, "Unmatched")).to_have_count(1)
    expect(page.locator(".cash-out")).to_have_count(0)
    cluster.bet(other, market, "LAY", 300, 1000)
    cluster.bet(bettor, market, "BACK", 300, 1000)
    button(page, "Cash out").click()
    form = page.get_by_role("dialog")
    expect(form).to_contain_text("Not enough was on offer")
    button(form, "Cash out").click()
    expect(form.get_by_role("alert")).to_have_text("There is no quote for this share.")
    button(form, "Close").click()

    cluster.bet(other, market, "BACK", 250, 5000)
    expect(button(page, "Cash out +2.00")).to_be_visible()
    button(page, "Cash out +2.00").click()
    button(form, "50%").click()
    expect(fact(page, "Your result, at worst")).to_have_text("−4.00")
    expect(form.locator(".hedge")).to_contain_text("6.00 at 2.50")
    expect(form).to_contain_text("cancels your 1 unmatched bet")
    inspect(page, "cash-out")
    button(form, "Cash out").click()
    expect_toast(page, "Cash out 50%: 6.00 matched at 2.50.")
    expect(own_bets(page, "Unmatched")).to_have_count(0)
    expect(page.locator("#exposure")).to_have_text("4.00")

    go(page, "/positions")
    expect(button(page, "Cash out +2.00")).to_be_visible()
    inspect(page, "cash-out-positions")
    button(page, "Cash out +2.00").click()
    expect(fact(page, "Your result, at worst")).to_have_text("+2.00")
    button(form, "Cash out").click()
    expect_toast(page, "Cash out 100%: 6.00 matched at 2.50.")
    expect(page.locator(".cash-out")).to_have_count(0)
    position = cluster.get(f"/markets/{market}/position", account=bettor.id)
    assert [runner["market_if_win"] for runner in position["runners"]] == [200, 200]


def test_a_quote_far_from_the_last_traded_price_has_a_warning(cluster, visit):
    market, bettor, other = cluster.new_market(), cluster.new_account(), cluster.new_account()
    cluster.bet(other, market, "LAY", 300, 1000)
    cluster.bet(bettor, market, "BACK", 300, 1000)
    cluster.bet(other, market, "BACK", 600, 5000)
    page = visit(cluster, f"/markets/{market}", bettor)
    button(page, "Cash out −5.00").click()
    form, warning = page.get_by_role("dialog"), "much worse than the last traded"
    expect(form).to_contain_text(warning)
    cluster.bet(other, market, "BACK", 320, 5000)
    expect(form.locator(".hedge")).to_contain_text("at 3.20")
    expect(form).not_to_contain_text(warning)
