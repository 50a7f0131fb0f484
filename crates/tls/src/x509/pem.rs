//! Certificates and keys as people keep them: PEM, in a file or in the text of a setting.

use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::certificate::Certificate;
use super::der;
use crate::error::Error;
use crate::{limits, text};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";
const JAVA_KEYSTORE: &[u8] = b"\xfe\xed\xfe\xed";

/// Formats that users mistake for a certificate or key, as (text that identifies the format, advice for the error message).
const LOOKALIKES: [(&str, &str); 5] = [
    (
        "BEGIN PKCS7",
        ": convert it with `openssl pkcs7 -print_certs`",
    ),
    (
        "BEGIN TRUSTED",
        ": convert it with `openssl x509 -in FILE -out NEW`",
    ),
    (
        "CERTIFICATE REQUEST",
        ": that is the request, which a CA answers with the certificate",
    ),
    ("BEGIN OPENSSH", ": that is a key for SSH"),
    (
        "LS0tLS1CRUdJTi",
        ": it is PEM in base64, as in a Secret of Kubernetes, so decode it with `base64 -d`",
    ),
];

/// PEM text, and where it is from. Neither its errors nor its `Debug` show the text, which may contain a key.
#[derive(Clone, PartialEq, Eq)]
pub struct Pem {
    origin: String,
    path: Option<PathBuf>,
    text: String,
}

impl Pem {
    /// Reads a file, in any encoding and with any line ends.
    ///
    /// # Errors
    /// The file cannot be read, or is no text.
    pub fn file(path: impl AsRef<Path>) -> Result<Self, Error> {
        let path = path.as_ref();
        let origin = format!("`{}`", path.display());
        let bytes = read(path, &origin)?;
        if bytes.starts_with(JAVA_KEYSTORE) {
            return Err(Error(format!(
                "{origin} is binary (a Java keystore), and PEM is needed: convert it with `keytool -importkeystore \
                 -deststoretype pkcs12`, then `openssl pkcs12 -nodes`"
            )));
        }
        if bytes.starts_with(&[der::SEQUENCE]) && str::from_utf8(&bytes).is_err() {
            return Err(Error(format!(
                "{origin} is binary (DER or PKCS #12), and PEM is needed: convert it with `openssl x509 -inform der`, \
                 `openssl pkey -inform der` or `openssl pkcs12 -nodes`"
            )));
        }
        Ok(Self {
            path: Some(path.to_owned()),
            ..Self::text(origin, &text::ascii(&bytes))
        })
    }

    /// Wraps PEM text. Error messages call it `origin`.
    pub fn text(origin: impl Into<String>, text: &str) -> Self {
        // Restore line breaks: `cat` joins blocks if a file lacks its final newline, and environment variables may contain a literal `\n`.
        let text = text.replace("----------", "-----\n-----");
        let text = text.replace('\u{feff}', "").replace("\\n", "\n");
        let lines = text.split(['\r', '\n']);
        let lines = lines.map(str::trim).filter(|line| !line.is_empty());
        Self {
            origin: origin.into(),
            path: None,
            text: lines.flat_map(|line| [line, "\n"]).collect(),
        }
    }

    /// Takes the value of a setting or variable, which is PEM text or the path of a file.
    ///
    /// # Errors
    /// As [`Self::file`]. The error begins with the name of the setting.
    pub fn setting(name: &str, value: &str) -> Result<Self, Error> {
        // Treat even damaged PEM as inline text. If it were taken for a path, the error would quote it, and it may contain a key.
        if value.contains(DASHES) || value.trim().contains('\n') {
            return Ok(Self::text(format!("`{name}`"), value));
        }
        let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
        let may_be_key =
            value.len() >= limits::KEY_CHARS_MIN && value.trim().bytes().all(is_base64);
        let mut pem = Self::file(value).map_err(|error| match may_be_key {
            true => Error(format!(
                "`{name}` is neither PEM, which begins with `-----BEGIN`, nor a file that can be read: if it is base64, decode it"
            )),
            false => Error(format!("`{name}`: {error}")),
        })?;
        pem.origin = format!("`{name}` ({value})");
        Ok(pem)
    }

    /// The name of this text in error messages.
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    /// The text, with one `\n` after each line.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }

    pub(crate) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Its certificates in their order; at least one.
    ///
    /// # Errors
    /// It is incomplete or damaged, or has no certificate.
    pub fn certificates(&self) -> Result<Vec<Certificate>, Error> {
        self.check_whole()?;
        let parse = |der: Result<CertificateDer<'_>, _>| Certificate::parse(&der.ok()?);
        let all = CertificateDer::pem_slice_iter(self.text.as_bytes()).map(parse);
        match all.collect::<Option<Vec<_>>>() {
            None => Err(self.error("has a damaged certificate: copy it again")),
            Some(all) if all.is_empty() => Err(self.lacks("certificate")),
            Some(all) => Ok(all),
        }
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, Error> {
        self.check_whole()?;
        if self.text.contains("ENCRYPTED PRIVATE KEY") || self.text.contains("Proc-Type: 4,") {
            return Err(self.error(
                "has a private key with a password, which is not supported: decrypt it with `openssl pkey -in FILE -out NEW`",
            ));
        }
        match PrivateKeyDer::from_pem_slice(self.text.as_bytes()) {
            Ok(key) => Ok(key),
            Err(rustls::pki_types::pem::Error::NoItemsFound) => Err(self.lacks("private key")),
            Err(_) => Err(self.error("has a damaged private key: copy it again")),
        }
    }

    /// Checks that the PEM text is not truncated. A file that is still being written usually ends inside a block.
    fn check_whole(&self) -> Result<(), Error> {
        if self.text.is_empty() {
            return Err(self.error("is empty: if it is being copied, wait for that to end"));
        }
        let ends = |line: &&str| line.starts_with(END) && line.ends_with(DASHES);
        let begins = |line: &&str| line.starts_with(BEGIN);
        if self
            .text
            .lines()
            .any(|line| line.contains(BEGIN) && line.contains(END))
        {
            return Err(self.error("has lost its line breaks: PEM needs `-----BEGIN` and `-----END` on lines of their own"));
        }
        match self.text.lines().filter(begins).count() == self.text.lines().filter(ends).count() {
            true => Ok(()),
            false => Err(self.error(
                "is incomplete: a `-----BEGIN` line has no `-----END` line. If it is being copied, wait for that to end; otherwise copy it again",
            )),
        }
    }

    fn lacks(&self, wanted: &str) -> Error {
        let labels = self
            .text
            .lines()
            .filter_map(|line| line.strip_prefix(BEGIN));
        let mut labels: Vec<&str> = labels
            .filter_map(|line| line.split(DASHES).next())
            .collect();
        labels.dedup();
        let lookalike = LOOKALIKES.iter().find(|(part, _)| self.text.contains(part));
        let remedy = lookalike.map_or("", |(_, remedy)| remedy);
        match labels.is_empty() {
            true if lookalike.is_some() => self.error(&format!("has no {wanted}{remedy}")),
            true => self.error(&format!(
                "has no {wanted}: it is not PEM, which begins with `-----BEGIN`"
            )),
            false => self.error(&format!(
                "has no {wanted}, only {}{remedy}",
                crate::x509::certificate::quoted(labels)
            )),
        }
    }

    pub(crate) fn error(&self, what: &str) -> Error {
        Error(format!("{} {what}", self.origin))
    }
}

impl fmt::Debug for Pem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Pem({})", self.origin)
    }
}

fn read(path: &Path, origin: &str) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    let read = File::open(path)
        .and_then(|file| file.take(limits::PEM_BYTES_MAX + 1).read_to_end(&mut bytes));
    match read {
        Ok(count) if count as u64 > limits::PEM_BYTES_MAX => Err(Error(format!(
            "{origin} has more than {} MiB, so it is not a certificate or key",
            limits::PEM_BYTES_MAX >> 20
        ))),
        Ok(_) => Ok(bytes),
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(Error(format!(
            "{origin} cannot be read: permission denied; let this process's user or group read the file and enter its directories"
        ))),
        Err(error) => Err(Error(format!("{origin} cannot be read: {error}"))),
    }
}
