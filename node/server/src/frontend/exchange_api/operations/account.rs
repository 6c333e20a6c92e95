//! Funds, details, currency rates, application keys and the heartbeat.

use stakehold_actors::{
    api::{Request, Response},
    domain::{customers::login::LoginView, types::Minor},
};

use super::common::{NoParams, WALLET, check_currency, check_wallet};
use crate::frontend::exchange_api::{
    call::Call,
    fault::{Code, Fault},
    wire::{Decimal, Money},
};

const HEARTBEAT_SECONDS_MIN: u64 = 10;
const HEARTBEAT_SECONDS_MAX: u64 = 300;

params! { FundsParams {} optional { wallet: String } }

object! {
    Funds {
        available_to_bet_balance: Money,
        exposure: Money,
        retained_commission: Money,
        exposure_limit: Money,
        discount_rate: Decimal,
        points_balance: u32,
        wallet: &'static str,
    }
}

pub async fn funds(call: &Call<'_>, params: FundsParams) -> Result<Funds, Fault> {
    check_wallet(&params.wallet)?;
    let wallet = call.funds().await?;
    Ok(Funds {
        available_to_bet_balance: Money(wallet.available - wallet.owed),
        exposure: Money(-wallet.in_markets),
        retained_commission: Money::default(),
        // Clients compare their exposure with it, so an account without a cap needs a number too.
        exposure_limit: Money(-wallet.cap.unwrap_or(Minor::MAX_AMOUNT)),
        discount_rate: Decimal::from_hundredths(wallet.discount_bp),
        points_balance: 0,
        wallet: WALLET,
    })
}

object! {
    Details {
        currency_code: String,
        first_name: String,
        last_name: String,
        locale_code: String,
        timezone: String,
        discount_rate: Decimal,
        points_balance: u32,
    } optional { country_code: String }
}

pub async fn details(call: &mut Call<'_>, _: NoParams) -> Result<Details, Fault> {
    let (profile, wallet) = (call.context.login().await?.profile, call.wallet().await?);
    Ok(Details {
        currency_code: call.state.api.currency(),
        first_name: profile.first_name.unwrap_or(wallet.name),
        last_name: profile.last_name.unwrap_or_default(),
        locale_code: profile.locale.unwrap_or_else(|| "en".into()),
        timezone: profile.timezone.unwrap_or_else(|| "UTC".into()),
        discount_rate: Decimal::from_hundredths(wallet.discount_bp),
        points_balance: 0,
        country_code: profile.country,
    })
}

params! { RateParams {} optional { from_currency: String } }
object! { Rate { currency_code: String, rate: Decimal } }

pub async fn currency_rates(call: &Call<'_>, params: RateParams) -> Result<[Rate; 1], Fault> {
    check_currency(call, &params.from_currency)?;
    Ok([Rate { currency_code: call.state.api.currency(), rate: Decimal::from_hundredths(100) }])
}

params! { AppParams { app_name: String } }
object! { App { app_name: String, app_id: u32, app_versions: [AppVersion; 1] } }

object! {
    AppVersion {
        owner: String,
        version_id: u32,
        version: &'static str,
        application_key: String,
        delay_data: bool,
        subscription_required: bool,
        owner_managed: bool,
        active: bool,
    }
}

fn app(login: &LoginView, id: u32, name: &str, application_key: String) -> App {
    let version = AppVersion {
        owner: login.user.as_ref().map_or("", |user| user.as_str()).into(),
        version_id: id,
        version: "1.0",
        application_key,
        delay_data: false,
        subscription_required: false,
        owner_managed: false,
        active: true,
    };
    App { app_name: name.into(), app_id: id, app_versions: [version] }
}

/// The keys themselves are empty, because only their hashes are stored.
pub async fn app_keys(call: &mut Call<'_>, _: NoParams) -> Result<Vec<App>, Fault> {
    let login = call.context.login().await?;
    Ok(login.keys.iter().map(|key| app(&login, key.id, &key.name, String::new())).collect())
}

pub async fn create_app_key(call: &mut Call<'_>, params: AppParams) -> Result<App, Fault> {
    let (login, name) = (call.context.login().await?, params.app_name.trim());
    if login.keys.iter().any(|key| key.name == name) {
        return Err(Fault::new(Code::DuplicateAppName, "The account has a key with this name."));
    }
    let (id, key) = call.context.create_app_key(name).await?;
    Ok(app(&login, id, name, key))
}

params! { HeartbeatParams { preferred_timeout_seconds: i64 } }
object! { Heartbeat { action_performed: &'static str, actual_timeout_seconds: u64 } }

pub async fn heartbeat(call: &mut Call<'_>, params: HeartbeatParams) -> Result<Heartbeat, Fault> {
    let seconds = match u64::try_from(params.preferred_timeout_seconds) {
        Ok(0) => 0,
        Ok(seconds) => seconds.clamp(HEARTBEAT_SECONDS_MIN, HEARTBEAT_SECONDS_MAX),
        Err(_) => return Err(Fault::invalid("`preferredTimeoutSeconds` must not be negative.")),
    };
    let nonce = call.state.api.new_id();
    let request = Request::RenewHeartbeat { account: call.account, timeout_ms: seconds * 1_000, nonce };
    let (Response::Heartbeat { expired_at }, _) = call.context.call(request).await? else {
        return Err(Fault::unexpected());
    };
    // The wallet sends the cancels to the markets and gets no report back.
    let action_performed = if expired_at.is_some() { "CANCELLATION_REQUEST_SUBMITTED" } else { "NONE" };
    Ok(Heartbeat { action_performed, actual_timeout_seconds: seconds })
}
