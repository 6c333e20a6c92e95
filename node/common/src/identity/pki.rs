//! The cluster's certificate authority and node certificates.
//!
//! A cluster trusts only its own CA. A node's certificate carries the DNS name `n<id>.<cluster id>.stakehold`, which
//! proves membership to its peers, and the host names and addresses that clients use. This module does no I/O.

use std::{net::IpAddr, sync::Arc, time::Duration};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PublicKeyData, SignatureAlgorithm,
};
use rustls::{
    CertificateError, RootCertStore,
    client::{WebPkiServerVerifier, danger::ServerCertVerifier},
    crypto::CryptoProvider,
    sign::CertifiedKey,
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject};
use stakehold_raft::NodeId;
use x509_parser::{extensions::GeneralName, parse_x509_certificate};

use crate::identity::ClusterId;

/// Certificate lifetime. `init --renew` issues new certificates.
const VALID_YEARS: i32 = 10;
/// A node warns this many days before expiry.
const EXPIRY_WARNING_DAYS: u64 = 90;
const DAY_MS: u64 = 86_400_000;
/// Names included in every node certificate, so that local use needs no configuration.
const LOCAL_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// An unusable key, certificate or host name.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    #[error("{0:?} is not a host name or an IP address that a certificate can carry.")]
    HostName(String),
    #[error("{what} holds no {kind} in PEM form; `stakehold init` writes one.")]
    Pem { what: &'static str, kind: &'static str },
    #[error("The node's certificate was not issued by this cluster's CA for {expected} ({reason}).")]
    NotOurs { expected: String, reason: String },
    #[error("The certificate for {expected} has ended; `stakehold init --renew` makes new ones.")]
    Ended { expected: String },
    #[error("The node's key does not belong to its certificate; copy both from where `stakehold init` wrote them.")]
    Pair,
    #[error("Making a certificate failed: {0}.")]
    Issue(String),
    #[error("{0:?} cannot be a host name, because names that end in .stakehold identify nodes.")]
    Reserved(String),
}

/// The DNS name that identifies a node in its certificate.
pub fn node_name(node: NodeId, cluster: ClusterId) -> String {
    format!("{node}.{cluster}.stakehold")
}

/// The program's crypto provider: ring, which needs only a C compiler to build. AES-128 is preferred for speed, since
/// the mesh encrypts many short messages.
pub fn provider() -> Arc<CryptoProvider> {
    #[expect(deprecated, reason = "ring has no post-quantum key exchange, a limit that the manual states")]
    let mut provider = rustls::crypto::ring::default_provider();
    provider.cipher_suites.sort_by_key(|s| s.suite() != rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}

/// A certificate authority that can issue certificates.
pub struct Authority {
    issuer: Issuer<'static, KeyPair>,
    cluster: ClusterId,
    /// The CA certificate, trusted by nodes and clients.
    pub cert_pem: String,
    /// The CA's private key, which can certify new nodes. A running node needs it only to admit them.
    pub key_pem: String,
}

impl std::fmt::Debug for Authority {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authority").field("cluster", &self.cluster).finish_non_exhaustive()
    }
}

/// A node's certificate and key.
#[derive(Clone)]
pub struct Issued {
    pub cert_pem: String,
    pub key_pem: String,
}

impl std::fmt::Debug for Issued {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Issued").field("cert_pem", &self.cert_pem).finish_non_exhaustive()
    }
}

fn validity(params: &mut CertificateParams, now_ms: u64) {
    // Backdated by a day to allow for clock skew. Leap days are ignored.
    let start = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(now_ms.saturating_sub(DAY_MS));
    params.not_before = start;
    params.not_after = start + Duration::from_hours(24 * 365 * VALID_YEARS as u64);
}

fn named(name: String) -> DistinguishedName {
    let mut dn = DistinguishedName::new();
    dn.push(DnType::OrganizationName, "Stakehold");
    dn.push(DnType::CommonName, name);
    dn
}

impl Authority {
    /// Creates the CA of a new cluster. `now_ms` is the wall clock.
    ///
    /// # Errors
    /// If the system's random number generator fails.
    pub fn create(cluster: ClusterId, now_ms: u64) -> Result<Self, PkiError> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|e| PkiError::Issue(e.to_string()))?;
        Self::with_key(cluster, key, now_ms)
    }

    /// Reissues the CA certificate for an existing key. The trust anchor is the name and key, so the old and new CA
    /// certificates both validate all node certificates.
    ///
    /// # Errors
    /// When the text holds no key.
    pub fn renew(cluster: ClusterId, key_pem: &str, now_ms: u64) -> Result<Self, PkiError> {
        let no_key = PkiError::Pem { what: "The CA's key file", kind: "private key" };
        Self::with_key(cluster, KeyPair::from_pem(key_pem).map_err(|_| no_key)?, now_ms)
    }

    fn with_key(cluster: ClusterId, key: KeyPair, now_ms: u64) -> Result<Self, PkiError> {
        let mut params = CertificateParams::default();
        // The default serial derives from the key, and some browsers reject two certificates with the same issuer and
        // serial.
        params.serial_number = Some(now_ms.into());
        params.distinguished_name = named(format!("{cluster} CA"));
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        validity(&mut params, now_ms);
        let cert_pem = params.self_signed(&key).map_err(|e| PkiError::Issue(e.to_string()))?.pem();
        let key_pem = key.serialize_pem();
        Ok(Self { issuer: Issuer::new(params, key), cluster, cert_pem, key_pem })
    }

    /// A certificate for a node, for mutual TLS between nodes and for serving clients under
    /// `hosts` (DNS names or addresses) and the local names.
    ///
    /// # Errors
    /// When a host is neither a DNS name nor an address, or could identify another node.
    pub fn issue(&self, node: NodeId, hosts: &[String], now_ms: u64) -> Result<Issued, PkiError> {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|e| PkiError::Issue(e.to_string()))?;
        Ok(Issued { cert_pem: self.sign(node, &key, hosts, now_ms)?, key_pem: key.serialize_pem() })
    }

    /// As [`issue`](Self::issue), for a P-256 key that the node made itself. Returns the certificate in PEM.
    pub fn certify(&self, node: NodeId, point: &[u8], hosts: &[String], now_ms: u64) -> Result<String, PkiError> {
        match point {
            [4, coordinates @ ..] if coordinates.len() == 64 => self.sign(node, &P256(point), hosts, now_ms),
            _ => Err(PkiError::Issue("the public key is not an uncompressed P-256 point".into())),
        }
    }

    fn sign(&self, node: NodeId, key: &impl PublicKeyData, hosts: &[String], now_ms: u64) -> Result<String, PkiError> {
        let mut names = vec![node_name(node, self.cluster)];
        names.extend(LOCAL_NAMES.map(String::from));
        for host in hosts {
            if host.parse::<IpAddr>().is_err() && ServerName::try_from(host.as_str()).is_err() {
                return Err(PkiError::HostName(host.clone()));
            }
            if host.trim_end_matches('.').to_ascii_lowercase().ends_with(".stakehold") && *host != names[0] {
                return Err(PkiError::Reserved(host.clone()));
            }
            if !names.contains(host) {
                names.push(host.clone());
            }
        }
        let issue = |e: rcgen::Error| PkiError::Issue(e.to_string());
        let mut params = CertificateParams::new(names).map_err(issue)?;
        params.distinguished_name = named(format!("{node} of {}", self.cluster));
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        validity(&mut params, now_ms);
        Ok(params.signed_by(key, &self.issuer).map_err(issue)?.pem())
    }

    /// Issues a new key and certificate for the same hosts as `cert_pem`.
    ///
    /// # Errors
    /// When the text holds no certificate, or another node's.
    pub fn reissue(&self, node: NodeId, cert_pem: &str, now_ms: u64) -> Result<Issued, PkiError> {
        let missing = PkiError::Pem { what: "The node's certificate file", kind: "certificate" };
        let old = CertificateDer::from_pem_slice(cert_pem.as_bytes()).map_err(|_| missing)?;
        if !certifies(&old, node, self.cluster) {
            let expected = node_name(node, self.cluster);
            return Err(PkiError::NotOurs { expected, reason: "it bears another name".into() });
        }
        self.issue(node, &hosts(&old), now_ms)
    }
}

struct P256<'a>(&'a [u8]);

impl PublicKeyData for P256<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.0
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        &rcgen::PKCS_ECDSA_P256_SHA256
    }
}

/// A node's TLS identity and trust roots.
pub struct Credentials {
    /// The cluster's CA.
    pub roots: Arc<RootCertStore>,
    /// The node's certificate, then intermediates, if any.
    pub chain: Vec<CertificateDer<'static>>,
    pub key: PrivateKeyDer<'static>,
    /// The earliest expiry in the chain and roots, in milliseconds since the Unix epoch.
    pub ends_ms: u64,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").field("chain", &self.chain.len()).finish_non_exhaustive()
    }
}

impl Clone for Credentials {
    fn clone(&self) -> Self {
        Self { roots: self.roots.clone(), chain: self.chain.clone(), key: self.key.clone_key(), ends_ms: self.ends_ms }
    }
}

/// Parses CA certificates into a trust store.
///
/// # Errors
/// If the text has no certificate or an invalid one.
pub(crate) fn roots_from_pem(ca_pem: &[u8]) -> Result<RootCertStore, PkiError> {
    let missing = || PkiError::Pem { what: "The CA file", kind: "certificate" };
    let certs: Vec<CertificateDer<'static>> = sections(ca_pem).ok_or_else(missing)?;
    let mut roots = RootCertStore::empty();
    for cert in certs {
        roots.add(cert).map_err(|_| missing())?;
    }
    Ok(roots)
}

/// All PEM sections of type `T`. `None` if there are none or the text is malformed.
fn sections<T: PemObject>(pem: &[u8]) -> Option<Vec<T>> {
    let found: Vec<T> = T::pem_slice_iter(pem).collect::<Result<_, _>>().ok()?;
    (!found.is_empty()).then_some(found)
}

/// A certificate's expiry, in milliseconds since the Unix epoch.
fn expiry_ms(cert: &CertificateDer<'_>) -> Option<u64> {
    let (_, cert) = parse_x509_certificate(cert).ok()?;
    let seconds = u64::try_from(cert.validity().not_after.timestamp()).ok()?;
    Some(seconds.saturating_mul(1_000))
}

/// Whole days until `ends_ms`, or `None` if it is too early to warn.
pub fn days_left(ends_ms: u64, now_ms: u64) -> Option<u64> {
    let days = ends_ms.saturating_sub(now_ms) / DAY_MS;
    (days < EXPIRY_WARNING_DAYS).then_some(days)
}

/// The names and addresses that a certificate is valid for.
fn hosts(cert: &CertificateDer<'_>) -> Vec<String> {
    // webpki omits malformed DNS names, which could not be reissued, but it cannot list addresses.
    let Ok(parsed) = webpki::EndEntityCert::try_from(cert) else { return Vec::new() };
    parsed.valid_dns_names().map(String::from).chain(ip_addresses(cert).iter().map(IpAddr::to_string)).collect()
}

/// The IP addresses among a certificate's subject alternative names.
fn ip_addresses(cert: &CertificateDer<'_>) -> Vec<IpAddr> {
    let Ok((_, cert)) = parse_x509_certificate(cert) else { return Vec::new() };
    let Ok(Some(names)) = cert.subject_alternative_name() else { return Vec::new() };
    let address = |name: &GeneralName<'_>| match *name {
        GeneralName::IPAddress(&[a, b, c, d]) => Some(IpAddr::from([a, b, c, d])),
        GeneralName::IPAddress(octets) => <[u8; 16]>::try_from(octets).ok().map(IpAddr::from),
        _ => None,
    };
    names.value.general_names.iter().filter_map(address).collect()
}

impl Credentials {
    /// Parses the CA, certificate and key files.
    ///
    /// # Errors
    /// If a certificate or key is missing, or no key matches the certificate.
    pub fn from_pem(ca_pem: &[u8], cert_pem: &[u8], key_pem: &[u8]) -> Result<Self, PkiError> {
        let roots = Arc::new(roots_from_pem(ca_pem)?);
        let chain: Vec<CertificateDer<'static>> =
            sections(cert_pem).ok_or(PkiError::Pem { what: "The node's certificate file", kind: "certificate" })?;
        let keys: Vec<PrivateKeyDer<'static>> =
            sections(key_pem).ok_or(PkiError::Pem { what: "The node's key file", kind: "private key" })?;
        // During renewal the key file holds both the old and the new key.
        let belongs =
            |key: &PrivateKeyDer<'static>| CertifiedKey::from_der(chain.clone(), key.clone_key(), &provider()).is_ok();
        let key = keys.into_iter().find(belongs).ok_or(PkiError::Pair)?;
        let trusted: Vec<CertificateDer<'static>> = sections(ca_pem).unwrap_or_default();
        let ends_ms = chain.iter().chain(&trusted).filter_map(expiry_ms).min().unwrap_or(u64::MAX);
        Ok(Self { roots, chain, key, ends_ms })
    }

    /// Checks that peers will accept this certificate for `node`, so that a mix-up fails at start-up.
    ///
    /// # Errors
    /// When it was issued by another CA, for another node or cluster, or is not valid now.
    pub fn check(&self, node: NodeId, cluster: ClusterId, now_ms: u64) -> Result<(), PkiError> {
        let expected = node_name(node, cluster);
        let not_ours = |reason: String| PkiError::NotOurs { expected: expected.clone(), reason };
        let verifier = WebPkiServerVerifier::builder_with_provider(self.roots.clone(), provider())
            .build()
            .map_err(|e| not_ours(e.to_string()))?;
        let name = ServerName::try_from(expected.clone()).map_err(|e| not_ours(e.to_string()))?;
        let now = UnixTime::since_unix_epoch(Duration::from_millis(now_ms));
        match verifier.verify_server_cert(&self.chain[0], &self.chain[1..], &name, &[], now) {
            Ok(_) => Ok(()),
            Err(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext { .. })) => {
                Err(PkiError::Ended { expected })
            }
            Err(e) => Err(not_ours(e.to_string())),
        }
    }
}

/// The cluster that a CA's certificate names.
pub fn cluster_of(ca: &CertificateDer<'_>) -> Option<ClusterId> {
    let (_, ca) = parse_x509_certificate(ca).ok()?;
    ca.subject().iter_common_name().next()?.as_str().ok()?.strip_suffix(" CA")?.parse().ok()
}

/// The node that a certificate identifies. It must already be verified against the cluster's CA.
pub fn certified_node(cert: &CertificateDer<'_>, cluster: ClusterId) -> Option<NodeId> {
    let number = |name: &String| name.strip_prefix('n')?.split('.').next()?.parse().ok().map(NodeId);
    hosts(cert).iter().filter_map(number).find(|node| certifies(cert, *node, cluster))
}

/// Whether a certificate (already verified against the cluster's CA) is the given node's.
pub(crate) fn certifies(cert: &CertificateDer<'_>, node: NodeId, cluster: ClusterId) -> bool {
    let Ok(name) = ServerName::try_from(node_name(node, cluster)) else { return false };
    webpki::EndEntityCert::try_from(cert).is_ok_and(|c| c.verify_is_valid_for_subject_name(&name).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_790_000_000_000;

    fn credentials(ca: &Authority, trust: &Authority, node: u16) -> Credentials {
        let issued = ca.issue(NodeId(node), &["bets.example.org".into()], NOW).unwrap();
        Credentials::from_pem(trust.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes()).unwrap()
    }

    #[test]
    fn a_certificate_identifies_one_node_of_one_cluster() {
        let (one, two) = (ClusterId(1), ClusterId(2));
        let ca = Authority::create(one, NOW).unwrap();
        let other = Authority::create(two, NOW).unwrap();
        let ours = credentials(&ca, &ca, 1);
        ours.check(NodeId(1), one, NOW).unwrap();
        let cases = [
            (ours.clone(), NodeId(2), one, NOW),
            (ours.clone(), NodeId(1), two, NOW),
            (ours.clone(), NodeId(1), one, NOW - 3 * 86_400_000),
            (ours.clone(), NodeId(1), one, NOW + 11 * 365 * 86_400_000),
            (credentials(&other, &ca, 1), NodeId(1), one, NOW),
        ];
        for (i, (cert, node, cluster, now)) in cases.into_iter().enumerate() {
            let error = cert.check(node, cluster, now).unwrap_err().to_string();
            assert!(error.contains(&node_name(node, cluster)), "case {i}: {error}");
        }
        assert!(certifies(&ours.chain[0], NodeId(1), one));
        assert!(!certifies(&ours.chain[0], NodeId(11), one));
        assert!(!certifies(&ours.chain[0], NodeId(1), two));
    }

    #[test]
    fn clients_may_use_local_and_configured_names() {
        let ca = Authority::create(ClusterId(1), NOW).unwrap();
        let cert = credentials(&ca, &ca, 1).chain.remove(0);
        let cert = webpki::EndEntityCert::try_from(&cert).unwrap();
        for name in ["localhost", "127.0.0.1", "::1", "bets.example.org"] {
            cert.verify_is_valid_for_subject_name(&ServerName::try_from(name).unwrap()).expect(name);
        }
        assert!(cert.verify_is_valid_for_subject_name(&ServerName::try_from("example.org").unwrap()).is_err());
    }

    #[test]
    fn the_earliest_expiry_is_reported_90_days_ahead() {
        let (cluster, year) = (ClusterId(1), 365 * DAY_MS);
        let ca = Authority::create(cluster, NOW).unwrap();
        let ends_ms = credentials(&ca, &ca, 1).ends_ms;
        assert_eq!(ends_ms, NOW - DAY_MS + 10 * year);
        let cases =
            [(0, None), (ends_ms - 90 * DAY_MS, None), (ends_ms - 90 * DAY_MS + 1, Some(89)), (ends_ms, Some(0))];
        for (now, days) in cases {
            assert_eq!(days_left(ends_ms, now), days, "{now}");
        }
        let ended = credentials(&ca, &ca, 1).check(NodeId(1), cluster, ends_ms + 1_000).unwrap_err().to_string();
        assert!(ended.ends_with("has ended; `stakehold init --renew` makes new ones."), "{ended}");
        let later = Authority::renew(cluster, &ca.key_pem, NOW + year).unwrap();
        let issued = later.issue(NodeId(1), &[], NOW + year).unwrap();
        let ends = |trust: &Authority| {
            let (ca, cert, key) = (trust.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes());
            Credentials::from_pem(ca, cert, key).unwrap().ends_ms
        };
        assert_eq!((ends(&ca), ends(&later)), (ends_ms, ends_ms + year), "the CA's end counts too");
    }

    #[test]
    fn a_reissued_certificate_keeps_its_hosts() {
        let ca = Authority::create(ClusterId(1), NOW).unwrap();
        let given = ["bets.example.org", "203.0.113.7", "2001:db8::1:0:0:7"].map(String::from);
        let old = ca.issue(NodeId(1), &given, NOW).unwrap();
        let new = ca.reissue(NodeId(1), &old.cert_pem, NOW).unwrap();
        assert_ne!(new.key_pem, old.key_pem);
        let mut expected = vec![node_name(NodeId(1), ClusterId(1))];
        expected.extend(LOCAL_NAMES.map(String::from).into_iter().chain(given));
        expected.sort();
        for issued in [old, new] {
            let mut found = hosts(&CertificateDer::from_pem_slice(issued.cert_pem.as_bytes()).unwrap());
            found.sort();
            assert_eq!(found, expected);
            let error = ca.reissue(NodeId(2), &issued.cert_pem, NOW).unwrap_err().to_string();
            assert!(error.contains("for n2.") && error.contains("another name"), "{error}");
        }
    }

    #[test]
    fn the_key_that_matches_the_certificate_is_chosen() {
        let ca = Authority::create(ClusterId(1), NOW).unwrap();
        let [old, new] = [(); 2].map(|()| ca.issue(NodeId(1), &[], NOW).unwrap());
        let read = |issued: &Issued, keys: &str| {
            Credentials::from_pem(ca.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), keys.as_bytes())
        };
        let both = format!("{}\n{}", old.key_pem, new.key_pem);
        for issued in [&old, &new] {
            let alone = read(issued, &issued.key_pem).unwrap();
            assert_eq!(read(issued, &both).unwrap().key, alone.key);
        }
        let error = read(&old, &new.key_pem).unwrap_err().to_string();
        assert!(error.starts_with("The node's key does not belong to its certificate"), "{error}");
    }

    #[test]
    fn invalid_hosts_and_pem_files_are_reported() {
        let ca = Authority::create(ClusterId(1), NOW).unwrap();
        let error = ca.issue(NodeId(1), &["no spaces".into()], NOW).unwrap_err();
        assert_eq!(
            error.to_string(),
            "\"no spaces\" is not a host name or an IP address that a certificate can carry."
        );
        let issued = ca.issue(NodeId(1), &[], NOW).unwrap();
        let (ca, cert, key) = (ca.cert_pem.as_bytes(), issued.cert_pem.as_bytes(), issued.key_pem.as_bytes());
        for (ca, cert, key, says) in [
            (b"" as &[u8], cert, key, "The CA file holds no certificate"),
            (ca, key, key, "The node's certificate file holds no certificate"),
            (ca, cert, cert, "The node's key file holds no private key"),
        ] {
            let error = Credentials::from_pem(ca, cert, key).unwrap_err().to_string();
            assert!(error.starts_with(says), "{error}");
        }
    }
}
