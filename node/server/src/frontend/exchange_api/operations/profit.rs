//! `listMarketProfitAndLoss`: what the account's matched bets return for each outcome.

use std::collections::BTreeSet;

use stakehold_actors::{
    api::{MarketView, Request, Response},
    domain::{
        ordering::starting_price::SpTerms,
        reads::market_data::RunnerPosition,
        trading::settlement::commission,
        types::{MarketId, MarketStatus, Minor, Side},
    },
};

use super::common::check_weight;
use crate::frontend::exchange_api::{
    call::{Call, Orders, gather, read},
    fault::Fault,
    wire::{Decimal, MarketRef, Money},
};

const WEIGHT: usize = 4;

params! {
    /// `includeSettledBets` has nothing to include, because a market is never settled in part.
    Params { market_ids: BTreeSet<MarketRef> }
    optional { include_bsp_bets: bool, include_settled_bets: bool, net_of_commission: bool }
}

object! { Market { market_id: MarketRef, profit_and_losses: Vec<Runner> } optional { commission_applied: Decimal } }
object! { Runner { selection_id: u64, if_win: Money } optional { if_lose: Money } }

pub async fn list(call: &Call<'_>, params: Params) -> Result<Vec<Market>, Fault> {
    check_weight(WEIGHT * params.market_ids.len())?;
    let discount_bp = if params.net_of_commission { call.wallet().await?.discount_bp } else { 0 };
    let markets = gather(params.market_ids.iter().map(|id| in_market(call, id.0, &params, discount_bp))).await?;
    Ok(markets.into_iter().flatten().collect())
}

async fn in_market(
    call: &Call<'_>,
    market: MarketId,
    params: &Params,
    discount_bp: u32,
) -> Result<Option<Market>, Fault> {
    // The published answer has no handicap, so it covers only ODDS markets.
    let is_listed = |view: &MarketView| view.summary.status != MarketStatus::Closed && !view.definition.has_lines();
    let state = call.market(market).await?.filter(|state| is_listed(&state.view));
    let Some(state) = state else { return Ok(None) };
    let request = Request::Position { account: call.account, market };
    let mut runners = read!(call, request, Response::Position(view) => view.runners)?.unwrap_or_default();
    if params.include_bsp_bets && state.catalogue.flags.starting_price {
        add_waiting_bets(call, market, &mut runners).await?;
    }
    let rate_bp = if params.net_of_commission { state.view.definition.commission_bp } else { 0 };
    let discount_bp = if state.catalogue.flags.discount { discount_bp } else { 0 };
    let net = |profit| Money(profit - commission(profit, rate_bp, discount_bp));
    let all_lose: Minor = runners.iter().map(|runner| runner.if_lose).sum();
    let selections = call.selections(market).await?;
    let outcomes =
        runners.iter().map(|&RunnerPosition { runner, if_win, if_lose, .. }| match state.view.definition.winners {
            1 => {
                Runner { selection_id: selections.id(runner), if_win: net(all_lose - if_lose + if_win), if_lose: None }
            }
            _ => Runner { selection_id: selections.id(runner), if_win: net(if_win), if_lose: Some(net(if_lose)) },
        });
    // Basis points times basis points are millionths of a percent.
    let percent = Decimal(i64::from(rate_bp) * (10_000 - i64::from(discount_bp)));
    let commission_applied = params.net_of_commission.then_some(percent);
    Ok(Some(Market { market_id: MarketRef(market), profit_and_losses: outcomes.collect(), commission_applied }))
}

/// Counts the bets that wait for the starting price as matched at the near price, if their limits allow it.
async fn add_waiting_bets(call: &Call<'_>, market: MarketId, runners: &mut [RunnerPosition]) -> Result<(), Fault> {
    let prices = call.starting_prices(market).await?;
    for detail in call.orders(market, Orders::Open, |detail| detail.facts.sp.is_some()).await? {
        let (Some(SpTerms { liability, .. }), order) = (detail.facts.sp, detail.order) else { continue };
        let near = prices.iter().find(|prices| prices.runner == order.runner).and_then(|prices| prices.near);
        let position = runners.iter_mut().find(|position| position.runner == order.runner);
        let Some((near, position)) = near.zip(position) else { continue };
        let winnings_percent = i64::from(near) - 100;
        let (if_win, if_lose) = match order.side {
            Side::Back if near >= order.price => (Minor(liability.0 * winnings_percent / 100), -liability),
            Side::Lay if near <= order.price => (-liability, Minor(liability.0 * 100 / winnings_percent)),
            Side::Back | Side::Lay => continue,
        };
        position.if_win += if_win;
        position.if_lose += if_lose;
    }
    Ok(())
}
