//! A cluster whose provider is the fake one.

use serde_json::{Value, json};
use stakehold::protocol::payments::generic::Status;
use stakehold_tools::tools::fake_provider::FakeProvider;
use tempfile::TempDir;

use crate::support::{client::Caller, eventually, exchange::Exchange};

pub const ME: &str = "/v1/accounts/me";

pub struct Site {
    pub exchange: Exchange,
    pub provider: FakeProvider,
    /// Account 7, without money.
    pub customer: Caller,
    _directory: TempDir,
}

pub fn id(payment: &Value) -> &str {
    payment["id"].as_str().unwrap()
}

impl Site {
    /// The provider sends no webhooks.
    pub async fn start(nodes: usize) -> Self {
        Self::start_with(nodes, &[("PAYMENTS_APPROVE_UNPLAYED", "false")]).await
    }

    pub async fn start_with(nodes: usize, more: &[(&str, &str)]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let provider = FakeProvider::start(directory.path()).await.unwrap();
        let secrets = provider.secrets_file().display().to_string();
        let settings = [
            ("PAYMENTS_GENERIC_URL", provider.url()),
            ("PAYMENTS_GENERIC_SECRETS_FILE", &secrets),
            ("PAYMENTS_APPROVE_ABOVE", "3000"),
            ("PAYMENTS_TIMEOUT_MS", "1500"),
        ];
        let exchange = Exchange::start(nodes, &[&settings, more].concat()).await;
        let created = exchange.operator.post("/v1/accounts", json!({"account": 7, "name": "Customer"})).await;
        let customer = exchange.operator.with_token(&created["token"]);
        Self { exchange, provider, customer, _directory: directory }
    }

    pub fn operator(&self) -> &Caller {
        &self.exchange.operator
    }

    /// The value of a line in the secrets file.
    pub fn secret(&self, name: &str) -> String {
        let text = std::fs::read_to_string(self.provider.secrets_file()).unwrap();
        text.lines().find_map(|line| line.strip_prefix(&format!("{name} = "))).unwrap().into()
    }

    pub async fn show(&self, payment: &Value) -> Value {
        self.operator().send("GET", &format!("/v1/accounts/7/payments/{}", payment["payment"]), &json!({})).await.1
    }

    pub async fn await_status(&self, payment: &Value, status: &str) {
        eventually(status, async || self.show(payment).await["status"] == status).await;
    }

    /// A deposit that the exchange has found by polling.
    pub async fn deposit(&self, amount: i64) -> Value {
        let deposit = self.customer.post(&format!("{ME}/payments/deposits"), json!({"amount": amount})).await;
        self.await_status(&deposit, "OPEN").await;
        self.provider.with_books(|books, now| books.end(now, id(&deposit), Status::Succeeded));
        self.await_status(&deposit, "CAPTURED").await;
        deposit
    }

    pub async fn withdraw(&self, amount: i64) -> Value {
        self.customer.post(&format!("{ME}/payments/withdrawals"), json!({"amount": amount})).await
    }

    /// Available and owed.
    pub async fn wallet(&self) -> [i64; 2] {
        let account = self.operator().get("/v1/accounts/7/funds").await;
        ["available", "owed"].map(|field| account[field].as_i64().unwrap())
    }

    pub async fn cases(&self) -> Vec<Value> {
        self.operator().get("/v1/cases").await["cases"].as_array().unwrap().clone()
    }

    /// A reconciliation that began after this call.
    pub async fn reconcile(&self) -> Value {
        let mut report = Value::Null;
        // The hourly one may be running, and covers other days.
        eventually("a reconciliation", async || {
            let output = self.operator().ctl(&["payments", "reconcile", "--days", "3", "--json"]);
            report = serde_json::from_slice(&output.stdout).unwrap();
            report["succeeded"] = output.status.success().into();
            report["days"] == 3 && report["error"].is_null()
        })
        .await;
        report
    }

    /// The exchange holds exactly what the provider has collected for it.
    pub async fn assert_books_agree(&self) {
        let audit = self.operator().get("/v1/audit").await;
        let collected = self.provider.with_books(|books, _| books.balance().0);
        assert_eq!(
            [&audit["conserved"], &audit["external"], &audit["held"]],
            [&json!(true), &json!(collected), &json!(0)]
        );
    }
}
