//! Pages that the gateway merges from one page of each cell.

use std::{cmp::Reverse, convert::identity};

use futures::future::try_join_all;

use super::fan_out::FanOut;
use crate::{
    api::{ApiError, Response},
    domain::{containers::paging::Paged, listing::browse::Browsed, payments::PaymentView},
    shell::router::call::LocalHandler,
};

impl<H: LocalHandler> FanOut<'_, H> {
    pub async fn events(self, limit: u32) -> Result<Response, ApiError> {
        let pages = self.pages(|response| if let Response::Events(page) = response { Some(page) } else { None });
        Ok(Response::Events(Paged::merge(pages.await?, limit, |row| row.event, identity)))
    }

    pub async fn market_rows(self, limit: u32) -> Result<Response, ApiError> {
        let pages = self.pages(|response| if let Response::MarketRows(page) = response { Some(page) } else { None });
        Ok(Response::MarketRows(Paged::merge(pages.await?, limit, |row| row.summary.market, identity)))
    }

    pub async fn browsed(self, limit: u32) -> Result<Response, ApiError> {
        let parts = self.pages(|response| if let Response::Browsed(part) = response { Some(*part) } else { None });
        Ok(Response::Browsed(Box::new(Browsed::merge(parts.await?, limit))))
    }

    pub async fn cleared_markets(self, limit: u32) -> Result<Response, ApiError> {
        let pages =
            self.pages(|response| if let Response::ClearedMarkets(page) = response { Some(page) } else { None });
        Ok(Response::ClearedMarkets(Paged::merge(pages.await?, limit, |row| row.key, Reverse)))
    }

    pub async fn payments(self, limit: u32) -> Result<Response, ApiError> {
        let pages = self.pages(|response| if let Response::Payments(page) = response { Some(page) } else { None });
        Ok(Response::Payments(Paged::merge(pages.await?, limit, PaymentView::key, Reverse)))
    }

    async fn pages<P>(&self, page: fn(Response) -> Option<P>) -> Result<Vec<P>, ApiError> {
        let reads = self.router.cells.all().map(|cell| self.read(cell, self.call.request.clone()));
        try_join_all(reads).await?.into_iter().map(|response| page(response).ok_or(ApiError::Unavailable)).collect()
    }
}
