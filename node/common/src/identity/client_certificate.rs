//! Accounts' client certificates. The cluster pins each by its hash, so they need no CA and can never pass for a node.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyPair};
use rustls_pki_types::{CertificateDer, pem::PemObject as _};

use super::pki::Issued;

/// A self-signed certificate with a new P-256 key.
pub fn generate(subject: &str) -> Result<Issued, rcgen::Error> {
    let (key, mut params) = (KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?, CertificateParams::default());
    params.distinguished_name.push(DnType::CommonName, subject);
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    Ok(Issued { cert_pem: params.self_signed(&key)?.pem(), key_pem: key.serialize_pem() })
}

/// The first certificate in PEM text, or one in DER. The error completes a sentence about the input.
pub fn parse(bytes: &[u8]) -> Result<CertificateDer<'static>, &'static str> {
    let text = crate::sys::text::decode(bytes);
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let der = CertificateDer::from_pem_slice(lines.join("\n").as_bytes()).unwrap_or_else(|_| bytes.to_vec().into());
    match webpki::EndEntityCert::try_from(&der) {
        Ok(_) => Ok(der),
        Err(webpki::Error::UnsupportedCertVersion) => {
            Err("is an X.509 certificate of version 1, and version 3 is needed")
        }
        Err(_) => Err("holds no valid certificate in DER, or in PEM as UTF-8 text"),
    }
}

pub fn to_pem(der: &[u8]) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", BASE64_STANDARD.encode(der))
}
