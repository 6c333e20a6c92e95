//! The types of a path's parameters.

use stakehold_actors::domain::{
    payments::PaymentNumber,
    types::{AccountId, EventId, MarketId, OrderId, StaffId, TicketId},
};
use stakehold_raft::CellId;

use crate::protocol::log::tree::{TILE_WIDTH, TilePath};

/// The parameters of a path in order: `()`, one id, or a pair of these.
pub trait Path: Sized {
    const COUNT: usize;

    /// Takes the numbers that the server has found in the path.
    fn read(numbers: &mut impl Iterator<Item = u64>) -> Option<Self>;

    /// Gives the text of each parameter to `fill`.
    fn write(self, fill: &mut impl FnMut(&str));
}

macro_rules! ids {
    ($($id:ty = $new:expr, $number:expr;)*) => {$(
        impl Path for $id {
            const COUNT: usize = 1;

            fn read(numbers: &mut impl Iterator<Item = u64>) -> Option<Self> {
                numbers.next()?.try_into().ok().map($new)
            }

            fn write(self, fill: &mut impl FnMut(&str)) {
                fill(itoa::Buffer::new().format($number(self)));
            }
        }
    )*};
    ($($id:ident),*) => {
        ids!($($id = $id, |$id(number)| number;)*);
    };
}

ids!(AccountId, CellId, EventId, MarketId, OrderId, PaymentNumber, StaffId, TicketId);
ids!(u64 = std::convert::identity, std::convert::identity;);

impl Path for TilePath {
    const COUNT: usize = 1;

    fn read(numbers: &mut impl Iterator<Item = u64>) -> Option<Self> {
        Some(Self { number: numbers.next()?, width: numbers.next()? })
    }

    fn write(self, fill: &mut impl FnMut(&str)) {
        let Self { number, width } = self;
        fill(&if width < TILE_WIDTH { format!("{number}.p/{width}") } else { number.to_string() });
    }
}

impl Path for () {
    const COUNT: usize = 0;

    fn read(_: &mut impl Iterator<Item = u64>) -> Option<Self> {
        Some(())
    }

    fn write(self, _: &mut impl FnMut(&str)) {}
}

impl<A: Path, B: Path> Path for (A, B) {
    const COUNT: usize = A::COUNT + B::COUNT;

    fn read(numbers: &mut impl Iterator<Item = u64>) -> Option<Self> {
        Some((A::read(numbers)?, B::read(numbers)?))
    }

    fn write(self, fill: &mut impl FnMut(&str)) {
        self.0.write(fill);
        self.1.write(fill);
    }
}
