//! Handlers for a market's result and non-runners. The first call has suspended the event's related markets, so the
//! calls that pass it on to them need not be atomic.

use hyper::HeaderMap;
use serde_json::Value;
use stakehold_actors::{
    api::{ApiError, MarketView, Request, Response},
    domain::types::{EventId, MarketId, MarketResult, Reference, Refusal, RunnerDefinition, RunnerId},
};

use super::{call, idempotency, reply::Reply};
use crate::{
    frontend::service::{CallError, RequestContext},
    protocol::{
        bounds,
        endpoints::{Answer, Input},
        json::{
            self,
            markets::{self, Named, OTHER_MARKETS_MAX, RemoveRunner, Settle},
        },
        problem::Problem,
    },
};

pub(super) struct Call<'a, 'b> {
    pub context: &'a mut RequestContext<'b>,
    pub input: &'a Input<'a>,
    pub headers: &'a HeaderMap,
    pub request_id: &'a str,
}

impl Call<'_, '_> {
    pub async fn settle(mut self, is_correction: bool) -> Result<Reply, Problem> {
        let (market, body) = (self.input.market()?, self.input.json::<Settle>()?);
        if body.all_markets && (is_correction || body.order.is_none()) {
            return Err(Problem::invalid("`all_markets` goes only with the `order` of a first result."));
        }
        let order = body.order.clone().filter(|_| body.all_markets);
        let (named, reference) = body.named().map_err(Problem::invalid)?;
        let result = match named {
            Named::Result(result) => result,
            Named::Winners(winners) => self.outright(market, &winners).await?,
        };
        let reference = self.reference(reference)?;
        let request = match is_correction {
            false => Request::Settle { market, result, reference: reference.clone() },
            true => Request::Resettle { market, result, reference: reference.clone() },
        };
        let reply = self.call(request).await?;
        if let Some(order) = order.filter(|_| reply.status.is_success()) {
            let own = call::read_market(self.context, market).await?;
            for other in self.suspended(own.definition.event).await {
                let view = call::read_market(self.context, other).await?;
                let Some(result) = order_for(&view, &own, &order) else { continue };
                self.pass_on(Request::Settle { market: other, result, reference: derived(&reference, other) }).await?;
            }
        }
        self.name_suspended(reply).await
    }

    pub async fn remove_runner(mut self) -> Result<Reply, Problem> {
        let (market, RemoveRunner { runner, factor, others, reference }) = (self.input.market()?, self.input.json()?);
        if others.len() > OTHER_MARKETS_MAX {
            return Err(Problem::invalid(format!("`others` has at most {OTHER_MARKETS_MAX} markets.")));
        }
        for other in &others {
            self.require_same_runner(market, other.market, runner).await?;
            let (market, factor, reference) = (other.market, other.factor, self.input.reference(None));
            let request = Request::RemoveRunner { market, runner, factor, reference };
            bounds::check(&request).map_err(Problem::invalid)?;
            request.validate().map_err(ApiError::from)?;
        }
        let reference = self.reference(reference)?;
        let reply = self.call(Request::RemoveRunner { market, runner, factor, reference: reference.clone() }).await?;
        for other in others.iter().filter(|_| reply.status.is_success()) {
            let (market, factor, reference) = (other.market, other.factor, derived(&reference, other.market));
            self.pass_on(Request::RemoveRunner { market, runner, factor, reference }).await?;
        }
        self.name_suspended(reply).await
    }

    fn reference(&self, given: Option<Reference>) -> Result<Reference, Problem> {
        let mut reference = self.input.reference(given);
        idempotency::set(self.headers, self.input, &mut reference).map(|()| reference)
    }

    async fn call(&mut self, request: Request) -> Result<Reply, Problem> {
        call::reply(self.context, Answer::Text(""), request, false, self.request_id).await
    }

    /// A market that refuses, or waits for approval, stays suspended and is named in the answer.
    async fn pass_on(&mut self, request: Request) -> Result<(), Problem> {
        match self.context.call(request).await {
            Ok(_) | Err(CallError::Api(ApiError::Refused(_) | ApiError::ApprovalRequired { .. })) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// The call that this explains has succeeded, so a failure here is not reported.
    async fn suspended(&mut self, event: EventId) -> Vec<MarketId> {
        let Ok((Response::Match(view), _)) = self.context.call(Request::GetMatch { event }).await else {
            return Vec::new();
        };
        view.markets
            .iter()
            .filter(|row| row.shut == Some(Refusal::RelatedMarketChanged))
            .map(|row| row.market)
            .collect()
    }

    async fn name_suspended(&mut self, reply: Reply) -> Result<Reply, Problem> {
        let Some(mut body) = reply.body.as_full().and_then(|bytes| serde_json::from_slice::<Value>(bytes).ok()) else {
            return Ok(reply);
        };
        let Some(event) = body["event"].as_u64() else { return Ok(reply) };
        let mut suspended = self.suspended(EventId(event)).await;
        suspended.retain(|market| body["market"] != market.0);
        if suspended.is_empty() {
            return Ok(reply);
        }
        body["related_suspended"] = Value::from_iter(suspended.iter().map(|market| market.0));
        Ok(Reply::encoded(200, json::bytes(&body)))
    }

    async fn require_same_runner(&mut self, own: MarketId, other: MarketId, runner: RunnerId) -> Result<(), Problem> {
        let first = call::read_market(self.context, own).await?.definition;
        let second = call::read_market(self.context, other).await?.definition;
        let listed = first.runners.iter().find(|listed| listed.id == runner);
        let is_same = listed.is_some_and(|listed| second.runners.iter().any(|same| same.is_same(listed)));
        if is_same && first.event == second.event && own != other {
            return Ok(());
        }
        Err(Problem::invalid(format!(
            "Market {other} is not another market of this event with runner {runner} under the same name."
        )))
    }

    async fn outright(&mut self, market: MarketId, winners: &[RunnerId]) -> Result<MarketResult, Problem> {
        let mut seen = std::collections::BTreeSet::new();
        if let Some(twice) = winners.iter().find(|runner| !seen.insert(**runner)) {
            let message = format!("`winners` names runner {twice} twice; name each winner once.").into();
            return Err(Problem { message, ..Problem::refused(Refusal::InvalidResult) });
        }
        let view = call::read_market(self.context, market).await?;
        markets::outright(&view, winners).map_err(|unknown| {
            let message = format!("The market has no runner {unknown}.").into();
            Problem { message, ..Problem::refused(Refusal::InvalidRunner) }
        })
    }
}

/// The order among another market's runners. `None` if it has one that the settled market lacks or has removed, or if the
/// order leaves some of its places open.
fn order_for(other: &MarketView, own: &MarketView, order: &[Vec<RunnerId>]) -> Option<MarketResult> {
    let (runners, settled) = (remaining(other), remaining(own));
    runners.iter().all(|runner| settled.iter().any(|same| same.is_same(runner))).then_some(())?;
    let kept = |position: &Vec<RunnerId>| {
        let kept = Vec::from_iter(position.iter().copied().filter(|id| runners.iter().any(|runner| runner.id == *id)));
        (position.is_empty() || !kept.is_empty()).then_some(kept)
    };
    let order = Vec::from_iter(order.iter().filter_map(kept));
    let places = usize::from(other.definition.winners).min(runners.len());
    (order.concat().len() >= places || order.last().is_some_and(Vec::is_empty))
        .then_some(MarketResult::FinishingOrder(order))
}

fn remaining(market: &MarketView) -> Vec<&RunnerDefinition> {
    let is_removed = |id| market.runners.iter().any(|runner| runner.runner == id && runner.removed.is_some());
    market.definition.runners.iter().filter(|runner| !is_removed(runner.id)).collect()
}

/// The reference of the same call on another market, so that a retry repeats nothing.
fn derived(reference: &Reference, market: MarketId) -> Reference {
    let hash = xxhash_rust::xxh3::xxh3_128(reference.as_str().as_bytes());
    Reference::new(&format!("{market}-{hash:032x}")).expect("at most 53 visible characters")
}
