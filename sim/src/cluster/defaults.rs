//! The settings of a simulated node: those of a real one without a configuration, except for the waits that would outlast
//! a run.

use stakehold_actors::shell::{Limits, Rules, settings::Settings};
use stakehold_common::config::keys::KEYS;

use super::{checks::requests::FINAL_AFTER_MS, provider};
use crate::plan::Setup;

pub(super) const RESULT_REST_S: u32 = 1;

pub(super) fn limits(setup: &Setup) -> Limits {
    let defaults = KEYS.iter().filter_map(|key| Some((key.path.to_owned(), key.default?.to_owned())));
    let settings = Settings(defaults.collect());
    let rules = Rules::default().with(&settings);
    let fallback = Rules {
        final_after_ms: Some(FINAL_AFTER_MS),
        result_rest_s: RESULT_REST_S,
        default_firm_delay: rules.default_firm_delay && !setup.tuning.soft_delay,
        journal_keep_ms: setup.tuning.journal.and_then(|journal| journal.keep_ms),
        payments: setup.payments.then(provider::terms),
        ..rules
    };
    Limits {
        calls_per_cell: setup.tuning.calls_per_cell,
        account_work_ms: settings.get("limits.account_work_ms").expect("it has a default"),
        resting_orders: settings.get("limits.resting_orders").expect("it has a default"),
        fallback,
        ..Limits::default()
    }
}
