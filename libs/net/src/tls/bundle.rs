//! Extracts the certificates from a file as a CA hands it out, for `pem_file::chain`.
//!
//! The content decides the format. Names and labels do not: AD CS labels PKCS#7 as `CERTIFICATE`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::pem_problem::PemProblem;
use rustls_pki_types::CertificateDer;
use x509_parser::asn1_rs::{Any, Class, FromBer, Tag};
use x509_parser::oid_registry::OID_PKCS7_ID_SIGNED_DATA;
use zeroize::Zeroizing;

/// Each message follows the file's name. None quotes the file, which may have a key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum BundleError {
    #[error("has no certificate in PEM, DER or PKCS#7 format: name the file that your CA issued")]
    Empty,
    #[error("is damaged or incomplete: export it again")]
    Damaged,
    #[error("is a private key: name the file of the certificates")]
    Private,
    #[error("{0}")]
    Format(PemProblem),
}

type Certificates = Vec<CertificateDer<'static>>;

/// Reads certificates and PKCS#7, each as PEM, bare Base64 or binary.
pub(super) fn certificates(bytes: &[u8]) -> Result<Certificates, BundleError> {
    let found = if is_binary(bytes) {
        from_binary(bytes)?
    } else {
        let text = Zeroizing::new(sys::text::without_byte_order_marks(bytes));
        from_text(&String::from_utf8_lossy(&text))?
    };

    if found.is_empty() {
        return Err(BundleError::Empty);
    }
    Ok(found)
}

/// Whether it begins with a SEQUENCE of a long or indefinite length, as no text does.
fn is_binary(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x80..=0x84, ..])
}

fn from_text(text: &str) -> Result<Certificates, BundleError> {
    if let Some(bytes) = decode(text).filter(|bytes| is_binary(bytes)) {
        return from_binary(&bytes);
    }

    if text.matches(BEGIN).count() != text.matches(END).count() {
        return Err(BundleError::Damaged);
    }

    let mut found = Vec::new();
    for block in text.split(BEGIN).skip(1) {
        let (label, rest) = block.split_once("-----").ok_or(BundleError::Damaged)?;
        let (body, _) = rest.split_once(END).ok_or(BundleError::Damaged)?;
        if !LABELS.contains(&label.trim()) {
            continue;
        }

        let bytes = decode(body).ok_or(BundleError::Damaged)?;
        match elements(&bytes).as_deref() {
            // OpenSSL appends its settings to a trusted certificate.
            Ok([first, ..]) => found.extend(unpack(first)?),
            // Whoever checks the certificates reports which one is malformed.
            Ok([]) | Err(_) => found.push(bytes.clone().into()),
        }
    }
    Ok(found)
}

fn decode(base64: &str) -> Option<Vec<u8>> {
    let joined: String = base64.split_whitespace().collect();
    STANDARD.decode(joined).ok()
}

fn from_binary(bytes: &[u8]) -> Result<Certificates, BundleError> {
    let mut found = Vec::new();
    for element in elements(bytes)? {
        found.extend(unpack(&element)?);
    }
    Ok(found)
}

/// The certificates of PKCS#7, or the element itself if it begins as a certificate does.
fn unpack(element: &Element<'_>) -> Result<Certificates, BundleError> {
    if PemProblem::of_der(element.raw) == Some(PemProblem::Pkcs12) {
        return Err(BundleError::Format(PemProblem::Pkcs12));
    }

    match elements(element.value.data)?.as_slice() {
        [first, ..] if first.value.tag() == Tag::Sequence => Ok(vec![element.raw.to_vec().into()]),
        [version, ..] if version.value.tag() == Tag::Integer => Err(BundleError::Private),
        [kind, content] if kind.value.data == OID_PKCS7_ID_SIGNED_DATA.as_bytes() => {
            from_signed_data(content.value.data)
        }
        _ => Err(BundleError::Damaged),
    }
}

/// The field `certificates` of RFC 5652, section 5.1.
fn from_signed_data(bytes: &[u8]) -> Result<Certificates, BundleError> {
    let (_, signed_data) = Any::from_ber(bytes).map_err(|_| BundleError::Damaged)?;
    let mut fields = elements(signed_data.data)?.into_iter().map(|it| it.value);
    let set = fields.find(|it| it.class() == Class::ContextSpecific && it.tag() == Tag(0));

    let all = elements(set.ok_or(BundleError::Empty)?.data)?;
    Ok(all.iter().map(|it| it.raw.to_vec().into()).collect())
}

struct Element<'a> {
    /// With its tag and length.
    raw: &'a [u8],
    value: Any<'a>,
}

/// Splits BER, since PKCS#7 may have indefinite lengths. A line break may follow.
fn elements(mut bytes: &[u8]) -> Result<Vec<Element<'_>>, BundleError> {
    let mut all = Vec::new();
    while !bytes.trim_ascii_start().is_empty() {
        let (rest, value) = Any::from_ber(bytes).map_err(|_| BundleError::Damaged)?;
        let (raw, _) = bytes.split_at(bytes.len() - rest.len());
        all.push(Element { raw, value });
        bytes = rest;
    }
    Ok(all)
}

const BEGIN: &str = "-----BEGIN";
const END: &str = "-----END";
const LABELS: [&str; 7] = [
    "CERTIFICATE",
    "CERTIFICATE CHAIN",
    "X509 CERTIFICATE",
    "TRUSTED CERTIFICATE",
    "PKCS7",
    "PKCS #7 SIGNED DATA",
    "CMS",
];

#[cfg(test)]
mod tests {
    use super::*;

    fn certificate() -> CertificateDer<'static> {
        let made = rcgen::generate_simple_self_signed(["ca.test".to_owned()]);
        made.unwrap().cert.into()
    }

    fn definite(tag: u8, content: &[u8]) -> Vec<u8> {
        let length = u16::try_from(content.len()).unwrap().to_be_bytes();
        [&[tag, 0x82][..], &length, content].concat()
    }

    fn indefinite(tag: u8, content: &[u8]) -> Vec<u8> {
        [&[tag, 0x80][..], content, &[0, 0]].concat()
    }

    fn pkcs7(certificates: &[u8], wrap: fn(u8, &[u8]) -> Vec<u8>) -> Vec<u8> {
        let kind = |last: u8| vec![6, 9, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 7, last];
        let fields = [
            vec![2, 1, 1, 0x31, 0],
            wrap(0x30, &kind(1)),
            wrap(0xa0, certificates),
            vec![0x31, 0],
        ];
        let content = wrap(0xa0, &wrap(0x30, &fields.concat()));
        wrap(0x30, &[kind(2), content].concat())
    }

    fn pem(label: &str, bytes: &[u8]) -> String {
        let body = STANDARD.encode(bytes);
        format!("Subject: CN=CA\r\n{BEGIN} {label}-----\r\n  {body} \r\n{END} {label}-----\r\n")
    }

    #[test]
    fn every_format_has_the_same_certificates() {
        let both = [certificate(), certificate()];
        let der = [both[0].to_vec(), both[1].to_vec()].concat();
        let p7b = pkcs7(&der, definite);
        let texts = [
            pem("CERTIFICATE", &both[0]) + &pem("X509 CRL", b"-") + &pem("CERTIFICATE", &both[1]),
            pem("CERTIFICATE", &p7b),
            pem("PKCS7", &p7b),
            STANDARD.encode(&p7b),
        ];

        let mut files = vec![pkcs7(&der, indefinite), p7b, der];
        for text in texts {
            let marked = format!("\u{feff}{text}");
            files.push(marked.encode_utf16().flat_map(u16::to_le_bytes).collect());
            files.push(text.into_bytes());
        }
        for file in files {
            assert_eq!(certificates(&file).unwrap(), both);
        }
    }

    #[test]
    fn incomplete_files_and_other_content_are_refused() {
        let der = certificate();
        for p7b in [pkcs7(&der, definite), pkcs7(&der, indefinite)] {
            assert!((0..p7b.len()).all(|end| certificates(&p7b[..end]).is_err()));
        }

        let two = pem("CERTIFICATE", &der).repeat(2).into_bytes();
        let request = pem("CERTIFICATE REQUEST", &der);
        let pkcs12 = definite(0x30, &[2, 1, 3]);
        assert_eq!(
            certificates(&two[..two.len() - 50]),
            Err(BundleError::Damaged)
        );
        assert_eq!(certificates(&two[50..]), Err(BundleError::Damaged));
        assert_eq!(certificates(request.as_bytes()), Err(BundleError::Empty));
        let format = BundleError::Format(PemProblem::Pkcs12);
        assert_eq!(certificates(&pkcs12), Err(format));
        let key = definite(0x30, &[2, 1, 0]);
        assert_eq!(certificates(&key), Err(BundleError::Private));
    }
}
