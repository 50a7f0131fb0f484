//! The certificate authority (CA) that a command trusts, read once.

use std::path::Path;
use std::sync::Once;

use ticketrail_client::Code;
use ticketrail_tls::{Pem, Trust};

use crate::args::By;
use crate::failure::{Failure, Result};
use crate::show;

/// One or more trusted CA certificates, already parsed.
pub(crate) struct Ca {
    pem: Pem,
    trust: Trust,
    /// The absolute path. Set only for a file that can be read again, so not for a pipe.
    path: Option<String>,
}

impl Ca {
    /// Loads the CA from the flag or the variable: a path, or PEM text.
    pub(crate) fn given(by: By, value: &str) -> Result<Self> {
        let name = match by {
            By::Variable => "TICKETRAIL_CA",
            By::Flag | By::Nobody => "--ca",
        };
        let pem = Pem::setting(name, value).map_err(invalid)?;
        warn_of_key(name, &pem);
        if !Path::new(value).is_file() {
            return Self::of(Pem::text(pem.origin(), pem.as_str()));
        }
        let path = std::path::absolute(value).ok();
        Ok(Self {
            path: path.and_then(|path| path.into_os_string().into_string().ok()),
            ..Self::of(pem)?
        })
    }

    pub(crate) fn of(pem: Pem) -> Result<Self> {
        Ok(Self {
            trust: Trust::read(&pem).map_err(invalid)?,
            pem,
            path: None,
        })
    }

    pub(super) fn trust(&self) -> Trust {
        self.trust.clone()
    }

    /// The value of `TICKETRAIL_CA` for another process.
    pub(super) fn for_others(&self) -> String {
        self.path.clone().unwrap_or_else(|| self.text())
    }

    /// The CA's certificates as PEM, without any private key that the given file contained.
    pub(crate) fn text(&self) -> String {
        let mut text = String::new();
        let mut is_inside = false;
        for line in self.pem.as_str().lines() {
            is_inside |= line.trim_matches('-') == "BEGIN CERTIFICATE";
            if is_inside {
                text.extend([line, "\n"]);
            }
            is_inside &= line.trim_matches('-') != "END CERTIFICATE";
        }
        text
    }
}

fn warn_of_key(option: &str, pem: &Pem) {
    // Warn only once, although a failing command loads its options a second time.
    static WARNED: Once = Once::new();
    if pem.as_str().contains("PRIVATE KEY-----") {
        WARNED.call_once(|| {
            show::remark(&format!(
                "warning: {option} contains a private key, which no client needs: keep it secret, and give clients only ticketrail-ca.pem"
            ));
        });
    }
}

fn invalid(error: ticketrail_tls::Error) -> Failure {
    Failure::of_reason(Code::InvalidArgument, "INVALID_CA", error.to_string())
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn a_key_beside_the_certificate_goes_nowhere() {
        let now = SystemTime::now();
        let (_, ca) = ticketrail_tls::Ca::create(now..now).unwrap();
        let both = format!("{}{}{}", ca.key, ca.certificate, ca.key);
        let given = Ca::given(By::Variable, &both).unwrap();
        assert_eq!(given.for_others(), ca.certificate);
    }
}
