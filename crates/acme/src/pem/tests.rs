//! Tests of the checks on users' certificates.

use super::*;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, date_time_ymd};
use std::process::Command;

/// A day in 2030.
const NOW: Timestamp = Timestamp(1_900_000_000_000);

struct Files {
    root: String,
    intermediate: String,
    leaf: String,
    key: String,
}

fn ca(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    params
}

fn files(names: &[&str]) -> Files {
    let root = CertifiedIssuer::self_signed(ca("Root"), KeyPair::generate().unwrap()).unwrap();
    let intermediate = CertifiedIssuer::signed_by(ca("Intermediate"), KeyPair::generate().unwrap(), &root).unwrap();
    let mut params = CertificateParams::new(names.iter().map(|&it| it.to_owned()).collect::<Vec<_>>()).unwrap();
    (params.not_before, params.not_after) = (date_time_ymd(2030, 1, 1), date_time_ymd(2031, 1, 1));
    let key = KeyPair::generate().unwrap();
    let leaf = params.signed_by(&key, &intermediate).unwrap().pem();
    Files { root: root.pem(), intermediate: intermediate.pem(), leaf, key: key.serialize_pem() }
}

#[test]
fn accepts_any_order_and_line_ending() {
    let Files { root, intermediate, leaf, key } = files(&["pay.example.com"]);
    let expected = TlsCertificate { chain: format!("{leaf}{intermediate}{root}"), key: key.clone() };
    for text in [
        format!("{leaf}{intermediate}{root}{key}"),
        format!("{key}{root}{leaf}{intermediate}{leaf}"),
        format!("\u{feff}{root}{intermediate}\u{feff}{key}Bag Attributes\n{leaf}").replace('\n', "\r\n"),
        [&key, &leaf, &intermediate, &root].map(|it| it.trim()).concat(),
        format!("{leaf}{intermediate}{root}{key}").replace('\n', " \n  "),
    ] {
        let checked = check_pem(text.as_bytes(), "pay.example.com", NOW).unwrap();
        assert_eq!(checked.pem, expected);
        assert_eq!(checked.facts.issuer, "Intermediate");
        assert_eq!(checked.facts.not_after.to_string(), "2031-01-01T00:00:00.000Z");
    }
}

#[test]
fn accepts_pkcs1_and_sec1_keys() {
    let dir = tempfile::tempdir().unwrap();
    let openssl = |arguments: &str| {
        let output = Command::new("openssl").args(arguments.split(' ')).current_dir(&dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for (generate, label) in [("genrsa -traditional 2048", "RSA"), ("ecparam -genkey -name prime256v1", "EC")] {
        let key = openssl(generate);
        std::fs::write(dir.path().join("key"), &key).unwrap();
        let leaf = openssl("req -x509 -key key -days 36500 -subj /CN=test -addext subjectAltName=DNS:A.test");
        let now = Timestamp::from(std::time::SystemTime::now());
        let checked = check_pem(format!("{key}{leaf}").as_bytes(), "a.test", now).unwrap();
        assert!(checked.pem.key.starts_with(&format!("-----BEGIN {label} PRIVATE KEY-----")));
    }
}

#[test]
fn wildcard_covers_exactly_one_label() {
    let Files { leaf, key, .. } = files(&["*.example.com", "10.0.0.1"]);
    for (host, is_covered) in [
        ("a.example.com", true),
        ("*.example.com", true),
        ("10.0.0.1", true),
        ("*", true),
        ("example.com", false),
        ("a.b.example.com", false),
        ("*.b.example.com", false),
    ] {
        assert_eq!(check_pem(format!("{leaf}{key}").as_bytes(), host, NOW).is_ok(), is_covered, "{host}");
    }
}

#[test]
fn explains_what_is_wrong() {
    let (Files { root, leaf, key, .. }, other, nameless) = (files(&["a.test"]), files(&["b.test"]), files(&[]));
    let whole = format!("{leaf}{key}");
    for (text, now, expected) in [
        (String::new(), NOW, "no private key"),
        (leaf.clone(), NOW, "no private key"),
        (key.clone(), NOW, "no certificate"),
        (format!("{leaf}{}", other.key), NOW, "does not belong"),
        (format!("{whole}{}", other.key), NOW, "2 private keys"),
        (format!("{}{}", other.leaf, other.key), NOW, "is for b.test, not for a.test"),
        (format!("{}{}", nameless.leaf, nameless.key), NOW, "no subject alternative name"),
        (format!("{whole}{root}"), NOW, "'Root' is not part of the chain"),
        (whole[..whole.len() - 40].to_owned(), NOW, "not valid PEM"),
        (whole.replace("PRIVATE", "ENCRYPTED PRIVATE"), NOW, "passphrase"),
        (whole.clone(), Timestamp(NOW.0 * 2), "expired at 2031-01-01"),
        (whole.clone(), Timestamp(0), "not valid before 2030-01-01"),
    ] {
        let reason = check_pem(text.as_bytes(), "a.test", now).unwrap_err();
        assert!(reason.contains(expected), "{reason}");
    }
}
