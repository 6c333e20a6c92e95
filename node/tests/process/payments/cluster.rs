//! Payments from the customer's request to the provider's books.

use std::process::Command;

use serde_json::{Value, json};
use stakehold::protocol::payments::generic::{Order, Status};
use stakehold_actors::domain::types::{Flow, Minor};

use crate::{
    payments::site::{ME, Site, id},
    support::{
        PROGRAM, eventually,
        exchange::{Exchange, order},
    },
};

#[tokio::test(flavor = "multi_thread")]
async fn a_chargeback_of_a_partly_lost_deposit_leaves_a_debt_and_one_case() {
    let site = Site::start(1).await;
    let deposit = site.deposit(5_000).await;
    let (winner, market) = (site.exchange.customer(8, 3_000).await, site.exchange.market().await);
    site.customer.post(&format!("{market}/orders"), order("BACK", 3_000)).await;
    winner.post(&format!("{market}/orders"), order("LAY", 3_000)).await;
    site.operator().post(&format!("{market}/settle"), json!({"winners": [2]})).await;
    assert_eq!(site.wallet().await, [2_000, 0]);

    site.provider.with_books(|books, now| books.reverse(now, id(&deposit), Minor(5_000), true));
    for _ in 0..2 {
        assert_eq!(site.reconcile().await["succeeded"], true);
        assert_eq!(site.wallet().await, [0, 3_000]);
        let cases =
            Vec::from_iter(site.cases().await.iter().map(|case| json!([case["rule"], case["account"], case["held"]])));
        assert_eq!(cases, [json!(["chargeback", 7, true])]);
    }
    let withdrawals = format!("{ME}/payments/withdrawals");
    assert_eq!(site.customer.code("POST", &withdrawals, json!({"amount": 1})).await, "WITHDRAWAL_HELD");
    assert_eq!(site.operator().get("/v1/audit").await["conserved"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payout_that_times_out_is_paid_once_and_never_failed_while_nodes_die() {
    let mut site = Site::start(3).await;
    site.deposit(5_000).await;
    site.provider.stall(true);
    let withdrawal = site.withdraw(2_000).await;
    eventually("the provider has paid", async || site.provider.with_books(|books, _| books.balance()) == Minor(3_000))
        .await;
    for node in [2, 1, 0] {
        site.exchange.cluster.kill(node);
        site.exchange.cluster.launch(node).unwrap();
        site.exchange.cluster.wait_ready(node).await.unwrap();
    }
    eventually("a timeout", async || {
        let logs = site.exchange.cluster.nodes().iter().map(|node| std::fs::read_to_string(node.log()).unwrap());
        logs.collect::<String>().contains("does not answer in time")
    })
    .await;
    site.await_status(&withdrawal, "SENDING").await;
    assert_eq!(site.wallet().await, [3_000, 0]);
    let reject = format!("/v1/accounts/7/payments/{}/reject", withdrawal["payment"]);
    assert_eq!(site.operator().code("POST", &reject, json!({})).await, "PAYMENT_DECIDED");

    site.provider.stall(false);
    site.await_status(&withdrawal, "PAID").await;
    assert_eq!((site.wallet().await, site.provider.with_books(|books, _| books.records().count())), ([3_000, 0], 2));
    site.assert_books_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn withdrawals_are_approved_listed_and_reported() {
    let site = Site::start(1).await;
    let (operator, deposit) = (site.operator(), site.deposit(9_000).await);
    site.provider.send_webhooks_to(vec![operator.url.clone()], None).unwrap();
    assert_eq!(site.customer.code("POST", &format!("{ME}/withdraw"), json!({"amount": 1})).await, "FORBIDDEN");
    let (approved, rejected) = (site.withdraw(4_000).await, site.withdraw(1_000).await);
    let waiting = operator.ctl_json(&["payments", "list", "--status", "awaiting-approval"]);
    assert_eq!(waiting["payments"], json!([rejected, approved]));
    assert_eq!(operator.get("/v1/audit").await["held"], 5_000);
    operator.ctl_text(&["payments", "approve", "7", &approved["payment"].to_string()]);
    assert!(operator.ctl_text(&["payments", "reject", "7", &rejected["payment"].to_string()]).contains("failed"));
    site.await_status(&approved, "PAID").await;
    site.provider.with_books(|books, now| books.reverse(now, id(&deposit), Minor(500), false));
    site.reconcile().await;
    assert_eq!(site.wallet().await, [4_500, 0]);
    site.assert_books_agree().await;
    assert!(operator.ctl_text(&["acts"]).contains("reject"));

    let report = Command::new(PROGRAM)
        .args(["report", "payments"])
        .envs([("STAKEHOLD_URL", &operator.url), ("STAKEHOLD_TOKEN", &operator.token)])
        .output()
        .unwrap();
    let report = String::from_utf8(report.stdout).unwrap();
    for (sums, payment, kind) in
        [("90.00,0.00", &deposit, "DEPOSIT"), ("0.00,40.00", &approved, "PAYOUT"), ("-5.00,0.00", &deposit, "REFUND")]
    {
        assert!(report.contains(&format!(r#",7,{sums},"{}","{kind}""#, id(payment))), "{report}");
    }
    assert!(report.contains(",85.00,40.00,") && !report.contains(id(&rejected)), "{report}");

    // The list of all accounts is paged across cells.
    for account in 1..=4 {
        operator.post("/v1/accounts", json!({"account": account, "name": "Customer"})).await;
        operator.post(&format!("/v1/accounts/{account}/payments/deposits"), json!({"amount": 1})).await;
    }
    let (mut page, mut accounts) = (operator.get("/v1/payments?limit=2").await, Vec::new());
    loop {
        accounts
            .extend(page["payments"].as_array().unwrap().iter().map(|payment| payment["account"].as_u64().unwrap()));
        let Some(cursor) = page["next"].as_str() else { break };
        page = operator.get(&format!("/v1/payments?limit=2&cursor={cursor}")).await;
    }
    assert_eq!(accounts, [4, 3, 2, 1, 7, 7, 7]);
}

#[tokio::test(flavor = "multi_thread")]
async fn four_eyes_apply_to_a_deposit_and_staff_do_not_see_its_checkout() {
    let site = Site::start(1).await;
    let clerk = site.exchange.staff("a", &["payments", "admin"]).await;
    site.exchange.staff("b", &["admin"]).await;
    site.operator().ctl_text(&["policy", "set", "--four-eyes", "on", "--payment-threshold", "10.00"]);
    let begin = async |reference| {
        site.customer
            .send("POST", &format!("{ME}/payments/deposits"), &json!({"amount": 1_001, "reference": reference}))
            .await
            .1
    };
    for (reference, verb) in [("no", "reject"), ("yes", "approve")] {
        let approval = begin(reference).await["error"]["approval"].as_u64().unwrap();
        assert_eq!(begin(reference).await["error"]["approval"], approval);
        clerk.post(&format!("/v1/approvals/{approval}/{verb}"), json!({})).await;
    }
    assert_eq!(begin("no").await["error"]["code"], "APPROVAL_REJECTED");
    eventually("a checkout", async || begin("yes").await["checkout"].is_string()).await;
    let listed = clerk.get("/v1/payments").await["payments"].as_array().unwrap().clone();
    assert_eq!(
        Vec::from_iter(listed.iter().map(|one| json!([one["status"], one["checkout"]]))),
        [json!(["OPEN", null])]
    );

    site.customer.post(&format!("{ME}/time-out"), json!({"hours": 24})).await;
    site.await_status(&listed[0], "FAILED").await;
    assert_eq!(site.provider.with_books(|books, _| books.get(id(&listed[0])).unwrap().status), Status::Failed);
}

#[tokio::test(flavor = "multi_thread")]
async fn reconciliation_opens_one_case_for_each_difference() {
    let site = Site::start(1).await;
    let (altered, lost) = (site.deposit(1_000).await, site.deposit(2_000).await);
    let forgotten = format!("7-{:032x}", 1);
    site.provider.with_books(|books, now| {
        books.change(now, id(&altered), |record| record.amount = Minor(9_000));
        // No longer one of the exchange's ids, so each side has a payment that the other lacks.
        books.change(now, id(&lost), |record| record.reference = "shop-1".into());
        let order = Order {
            reference: forgotten,
            flow: Flow::Withdrawal,
            account: 7,
            amount: Minor(300),
            currency: "GBP".into(),
        };
        books.create(now, order.clone());
        books.create(now, Order { reference: "unpaid".into(), flow: Flow::Deposit, ..order });
    });
    for _ in 0..2 {
        let report = site.reconcile().await;
        let counts = ["compared", "mismatched", "only_at_provider", "only_at_exchange", "succeeded"]
            .map(|field| report[field].clone());
        assert_eq!(Value::from_iter(counts), json!([4, 1, 2, 1, false]));
        let mut cases =
            Vec::from_iter(site.cases().await.iter().map(|case| (case["account"].as_u64(), case["held"] == true)));
        cases.sort_unstable();
        assert_eq!(cases, [(None, false), (Some(7), false), (Some(7), false), (Some(7), true)]);
    }
    assert_eq!(site.wallet().await, [3_000, 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refund_that_fails_at_the_provider_returns_to_the_wallet() {
    let site = Site::start(1).await;
    let deposit = site.deposit(8_000).await;
    for (refunded, available) in [(3_000, 5_000), (0, 8_000), (1_000, 7_000)] {
        site.provider
            .with_books(|books, now| books.change(now, id(&deposit), |record| record.refunded = Minor(refunded)));
        site.reconcile().await;
        assert_eq!(site.wallet().await, [available, 0]);
    }
    site.assert_books_agree().await;
    assert!(site.operator().get("/v1/cases").await.to_string().contains("A refund of 30.00 has failed."));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_bet_that_is_won_or_lost_frees_a_deposit_from_approval() {
    let site = Site::start_with(1, &[]).await;
    site.exchange.relax().await;
    let (operator, layer) = (site.operator(), site.exchange.customer(8, 9_000).await);
    site.deposit(2_000).await;
    operator.post("/v1/accounts/7/deposit", json!({"amount": 100})).await;
    let waits = async |amount| {
        let withdrawal = site.withdraw(amount).await;
        operator.code("POST", &format!("/v1/accounts/7/payments/{}/reject", withdrawal["payment"]), json!({})).await;
        withdrawal["status"] == "AWAITING_APPROVAL"
    };
    for (is_matched, result, available) in [
        (false, json!({"winners": [2]}), 2_100),
        (true, json!({"void": true}), 2_100),
        (true, json!({"winners": [2]}), 1_300),
    ] {
        assert!(waits(101).await);
        let market = site.exchange.market().await;
        site.customer.post(&format!("{market}/orders"), order("BACK", 800)).await;
        if is_matched {
            layer.post(&format!("{market}/orders"), order("LAY", 800)).await;
        }
        operator.post(&format!("{market}/settle"), result).await;
        eventually("the payout", async || operator.get("/v1/accounts/7").await["in_markets"] == 0).await;
        assert_eq!(site.wallet().await, [available, 0]);
    }
    operator.post("/v1/accounts/7/deposit", json!({"amount": 400})).await;
    assert_eq!([waits(501).await, waits(500).await], [true, false]);
}

#[tokio::test]
async fn who_pays_withdrawals_changes_only_when_the_operator_names_it() {
    let mut exchange = Exchange::start(1, &[]).await;
    let customer = exchange.customer(1, 1_000).await.retrying();
    exchange.operator.post("/v1/accounts/1/withdraw", json!({"amount": 1})).await;
    let config = exchange.cluster.founded().join("n1/node.toml");
    let unnamed = std::fs::read_to_string(&config).unwrap();
    let off = unnamed.replace("# staff_payouts = true", "staff_payouts = false");
    let on = unnamed.replace("# staff_payouts = true", "staff_payouts = true");
    for (turn, (text, by_staff)) in [(&unnamed, 1), (&off, 1), (&unnamed, 1), (&on, 2)].into_iter().enumerate() {
        exchange.cluster.kill(0);
        std::fs::write(&config, text).unwrap();
        exchange.cluster.launch_all().await.unwrap();
        customer.post(&format!("{ME}/withdraw"), json!({"amount": 100, "reference": turn.to_string()})).await;
        let payments = exchange.operator.clone().retrying().get("/v1/payments").await;
        assert_eq!(payments["payments"].as_array().unwrap().len(), by_staff, "turn {turn}");
    }
    assert_eq!(customer.get(ME).await["available"], 599);
}

#[tokio::test(flavor = "multi_thread")]
async fn in_format_12_a_withdrawal_debits_only_if_the_operator_has_said_who_pays() {
    for (format, setting, code, available) in
        [("12", None, "INVALID", 1_000), ("12", Some("true"), "OK", 900), ("12", Some("false"), "OK", 900)]
    {
        let settings =
            Vec::from_iter(setting.map(|on| ("PAYMENTS_STAFF_PAYOUTS", on)).into_iter().chain([("FORMAT", format)]));
        let exchange = Exchange::start(1, &settings).await;
        let customer = exchange.customer(7, 1_000).await;
        assert_eq!(
            customer.code("POST", &format!("{ME}/withdraw"), json!({"amount": 100})).await,
            code,
            "{settings:?}"
        );
        assert_eq!(customer.get(ME).await["available"], available);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_provider_staff_see_a_withdrawal_and_one_of_them_pays_it() {
    let exchange = Exchange::start(1, &[]).await;
    let customer = exchange.customer(7, 50_000).await;
    let (first, second) = (exchange.staff("first", &["payments"]).await, exchange.staff("second", &["payments"]).await);
    for _ in 0..2 {
        let receipt = customer.post(&format!("{ME}/withdraw"), json!({"amount": 43_217, "reference": "out"})).await;
        assert_eq!([&receipt["amount"], &receipt["available"]], [43_217, 6_783]);
    }
    let listed = first.get("/v1/payments?status=requested").await["payments"].clone();
    let ([payment], audit) = (&listed.as_array().unwrap()[..], async || first.get("/v1/audit").await) else { panic!() };
    assert_eq!(json!([payment["amount"], payment["by_staff"], audit().await["held"]]), json!([43_217, true, 43_217]));
    let path = format!("/v1/accounts/7/payments/{}", payment["payment"]);
    for (caller, step, code) in [
        (&first, "paid", "NOT_CLAIMANT"),
        (&first, "claim", "OK"),
        (&first, "claim", "NOT_CLAIMANT"),
        (&second, "claim", "NOT_CLAIMANT"),
        (&second, "reject", "PAYMENT_DECIDED"),
        (&second, "paid", "NOT_CLAIMANT"),
        (&first, "paid", "OK"),
    ] {
        assert_eq!(caller.code("POST", &format!("{path}/{step}"), json!({})).await, code, "{step}");
    }
    let (audit, acts) = (audit().await, exchange.operator.get("/v1/acts?limit=1&account=7").await);
    assert_eq!(json!([audit["conserved"], audit["held"], audit["external"]]), json!([true, 0, 6_783]));
    assert_eq!(acts["acts"][0]["deed"]["action"], "mark_withdrawal_paid");
    assert_eq!(customer.post(&format!("{ME}/payments/withdrawals"), json!({"amount": 1})).await["by_staff"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_payout_that_is_paid_after_it_came_back_leaves_the_wallet_and_holds_the_account() {
    let site = Site::start(1).await;
    site.deposit(1_000).await;
    let withdrawal = site.withdraw(1_000).await;
    site.await_status(&withdrawal, "PAID").await;
    for (status, cases, available) in [(Status::Returned, 0, 1_000), (Status::Succeeded, 1, 0)] {
        site.provider.with_books(|books, now| books.change(now, id(&withdrawal), |record| record.status = status));
        assert_eq!(site.reconcile().await["mismatched"], 0);
        assert_eq!(site.operator().get("/v1/accounts/7").await["available"], available);
        assert_eq!(site.cases().await.iter().filter(|case| case["held"] == true).count(), cases);
    }
}
