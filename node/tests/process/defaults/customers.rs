//! Customers who register themselves: identity, exclusions, recovery and notices.

use std::sync::{
    Arc, Mutex,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use serde_json::json;
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::{TcpListener, TcpStream},
};

use crate::support::{client::Caller, eventually, exchange::PASSWORD, found, site::Site};

/// An SMTP server.
#[derive(Default)]
struct Mailbox {
    is_down: AtomicBool,
    text: Mutex<String>,
}

impl Mailbox {
    async fn serve(&self, stream: TcpStream) -> std::io::Result<()> {
        let (read, mut write) = stream.into_split();
        let mut lines = BufReader::new(read).lines();
        write.write_all(b"220 test\r\n").await?;
        while let Some(line) = lines.next_line().await?.filter(|_| !self.is_down.load(Relaxed)) {
            if line == "DATA" {
                write.write_all(b"354 go on\r\n").await?;
                let mut text = String::new();
                while let Some(line) = lines.next_line().await?.filter(|line| line != ".") {
                    text += &line.strip_suffix('=').map_or_else(|| format!("{line}\n"), String::from);
                }
                *self.text.lock().unwrap() += &text;
            }
            write.write_all(b"250 ok\r\n").await?;
        }
        Ok(())
    }

    /// Waits for a mail with this text, and returns the rest of its line.
    async fn take(&self, start: &str) -> String {
        let rest = |text: &str| Some(text.split_once(start)?.1.lines().next()?.to_owned());
        let rest = found(start, async || rest(&self.text.lock().unwrap())).await;
        self.text.lock().unwrap().clear();
        rest
    }
}

async fn public_site() -> (Site, Arc<Mailbox>) {
    let (listener, mailbox) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), Arc::new(Mailbox::default()));
    let flags = format!(
        "--site-url=http://localhost --site-terms-url=https://example.org/terms --registration-countries=GB \
         --registration-terms-version=1 --mail-from=accounts@example.org --mail-url=smtp://{}",
        listener.local_addr().unwrap()
    );
    let shared = mailbox.clone();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let mailbox = shared.clone();
            tokio::spawn(async move { mailbox.serve(stream).await });
        }
    });
    (Site::found_with(1, &Vec::from_iter(flags.split(' '))).await, mailbox)
}

/// The account's path, and a session.
async fn register(api: &Caller, mailbox: &Mailbox, email: &str, name: &str) -> (String, Caller) {
    let form = json!({
        "email": email, "password": PASSWORD, "name": name, "date_of_birth": "1990-05-17", "country": "GB", "terms_version": "1",
    });
    api.post("/v1/registrations", form).await;
    let confirmation = json!({"link": mailbox.take("/confirm/").await, "password": PASSWORD});
    let account = api.post("/v1/registrations/confirm", confirmation).await["account"].clone();
    (format!("/v1/accounts/{account}"), api.log_in(email).await)
}

#[tokio::test]
async fn play_needs_an_identity_and_an_exclusion_reaches_the_persons_other_accounts() {
    let (site, mailbox) = public_site().await;
    let api = site.api(1);
    let deposit = async |account: &str| api.code("POST", &format!("{account}/deposit"), json!({"amount": 1})).await;
    let mut accounts = Vec::new();
    for (email, name) in
        [("a@example.org", "Jonathan Weiß"), ("a+2@example.org", "Other Name"), ("b@example.org", "Jon Weiss")]
    {
        let (account, _) = register(&api, &mailbox, email, name).await;
        assert_eq!(deposit(&account).await, "NOT_VERIFIED");
        api.ok("PUT", &format!("{account}/identity"), json!({"identity": "VERIFIED"})).await;
        assert_eq!(deposit(&account).await, "OK");
        accounts.push(account);
    }
    api.post(&format!("{}/exclusion", accounts[0]), json!({"months": 6})).await;
    eventually("the same mailbox is excluded", async || deposit(&accounts[1]).await == "EXCLUDED").await;
    eventually("the similar name is stopped", async || deposit(&accounts[2]).await == "NOT_VERIFIED").await;
    api.post(&format!("{}/withdraw", accounts[2]), json!({"amount": 1})).await;
    api.ok("PUT", &format!("{}/identity", accounts[2]), json!({"identity": "VERIFIED"})).await;
    assert_eq!(deposit(&accounts[2]).await, "OK");
}

#[tokio::test]
async fn a_notice_outlasts_a_restart_and_a_recovery_suspends_the_thiefs_key() {
    let (mut site, mailbox) = public_site().await;
    let api = site.api(1);
    let (account, thief) = register(&api, &mailbox, "a@example.org", "Ada Owner").await;
    mailbox.is_down.store(true, Relaxed);
    let added = thief.post("/v1/accounts/me/keys", json!({"name": "app", "scopes": ["read"]})).await;
    site.kill(1);
    mailbox.is_down.store(false, Relaxed);
    site.start().await;
    mailbox.take("A key for programs").await;

    let key = api.with_token(&added["token"]);
    api.post("/v1/login/recovery", json!({"email": "a@example.org"})).await;
    api.post("/v1/login/reset", json!({"code": mailbox.take("/recover/").await, "password": PASSWORD})).await;
    assert_eq!(key.code("GET", &account, json!({})).await, "OK");
    let owner = api.log_in("a@example.org").await;
    eventually("the key is suspended", async || key.code("GET", &account, json!({})).await == "UNAUTHORIZED").await;
    owner.post(&format!("/v1/accounts/me/keys/{}/confirm", added["key"]), json!({})).await;
    eventually("it works again", async || key.code("GET", &account, json!({})).await == "OK").await;
}
