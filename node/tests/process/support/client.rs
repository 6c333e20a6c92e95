//! A client that sees the API as plain JSON, and runs `ctl` with the same credential.

use std::process::{Command, Output};

use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper_util::{
    client::legacy::{self, Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use serde_json::{Value, json};

use super::{PROGRAM, found, in_time};

/// One credential at one node.
#[derive(Clone)]
pub struct Caller {
    pub url: String,
    /// Empty for none.
    pub token: String,
    headers: Vec<(&'static str, String)>,
    retries: bool,
    client: Client<HttpConnector, Full<Bytes>>,
}

impl Caller {
    pub fn new(url: String, token: Option<String>) -> Self {
        let client = Client::builder(TokioExecutor::new()).build_http();
        Self { url, token: token.unwrap_or_default(), headers: Vec::new(), retries: false, client }
    }

    /// Makes [`Self::ok`] retry until there is a verdict, for tests in which nodes fail.
    pub fn retrying(self) -> Self {
        Self { retries: true, ..self }
    }

    pub fn at(&self, url: &str) -> Self {
        Self { url: url.into(), ..self.clone() }
    }

    pub fn with_token(&self, token: &Value) -> Self {
        Self { token: token.as_str().unwrap().into(), ..self.clone() }
    }

    pub fn with_header(&self, name: &'static str, value: &str) -> Self {
        let mut caller = self.clone();
        caller.headers.push((name, value.into()));
        caller
    }

    pub async fn request(
        &self,
        method: &str,
        path: &str,
        body: &Value,
    ) -> Result<hyper::Response<Incoming>, legacy::Error> {
        let mut request = hyper::Request::builder().method(method).uri(format!("{}{path}", self.url));
        let bearer = (!self.token.is_empty()).then(|| ("authorization", format!("Bearer {}", self.token)));
        for (name, value) in self.headers.iter().chain(&bearer) {
            request = request.header(*name, value);
        }
        self.client.request(request.body(Full::from(body.to_string())).unwrap()).await
    }

    /// The status is 0 if the node did not answer. The body is `null` unless it is JSON. A stream is closed unread.
    pub async fn send(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let response = match self.request(method, path, body).await {
            Ok(response) => response,
            Err(error) => return (0, error.to_string().into()),
        };
        let status = response.status().as_u16();
        if response.headers().get("content-type").is_none_or(|media| media != "application/json") {
            return (status, Value::Null);
        }
        match in_time(path, response.collect()).await {
            Ok(body) => (status, serde_json::from_slice(&body.to_bytes()).unwrap()),
            Err(error) => (0, error.to_string().into()),
        }
    }

    /// As [`Self::send`], but a [retrying](Self::retrying) caller goes on until there is a verdict.
    pub async fn verdict(&self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let is_final = |status| !self.retries || ((200..500).contains(&status) && status != 429);
        found(path, async || Some(self.send(method, path, body).await).filter(|(status, _)| is_final(*status))).await
    }

    /// The body of a call that must succeed.
    pub async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let (status, answer) = self.verdict(method, path, &body).await;
        assert!((200..300).contains(&status), "{method} {path}: {status} {answer}");
        answer
    }

    pub async fn get(&self, path: &str) -> Value {
        self.ok("GET", path, json!({})).await
    }

    pub async fn post(&self, path: &str, body: Value) -> Value {
        self.ok("POST", path, body).await
    }

    /// The error's code, or `OK`.
    pub async fn code(&self, method: &str, path: &str, body: Value) -> String {
        let (status, answer) = self.send(method, path, &body).await;
        assert_ne!(status, 0, "{method} {path}: {answer}");
        answer["error"]["code"].as_str().unwrap_or("OK").into()
    }

    pub fn ctl(&self, args: &[&str]) -> Output {
        let mut command = Command::new(PROGRAM);
        command.arg("ctl").args(args).env("STAKEHOLD_URL", &self.url).env("STAKEHOLD_TOKEN", &self.token);
        command.output().unwrap()
    }

    /// The output of a `ctl` command that must succeed.
    pub fn ctl_text(&self, args: &[&str]) -> String {
        let output = self.ctl(args);
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn ctl_json(&self, args: &[&str]) -> Value {
        serde_json::from_str(&self.ctl_text(&[args, &["--json"]].concat())).unwrap()
    }
}
