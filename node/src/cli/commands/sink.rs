//! `stakehold sink`: copies the event stream to another system.

use std::{
    env,
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use clap::{Args, Subcommand, ValueEnum};
use rskafka::client::{Credentials, SaslConfig};
use tracing::level_filters::LevelFilter;

use crate::{
    client::{Target, target::data_dir, tls},
    config::{Log, LogFormat, is_host_port},
    server::logging,
    sys::{cleartext, signals, text},
    tools::kafka::{self, Destination, SinkError},
};

const PASSWORD_VARIABLE: &str = "STAKEHOLD_KAFKA_PASSWORD";
/// The CA bundles of Debian, Red Hat, SUSE, and Alpine or macOS.
const SYSTEM_BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];
const FILE_BYTES_MAX: u64 = 4 << 20;

#[derive(Debug, Subcommand)]
pub enum SinkCommand {
    Kafka(KafkaArgs),
}

/// Copy all events to a Kafka topic, one partition per cell.
#[derive(Debug, Args)]
#[command(after_help = "\
The sink needs the operator's token. It resumes from the topic's last records and delivers at least once: consumers \
drop repeats by cluster, cell and sequence.

Example:
  stakehold sink kafka --brokers kafka.example.org:9093 --topic stakehold.events --tls")]
pub struct KafkaArgs {
    /// Bootstrap brokers, separated by commas.
    #[arg(long, required = true, value_name = "HOST:PORT", value_delimiter = ',', value_parser = broker)]
    brokers: Vec<String>,
    /// The topic; created if it is missing and the brokers allow it.
    #[arg(long, default_value = "stakehold.events", value_parser = topic)]
    topic: String,
    /// Connect to the brokers with TLS, trusting SSL_CERT_FILE or the system's CA bundle.
    #[arg(long)]
    tls: bool,
    /// Connect to the brokers with TLS, trusting only the CAs in this PEM file.
    #[arg(long, value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    /// Authenticate to the brokers with this SASL mechanism.
    #[arg(long, value_enum, value_name = "MECHANISM", ignore_case = true, requires = "username")]
    sasl: Option<Mechanism>,
    /// The SASL user.
    #[arg(long, value_name = "NAME", requires = "sasl")]
    username: Option<String>,
    /// File with the SASL password. Without it, the password comes from STAKEHOLD_KAFKA_PASSWORD.
    #[arg(long, value_name = "FILE", requires = "sasl")]
    password_file: Option<PathBuf>,
    /// URL of a node; repeat it for failover. Defaults to STAKEHOLD_URL, then to the local `dev` cluster.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    target: Vec<String>,
    /// Data directory of a `dev` cluster. Defaults to STAKEHOLD_DATA, then to ./stakehold-data.
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Log level: off, error, warn, info or debug.
    #[arg(long, value_name = "LEVEL", default_value = "info")]
    log_level: LevelFilter,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Mechanism {
    Plain,
    #[value(name = "scram-sha-256")]
    ScramSha256,
    #[value(name = "scram-sha-512")]
    ScramSha512,
}

/// Runs until a signal.
///
/// # Errors
/// If start-up fails, or on an error that a retry cannot cure.
pub async fn run(SinkCommand::Kafka(args): &SinkCommand) -> Result<(), String> {
    // rskafka logs every connection attempt; the sink reports the failures itself.
    let level = format!("rskafka=off,stakehold={}", args.log_level);
    logging::start(&Log { format: LogFormat::Text, level }).map_err(|error| error.to_string())?;
    let (tls, sasl) = (tls_config(args)?, sasl_config(args, env::var(PASSWORD_VARIABLE).ok())?);
    for broker in args.brokers.iter().filter(|_| tls.is_none()) {
        cleartext::require_private(&format!("kafka://{broker}"), "every bet and payment")?;
    }
    let destination = Destination { brokers: args.brokers.clone(), topic: args.topic.clone(), tls, sasl };
    let urls = args.target.iter().map(|url| Some(url.as_str())).chain(args.target.is_empty().then_some(None));
    let targets = urls.map(|url| Target::discover(url, args.data.as_deref()));
    let targets: Vec<Target> = targets.collect::<Result<_, _>>().map_err(|error| error.to_string())?;
    let leave = signals::leave().map_err(|error| format!("Signals cannot be handled: {error}."))?;
    let error = tokio::select! {
        Err(error) = kafka::run(&targets, &destination) => error,
        () = leave.asked() => return Ok(()),
    };
    Err(match error {
        SinkError::Cluster(error) => targets[0].explain(error, &args.data.clone().unwrap_or_else(data_dir)).to_string(),
        SinkError::Unavailable(_) => format!("{error} Check --brokers, --tls and --sasl."),
        SinkError::Permanent(message) => message,
    })
}

fn broker(text: &str) -> Result<String, String> {
    let text = text.trim().trim_end_matches('/');
    if text.contains('/') || !is_host_port(text) {
        return Err("write a broker as host:port, without a scheme".into());
    }
    Ok(text.into())
}

/// Kafka's rule for topic names.
fn topic(text: &str) -> Result<String, String> {
    let text = text.trim();
    let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    if matches!(text, "" | "." | "..") || text.len() > 249 || !text.chars().all(is_legal) {
        return Err("a topic has 1 to 249 ASCII letters, digits, dots, underscores and hyphens".into());
    }
    Ok(text.into())
}

fn tls_config(args: &KafkaArgs) -> Result<Option<Arc<rustls::ClientConfig>>, String> {
    let file = match &args.tls_ca {
        Some(file) => file.clone(),
        None if args.tls => system_bundle().ok_or("This system has no CA bundle; name a CA file with --tls-ca.")?,
        None => return Ok(None),
    };
    let unusable = |_| format!("{} is not a PEM file of CA certificates.", file.display());
    Ok(Some(Arc::new(tls::config(&read(&file)?, &[]).map_err(unusable)?)))
}

fn system_bundle() -> Option<PathBuf> {
    let named = env::var_os("SSL_CERT_FILE").filter(|name| !name.is_empty()).map(PathBuf::from);
    named.or_else(|| SYSTEM_BUNDLES.into_iter().map(PathBuf::from).find(|file| file.exists()))
}

fn sasl_config(args: &KafkaArgs, from_environment: Option<String>) -> Result<Option<SaslConfig>, String> {
    let (Some(mechanism), Some(username)) = (args.sasl, &args.username) else { return Ok(None) };
    let password = args.password_file.as_deref().map(read).transpose()?.or(from_environment).unwrap_or_default();
    let password = password.trim_end_matches(['\r', '\n']);
    if password.is_empty() || password.contains(char::is_control) {
        return Err(format!("--sasl needs a password of one line, in --password-file or {PASSWORD_VARIABLE}."));
    }
    if password.trim() != password {
        tracing::warn!("the SASL password begins or ends with a space, which counts as part of it");
    }
    let credentials = Credentials::new(username.clone(), password.into());
    Ok(Some(match mechanism {
        Mechanism::Plain => SaslConfig::Plain(credentials),
        Mechanism::ScramSha256 => SaslConfig::ScramSha256(credentials),
        Mechanism::ScramSha512 => SaslConfig::ScramSha512(credentials),
    }))
}

fn read(path: &Path) -> Result<String, String> {
    let text = File::open(path).and_then(|file| io::read_to_string(text::reader(file).take(FILE_BYTES_MAX + 1)));
    let text = text.map_err(|error| format!("{} cannot be read: {error}.", path.display()))?;
    if text.len() as u64 > FILE_BYTES_MAX {
        return Err(format!("{} is larger than {} MiB.", path.display(), FILE_BYTES_MAX >> 20));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Program {
        #[command(flatten)]
        args: KafkaArgs,
    }

    fn parse(line: &str) -> Option<KafkaArgs> {
        Program::try_parse_from(format!("kafka {line}").split_whitespace()).ok().map(|program| program.args)
    }

    #[test]
    fn malformed_and_incomplete_flags_are_refused() {
        assert_eq!(parse("--brokers a:1,b:2/").unwrap().brokers, ["a:1", "b:2"]);
        for line in
            ["", "--brokers a", "--brokers SSL://a:1", "--brokers a:1 --topic a/b", "--brokers a:1 --sasl plain"]
        {
            assert!(parse(line).is_none(), "{line}");
        }
    }

    #[test]
    fn the_password_file_overrides_the_environment_and_keeps_its_spaces() {
        let mut args = parse("--brokers a:1 --sasl SCRAM-SHA-512 --username u").unwrap();
        assert!(sasl_config(&args, None).unwrap_err().contains(PASSWORD_VARIABLE));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "\u{feff}in a file \r\n").unwrap();
        for (path, expected) in [(None, "variable"), (Some(file.path().into()), "in a file ")] {
            args.password_file = path;
            let config = sasl_config(&args, Some("variable".into())).unwrap();
            assert!(matches!(config, Some(SaslConfig::ScramSha512(found)) if found.password == expected));
        }
    }
}
