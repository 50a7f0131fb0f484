//! `certificate client`: a certificate with which a program logs in.

use super::{CaFolder, refused, to_json, valid_for, warn_of_end};
use crate::args::ClientCertificate;
use crate::failure::{Failure, Result};
use crate::file_set::{FileSet, Readers, in_folder, quoted_path};
use crate::show::{self, Show, quoted};

pub(super) fn run(show: Show, args: &ClientCertificate) -> Result {
    let name = &args.name;
    if name.is_empty() || name.starts_with('.') || name.contains('/') {
        let text = "the name is also used for the files, so it cannot be empty, begin with `.` or contain `/`";
        return Err(Failure::Usage(text.to_owned()));
    }
    let Some(folder) = CaFolder::read(&args.ca_dir)? else {
        return Err(Failure::Refused(format!(
            "{}: name the directory of the cluster's CA with --ca-dir. If the CA is your company's, get the certificate from its own tools",
            CaFolder::absent(&args.ca_dir)
        )));
    };
    let ca = folder.current()?;
    let issued = ca
        .issue_client(name, valid_for(args.days))
        .map_err(refused)?;
    let certificate = issued
        .pair()
        .certificate
        .certificates()
        .map_err(refused)?
        .remove(0);
    let [pem, key] = ["pem", "key"].map(|end| in_folder(&args.to, &format!("{name}.{end}")));
    let mut files = FileSet::default();
    files.create(&key, issued.key, Readers::Owner);
    files.create(&pem, issued.certificate, Readers::Anybody);
    files.write()?;
    let (pem_shown, key_shown) = (quoted_path(&pem), quoted_path(&key));
    let sentence = format!(
        "{pem_shown}: a certificate with the name `{}`, valid until {}\n{key_shown}: its key; keep it secret",
        show::name(name),
        ticketrail_tls::time_text(certificate.not_after)
    );
    let mut object = to_json(&pem, &certificate);
    object["key_file"] = key.display().to_string().into();
    show.done(&sentence, &object)?;
    if !show.is_json() {
        let name = quoted(name);
        show::remark(&format!(
            "a user needs that name as a credential: ticketrail user create USER --certificate {name}\na client then authenticates with \
             TICKETRAIL_CERTIFICATE={pem_shown} TICKETRAIL_KEY={key_shown}"
        ));
    }
    warn_of_end(ca, [&certificate]);
    Ok(())
}
