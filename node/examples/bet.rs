use std::{env, error::Error};

use stakehold::client::{Client, Target};
use stakehold_actors::{
    api::{NewOrder, Request, Response},
    domain::types::{AccountId, MarketId, Minor, Reference, RunnerId, Side},
};

pub async fn bet(client: &Client, account: u64, market: u64, reference: &str) -> Result<Minor, Box<dyn Error>> {
    let request = Request::Place {
        account: AccountId(account),
        market: MarketId(market),
        reference: Reference::new(reference)?,
        orders: vec![NewOrder::plain(RunnerId(1), Side::Back, 350, Minor(1000))],
    };
    let Response::Placed { reports, .. } = client.call(request).await? else { return Err("unexpected answer".into()) };
    Ok(reports[0].outcome.as_ref().map_err(|refusal| refusal.sentence())?.matched)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let [_, account, market, reference] = &Vec::from_iter(env::args())[..] else {
        return Err("give an account, a market and a reference".into());
    };
    let client = Client::quic(&Target::discover(None, None)?)?;
    println!("matched {}", bet(&client, account.parse()?, market.parse()?, reference).await?.0);
    Ok(())
}
