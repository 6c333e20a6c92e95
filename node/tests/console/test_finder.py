"""Markets are found by sport, competition, event and runner, however many there are."""

from playwright.sync_api import expect

from screens import button

RULES = [{"rule": "MATCH_ODDS"}, {"rule": "HANDICAP", "lines": [-0.5]}]


def new_match(cluster, home, away, competition, day):
    event = next(cluster.ids)
    details = {"sport": {"id": 77, "name": "Futsal"}, "competition": {"id": competition, "name": f"Cup {competition}"}}
    body = {"home": home, "away": away, "start": f"2090-01-{day:02}T12:00Z", "markets": RULES} | details
    cluster.call("PUT", f"/matches/{event}", json=body)
    cluster.post(f"/matches/{event}/open")
    return event


def test_the_newest_market_leads_when_in_play_and_the_rest_are_a_page_or_a_word_away(cluster, visit, inspect):
    for day in range(31, 0, -1):
        new_match(cluster, f"Side {day}", "Visitors", 1, day)
    live = new_match(cluster, "Köln", "Bodø", 2, 31)
    cluster.post(f"/matches/{live}/in-play")
    cluster.post(f"/matches/{live}/score", live={"home": 2, "away": 1})
    page = visit(cluster, "/markets", cluster.new_account())
    names = page.locator(".coupon a b")
    page.get_by_role("button", name="Futsal (64)").click()
    expect(names).to_have_text(["Köln v Bodø 2-1", *(f"Side {day} v Visitors" for day in range(1, 30))])
    inspect(page, "finder")
    button(page, "Next").click()
    expect(names).to_have_text(["Side 30 v Visitors", "Side 31 v Visitors"])
    page.get_by_role("button", name="Cup 2 (2)").click()
    page.get_by_role("button", name="1 more market of Köln v Bodø").click()
    expect(page.locator(".coupon a small")).to_contain_text(["Match odds", "Asian handicap"])
    button(page, "All sports").click()
    page.get_by_label("Search").fill("bodo +0.5")
    expect(page.locator(".coupon a small")).to_contain_text(["Asian handicap"])
    expect(names).to_have_count(1)

    page = visit(cluster, "/operator/markets")
    page.get_by_label("Search markets").fill("koln draw")
    expect(page.locator("tbody a")).to_have_text(["Köln v Bodø · Match odds"])
