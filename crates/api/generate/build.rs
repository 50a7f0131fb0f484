//! Generates the Rust code of `proto/ticketrail/v1` without protoc. The test beside this file compares it with the committed code.

use std::error::Error;
use std::fs;

const ROOT: &str = "../../../proto";

fn main() -> Result<(), Box<dyn Error>> {
    let folder = format!("{ROOT}/ticketrail/v1");
    println!("cargo:rerun-if-changed={folder}");
    let entries = fs::read_dir(folder)?.map(|entry| entry.map(|entry| entry.path()));
    let mut files = entries.collect::<Result<Vec<_>, _>>()?;
    files.retain(|path| path.extension().is_some_and(|end| end == "proto"));
    files.sort();

    tonic_prost_build::configure()
        // Payloads are slices of the buffer that they arrived in, never copies.
        .bytes(".")
        // Ordered maps: the same message always has the same bytes.
        .btree_map(".")
        // `src/message.rs` of the crate shows these without their payload.
        .skip_debug([".ticketrail.v1.Message", ".ticketrail.v1.BackupBody"])
        // `src/user.rs` shows these without their secret.
        .skip_debug([
            ".ticketrail.v1.NewSecret",
            ".ticketrail.v1.CreateUserResponse",
            ".ticketrail.v1.AddSecretResponse",
        ])
        .compile_fds(protox::compile(files, [ROOT])?)?;
    Ok(())
}
