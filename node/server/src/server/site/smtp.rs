//! Hands mail to the operator's mail server.

use std::time::Duration;

use futures::future::BoxFuture;
use lettre::{
    Message,
    message::{Mailbox, header::ContentType},
    transport::smtp::{
        self,
        authentication::{Credentials, DEFAULT_MECHANISMS},
        client::{AsyncSmtpConnection, TlsParameters},
        commands,
        extension::ClientId,
    },
};
use reqwest::Url;

use crate::{
    config::site::{Mail, Protection, Site},
    frontend::service::mail::{Letter, Postman, Undelivered},
    sys::text,
};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
/// The server has the whole mail by then, so giving up early would send it twice. See RFC 5321, section 4.5.3.2.6.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(600);
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Smtp {
    server: (String, u16),
    protection: Protection,
    tls: Option<TlsParameters>,
    hello: ClientId,
    credentials: Option<Credentials>,
    from: Mailbox,
}

impl Smtp {
    pub fn open(mail: &Mail, site: &Site) -> Result<Option<Self>, String> {
        let Some((host, port, protection)) = mail.server() else { return Ok(None) };
        let mut from: Mailbox = mail.from.trim().parse().map_err(|_| "`mail.from` is not an e-mail address.")?;
        from.name.get_or_insert(site.name.clone());
        let tls = (protection != Protection::None).then(|| TlsParameters::new(host.clone())).transpose();
        let tls = tls.map_err(|error| format!("`mail.url` cannot be used: {error}."))?;
        let password =
            (!mail.user.is_empty()).then(|| super::read("mail.password_file", &mail.password_file)).transpose()?;
        let credentials = password.map(|bytes| Credentials::new(mail.user.clone(), text::decode(&bytes).trim().into()));
        // Relays drop a client that greets with a local name or address.
        let url = Url::parse(&site.url).ok();
        let name = url.as_ref().and_then(Url::domain).filter(|name| name.contains('.')).unwrap_or(from.email.domain());
        let hello = ClientId::Domain(name.into());
        Ok(Some(Self { server: (host, port), protection, tls, hello, credentials, from }))
    }

    async fn connect(&self) -> Result<AsyncSmtpConnection, Undelivered> {
        let tls = |protection| self.tls.clone().filter(|_| self.protection == protection);
        let connecting =
            AsyncSmtpConnection::connect_tokio1(self.server.clone(), None, &self.hello, tls(Protection::Tls), None);
        let mut connection = answer(COMMAND_TIMEOUT, connecting).await?;
        if let Some(tls) = tls(Protection::StartTls) {
            answer(COMMAND_TIMEOUT, connection.starttls(tls, &self.hello)).await?;
        }
        if let Some(credentials) = &self.credentials {
            answer(COMMAND_TIMEOUT, connection.auth(DEFAULT_MECHANISMS, credentials)).await?;
        }
        answer(COMMAND_TIMEOUT, connection.command(commands::Mail::new(Some(self.from.email.clone()), Vec::new())))
            .await?;
        Ok(connection)
    }
}

/// A server's answer can quote the recipient, so only its code is passed on.
async fn answer<T>(timeout: Duration, step: impl Future<Output = Result<T, smtp::Error>>) -> Result<T, Undelivered> {
    let late = |_| Undelivered { why: "the server does not answer in time".into(), is_final: false };
    tokio::time::timeout(timeout, step).await.map_err(late)?.map_err(|error| Undelivered {
        why: match error.status() {
            Some(code) => format!("the server answers {code}"),
            None if error.is_response() => "the server's answer is unreadable".into(),
            None => error.to_string(),
        },
        is_final: error.is_permanent(),
    })
}

impl Postman for Smtp {
    fn deliver<'a>(&'a self, id: u128, letter: &'a Letter) -> BoxFuture<'a, Result<(), Undelivered>> {
        Box::pin(async move {
            let unfit = || Undelivered { why: "the address is unusable".into(), is_final: true };
            let to = Mailbox::new(None, letter.to.parse().map_err(|_| unfit())?);
            let message = Message::builder()
                .from(self.from.clone())
                .to(to.clone())
                .message_id(Some(format!("<{id:032x}@{}>", self.from.email.domain())))
                .subject(&letter.subject)
                .header(ContentType::TEXT_PLAIN)
                .body(letter.text.clone())
                .map_err(|_| unfit())?;
            // A wrong password or sender says nothing about this mail, which must outlast the repair.
            let mut connection = self.connect().await.map_err(|failure| Undelivered { is_final: false, ..failure })?;
            answer(COMMAND_TIMEOUT, connection.command(commands::Rcpt::new(to.email, Vec::new()))).await?;
            answer(COMMAND_TIMEOUT, connection.command(commands::Data)).await?;
            answer(CONFIRMATION_TIMEOUT, connection.message(&message.formatted())).await?;
            // The mail is delivered, whatever follows.
            let _ = answer(QUIT_TIMEOUT, connection.quit()).await;
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
        net::TcpListener,
    };

    use super::*;

    /// Returns the greeting. The server thinks for the given seconds before each answer, and before its confirmation.
    async fn send(site_url: &str, [command_s, confirmation_s]: [u64; 2]) -> Result<String, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("smtp://{}", listener.local_addr().unwrap());
        let server = tokio::spawn(async move {
            let (input, mut output) = listener.accept().await.unwrap().0.into_split();
            let (mut lines, mut hello, mut is_data) = (BufReader::new(input).lines(), String::new(), false);
            output.write_all(b"220 ready\r\n").await.unwrap();
            while let Some(line) = lines.next_line().await.unwrap().filter(|line| line != "QUIT") {
                hello += line.strip_prefix("EHLO ").unwrap_or_default();
                if !is_data || line == "." {
                    tokio::time::sleep(Duration::from_secs(if is_data { confirmation_s } else { command_s })).await;
                    is_data = line == "DATA";
                    output.write_all(if is_data { b"354 go\r\n" } else { b"250 ok\r\n" }).await.unwrap();
                }
            }
            hello
        });
        let (mail, mut site) = (Mail { url, from: "desk@mail.example".into(), ..Mail::default() }, Site::default());
        site.url = site_url.into();
        let letter = Letter { to: "ada@a.example".into(), subject: "s".into(), text: "t".into() };
        Smtp::open(&mail, &site).unwrap().unwrap().deliver(1, &letter).await.map_err(|failure| failure.why)?;
        Ok(server.await.unwrap())
    }

    #[tokio::test]
    async fn the_greeting_is_a_public_name() {
        for (url, hello) in [
            ("https://bets.example", "bets.example"),
            ("http://127.0.0.1:1", "mail.example"),
            ("http://localhost", "mail.example"),
        ] {
            assert_eq!(send(url, [0, 0]).await, Ok(hello.into()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_command_has_its_own_time() {
        // The paused clock jumps to the next timer while a socket is waited for, so one must always be near.
        tokio::spawn(async {
            loop {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        for (seconds, is_sent) in [([40, 500], true), ([61, 0], false), ([0, 601], false)] {
            assert_eq!(send("", seconds).await.is_ok(), is_sent, "{seconds:?}");
        }
    }
}
