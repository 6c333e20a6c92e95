//! Pages through an account's orders. One unbounded list could stall the market's leader and overflow a frame.

use stakehold_actors::{
    api::{Details, OrdersPage, Request, Response},
    domain::types::{AccountId, MarketId, OrderId, OrderView},
};

/// Orders per page.
const PAGE: u32 = 1_000;

/// An order query and the results received so far.
///
/// ```
/// # use stakehold_common::protocol::order_pages::Orders;
/// # use stakehold_actors::{api::Response, domain::types::AccountId};
/// # let call = |_| Response::Orders(Vec::new());
/// let mut orders = Orders::of(AccountId(7), None, false);
/// while let Some(request) = orders.next() {
///     orders.came(call(request))?;
/// }
/// assert_eq!(orders.all(), []);
/// # Ok::<_, Box<Response>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Orders {
    account: AccountId,
    market: Option<MarketId>,
    open: bool,
    after: Option<OrderId>,
    limit: usize,
    came: Vec<OrderView>,
    details: Details,
    done: bool,
}

impl Orders {
    /// Selects the account's orders in `market`, or in all markets that it has not left. With `open`, selects only
    /// orders that still rest in the book.
    pub fn of(account: AccountId, market: Option<MarketId>, open: bool) -> Self {
        Self {
            account,
            market,
            open,
            after: None,
            limit: usize::MAX,
            came: Vec::new(),
            details: Details::default(),
            done: false,
        }
    }

    /// Restricts the query to at most `limit` orders with ids greater than `after`.
    #[must_use]
    pub fn from(self, after: Option<OrderId>, limit: usize) -> Self {
        Self { after, limit, ..self }
    }

    fn next_limit(&self) -> u32 {
        u32::try_from(self.limit - self.came.len()).unwrap_or(PAGE).min(PAGE)
    }

    /// The request for the next page, or `None` when the list is complete.
    pub fn next(&self) -> Option<Request> {
        let Self { account, market, open, .. } = *self;
        let after = self.came.last().map(|order| order.order).or(self.after);
        let page = OrdersPage { open, after, limit: self.next_limit() };
        (!self.done && page.limit > 0).then_some(Request::PageOrders { account, market, page })
    }

    /// Adds the response to [`next`](Self::next)'s request.
    ///
    /// # Errors
    /// Returns the response if it is not a list of orders.
    pub fn came(&mut self, answer: Response) -> Result<(), Box<Response>> {
        let Response::Orders(page) = answer else { return Err(Box::new(answer)) };
        self.done = page.len() < self.next_limit() as usize;
        self.came.extend(page);
        Ok(())
    }

    /// As [`came`](Self::came), keeping the orders' facts.
    pub fn came_detailed(&mut self, (answer, details): (Response, Details)) -> Result<(), Box<Response>> {
        self.details.orders.extend(details.orders);
        self.came(answer)
    }

    /// As [`all`](Self::all), with the orders' facts.
    pub fn all_detailed(self) -> (Vec<OrderView>, Details) {
        (self.came, self.details)
    }

    /// Whether any orders have been received.
    pub fn has_begun(&self) -> bool {
        !self.came.is_empty()
    }

    /// The orders received, sorted by id.
    pub fn all(self) -> Vec<OrderView> {
        self.came
    }
}

#[cfg(test)]
mod tests {
    use stakehold_actors::domain::types::{Minor, Persistence, Reference, RunnerId, Side};

    use super::*;

    fn view(number: u64) -> OrderView {
        OrderView {
            order: OrderId(number),
            market: MarketId(1),
            runner: RunnerId(1),
            side: Side::Back,
            price: 350,
            size: Minor(100),
            persistence: Persistence::Lapse,
            matched: Minor(0),
            matched_value: 0,
            remaining: Minor(100),
            cancelled: Minor(0),
            lapsed: Minor(0),
            voided: Minor(0),
            placed: 0,
            reference: Reference::new("r").unwrap(),
            index: 0,
        }
    }

    #[test]
    fn all_pages_make_the_list() {
        let all = usize::MAX;
        for (there, limit) in [(0, all), (999, all), (1_000, all), (2_500, all), (2_500, 1_700), (2_500, 1_000), (5, 3)]
        {
            let mut orders = Orders::of(AccountId(1), None, true).from(Some(OrderId(2)), limit);
            let mut asked = 0;
            while let Some(request) = orders.next() {
                let Request::PageOrders { page, .. } = request else { panic!("{request:?}") };
                let first = page.after.expect("a number").0 + 1;
                let came = (first..=there).take(page.limit as usize).map(view).collect();
                orders.came(Response::Orders(came)).unwrap();
                asked += 1;
            }
            let numbers: Vec<u64> = orders.all().iter().map(|order| order.order.0).collect();
            assert_eq!(numbers, (3..=there).take(limit).collect::<Vec<_>>());
            assert!(asked <= 1 + there / u64::from(PAGE), "{there} orders in {asked} pages");
        }
    }
}
