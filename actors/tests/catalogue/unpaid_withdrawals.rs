//! A cell remembers withdrawals that were paid outside the exchange.

use stakehold_actors::domain::{command::Command, past::format, types::Minor};
use stakehold_raft::Out;

use crate::catalogue::rig::{BACKER, Rig};

#[test]
fn an_upgrade_or_a_restore_to_an_earlier_time_finds_an_older_formats_withdrawal() {
    for (format, amount, is_found) in [(format::FIRST, 100, true), (12, 100, true), (12, i64::MAX, false)] {
        let mut rig = Rig::new(format);
        let mut restored = rig.cell().clone();
        rig.run(Command::Withdraw { account: BACKER, amount: Minor(amount), reference: rig.reference() });
        assert_eq!(rig.cell().has_unpaid_withdrawals(), None);

        restored.recover(rig.now, Some(rig.cell()), &mut Out::new([].into()));
        rig.ok(Command::Raise { format: format::NEWEST });
        assert_eq!([&restored, rig.cell()].map(|cell| cell.has_unpaid_withdrawals()), [Some(is_found); 2], "{format}");
    }
}
