"""Prints the console's latencies. pytest runs this file only if it is named: `pytest -s bench_console.py`."""

import random
import signal
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from screens import expect_leader

RATE, SECONDS, ROUNDS = 100, 30, 3

# Times each delta from its arrival in the page to the first task after the next frame, which has been painted by then.
PROBE = """() => {
    window.samples = [];
    const { decode } = TextDecoder.prototype;
    TextDecoder.prototype.decode = function (...input) {
        const [received, text] = [performance.now(), decode.apply(this, input)];
        const record = () => text.match(/^event: delta/gm)?.forEach(() => samples.push(performance.now() - received));
        requestAnimationFrame(() => scheduler.postTask(record, { priority: "user-blocking" }));
        return text;
    };
}"""


def test_receipt_to_paint(cluster, visit):
    market = cluster.new_market("ABCD")
    accounts = {side: cluster.new_account(funds=10**9) for side in ("BACK", "LAY")}
    page = visit(cluster, f"/markets/{market}/ladder", cluster.new_account())
    expect(page.locator(".ladder")).to_have_count(4)
    page.evaluate(PROBE)
    rng, start = random.Random(1), time.monotonic()
    with ThreadPoolExecutor(16) as pool:
        for index in range(RATE * SECONDS):
            time.sleep(max(start + index / RATE - time.monotonic(), 0))
            side = rng.choice(list(accounts))
            order = side, rng.randint(192, 200), rng.randint(200, 9000), rng.randint(1, 4)
            pool.submit(cluster.bet, accounts[side], market, *order)
    seconds, samples = time.monotonic() - start, page.evaluate("samples")
    cuts = statistics.quantiles(samples, n=100)
    print(f"\n{len(samples) / seconds:.0f} deltas/s: p50 {cuts[49]:.0f} ms, p99 {cuts[98]:.0f} ms")


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP] * ROUNDS)
def test_failure_to_screen(cluster, visit, fault):
    cluster.wait_for_steady_leader()
    cell = cluster.cell()
    leader = cell["leader"]
    prices = visit(cluster, f"/markets/{cluster.new_market()}", node=leader)
    matrix = visit(cluster, "/operator/nodes", node=leader % 3 + 1)
    expect(prices.locator(".banner")).to_contain_text("Open")
    expect_leader(matrix, cell["cell"], leader)
    others = f'[data-key="{cell["cell"]}"] > :not(:nth-child({leader + 1}))'
    awaited = {
        "grey prices": prices.locator(".stale"),
        "new leader": matrix.locator(others).get_by_text("Leader", exact=True),
    }
    cluster.processes[leader].send_signal(fault)
    start = time.monotonic()
    while awaited and time.monotonic() < start + 30:
        for name in [name for name, locator in awaited.items() if locator.count()]:
            print(f"\n{fault.name}: {name} after {time.monotonic() - start:.2f} s", end="")
            del awaited[name]
        time.sleep(0.02)
    cluster.kill(leader)
    assert not awaited
